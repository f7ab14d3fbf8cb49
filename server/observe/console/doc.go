// Package console serves the read-only web console. Its pages are embedded in the binary, need no build step and
// make no requests to other hosts.
//
//	c := console.New(cfg, deps)
//	go c.Record(ctx, sample) // collects the history for the charts and the heat map
//	go c.RecordChanges(ctx, cache.Catalog, cache.Changed)
//	mux.Handle("/", c)
//	...
//	c.Close()
//
// # Logins
//
// A user logs in as a database role under the node's access rules, and receives a random token. The page keeps the
// token in the tab's session storage and sends it in the Authorization header. Unlike a cookie, it is never attached
// to another site's request, nor sent to another port of the same host. Every request checks the access rules and the
// role again.
//
// # Data
//
// A request opens a read-only SQL session of the role, runs a fixed list of queries and closes the session. Each
// query fills one section of the response, and fails on its own. The database therefore enforces all privileges.
//
// The history is the exception, because it must be collected before anyone logs in. It holds the internal IDs of
// placement groups. A request turns them into keys under the rules of ssmr.groups, with the role's current privileges.
//
// # API
//
// The API serves only the embedded pages, and may change in any release.
//
//	GET    /api/login      the login methods that are available to this request
//	POST   /api/login      log in
//	DELETE /api/login      log out
//	GET    /api/cluster    nodes, Raft groups, partitions, recent changes and the traffic history
//	GET    /api/placement  tables, the heat map, moves and plugins
//	POST   /api/tenants    the usage of the first placement groups in the requested order
//	GET    /api/locality   the share of single-partition transactions, and the crossings
//	POST   /api/advice     placement advice, which is too expensive for a periodic refresh
//	GET    /api/activity   statements, sessions, lock waits, jobs and the archive
//	POST   /api/locate     the placement history of one key
package console
