// Package registry manages a node's placement policies. It calls the built-in policies directly, and it starts,
// supervises and upgrades plugins to match the catalog.
//
//	r := registry.New(registry.Config{...}, registry.Dependencies{...})
//	places, err := r.Place(ctx, request)                      // planner/execute.PlacementPolicies
//	placement, err := r.Placement(ctx, table, "geo", options) // planner/semantics/bind.PlacementPolicies
//	moves, v, err := r.Rebalance(ctx, table, region, balance) // server/placement/rebalance.Policies
//	err = r.Close()
//
// # Plugins
//
// The catalog lists the plugins (catalog.Snapshot.Policies), and every node follows it independently. A plugin that
// fails to start is retried with backoff; if an older version is running, that version keeps serving. Check starts
// a plugin before the catalog change commits, and the process is reused when the change arrives.
//
// # Validation and fallback
//
// A policy's response is untrusted input. Each placement is checked against the existing partitions, the table's
// rules and the partitions' limits. Without a valid placement, an existing object stays in place and a new object
// is placed by the table's fallback. The fallback chooses the object's home partition or, if that is not allowed,
// another partition by a hash of the key. The client gets a warning, and the event is counted and logged at a
// limited rate.
//
// A plugin can delay a statement by at most Config.CallTimeout per few thousand objects, and not at all while it is
// down.
//
// # Batching and caching
//
// Small requests that arrive while a call is in flight are combined into one call. A plugin receives only the
// columns that it declared. If it implements placement.Objectwise, its placements are cached until the partition
// information changes. The declared columns and the cache apply to one plugin process and are discarded after a
// restart or upgrade.
package registry
