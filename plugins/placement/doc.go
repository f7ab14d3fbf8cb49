// Package placement is the SDK for writing placement policies. It depends on no other part of ssmr except its own
// protobuf package.
//
// ssmr stores each row as an object in one partition. A placement policy chooses that partition when the row is
// inserted. Rows that are used together should be stored together, because a statement that touches only one
// partition commits with a single Raft log entry.
//
// # Writing a policy
//
// Implement [Policy] and pass it to [Serve]. The resulting executable is a plugin, which ssmr-server starts as a
// child process and calls over gRPC. The command "ssmr-server plugin init" generates a working module to start
// from.
//
//	type byRegion struct{}
//
//	func (byRegion) Name() string    { return "region" }
//	func (byRegion) Version() string { return "1" }
//	func (byRegion) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
//	    region := b.Table.Column("region")
//	    ...
//	}
//
//	func main() { placement.Serve(byRegion{}) }
//
// A policy may also implement any of these optional interfaces:
//
//   - [Initializer] accepts the options of CREATE PLACEMENT POLICY.
//   - [Configurer] accepts the options of a table's WITH clause.
//   - [Reader] names the columns that the policy reads, so that only those are sent.
//   - [Objectwise] lets the server cache placements.
//   - [Replacer] relocates a row after an update.
//   - [Neighbor] asks for the locations of related placement groups.
//   - [Rebalancer] moves placement groups according to their traffic, and to samples of the groups that are used
//     together.
//   - [Governor] decides the limits of placement groups, and gives them nodes.
//   - [Throttled] gives a Rebalancer a default move budget (built-in policies only).
//   - [Deterministic] declares that equal batches get equal placements.
//   - [Static] declares that placement depends only on the primary key (built-in policies only).
//
// # Terms
//
// An object's home is the partition that a hash of its primary key selects. A placement group is a set of rows,
// possibly from several tables, that share a primary key prefix and are placed and moved as a unit. A table's
// fallback policy (hash by default) places new rows if the table's own policy fails.
//
// # Safety
//
// Replicated state machines never call a policy. The server validates the policy's choice and then writes it to the
// log. A slow, random or faulty policy can therefore delay an insert or place a row badly, but it cannot cause a
// wrong query result.
package placement
