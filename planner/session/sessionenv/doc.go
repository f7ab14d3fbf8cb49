// Package sessionenv holds the environment in which a session's statements run. Each type uses only those before it:
//
//	Connection  the client's startup data, its notices and its row in pg_stat_activity
//	Frame       the context, side effects and memory of the executing statement
//	Catalog     the catalog of the session's database, with uncommitted changes
//	Identity    the login role, the session user and the current role
//	Names       the search path
//	Settings    run-time parameters and the values derived from them
//	Roles       running code as another role
//
// A session has one of each, and connects them through their fields. It then calls Settings.LoadDefaults. Before the first
// statement, and whenever Settings.Changed is called, it must call Settings.Derive and Roles.Refresh.
//
// A function that changes the session records the change in Frame.Effects, so that a restart can undo it. Only CatalogCache
// is safe for concurrent use.
package sessionenv
