// Package oracle stores the catalog and tracks which partition holds each object. It only locates objects: the
// partition decides whether an object exists.
//
// The oracle is a replicated state machine, which is in package oracle/state. Its state is the catalog (tables,
// partitions, slots, sequences) and the directory (object id -> location). Three components surround it:
//
//   - Service runs on each node that holds a replica. It serves requests from other nodes (cluster methods 0x02..)
//     and streams updates to them. While its replica is the leader, it also executes the work recorded in the log:
//     moves, releases, schema changes, slot splits and raising the version floor. Every step is idempotent, so a new
//     leader resumes where the previous one stopped.
//   - Client finds the oracle's leader from any node and retries failed calls.
//   - Cache is the interface for a node's executor. It provides an immutable catalog snapshot and a bounded cache
//     of locations whose versions never decrease. It also handles batched assignments, releases, sequence blocks,
//     placement histories, schema changes and moves.
//
// Package codec has the binary encodings that the oracle's log, store and messages share. Package locationcache is each
// node's bounded cache of object locations.
//
// # Terms
//
//   - To assign an id is to give it its first location.
//   - To release an id is to remove its directory entry because it has no object.
//   - A static table places each object by hash. The resulting partition is the object's home.
//   - A fenced table is closed to new statements while a schema change is in progress.
//   - The version floor is a location version. Partitions may discard their records of objects that left before it,
//     and they reject creates that carry an older version.
//   - The sweeper is a background task that releases directory entries without an object.
//
// # Locations
//
// A location version comes from the oracle's logical clock and only increases. It is the index of the log entry
// that assigned the location, or the next unused number if one log entry needs several versions.
//
// An object of a static table has a directory entry only if it was moved or pinned. Without an entry it is at its
// home (catalog.Snapshot.Home). An object of any other table is assigned with Cache.Assign before it is created.
// The first assignment wins, and later ones return the existing location.
//
// While an object is moving, the directory keeps its old location. Nodes learn the new location only after the
// object has left the source: from the source's redirect (LocationInfo.Arriving) or, after the arrival, from the oracle.
//
// # Placement groups
//
// If a table puts its rows into placement groups (catalog.PlacementGroup), the directory has one entry per group and none
// for the rows. A group therefore has one location, one pin and one history. The key of the entry is the group's id
// (catalog.Table.DirectoryID). Cache maps object ids to group ids, so its callers need not know about groups. The
// log uses the same assign, move and release commands for groups as for objects.
//
// A primary key that does not begin with the group's columns is a unique index. Its index entries are objects
// stored elsewhere, and they identify a row by group and key, never by partition. A lookup follows the index entry
// to the group and the directory to the partition, so moving a group leaves these index entries unchanged.
//
// A group that has lost its last row keeps its directory entry until the sweeper reaches it.
//
// # Moves
//
// One log entry records all moves of a request (Cache.Move, up to 4096 ids). It divides them into batches, each
// with one source partition and about ServiceConfig.MoveBytes of data. Nothing moves before the log entry is
// committed. Afterwards, the current leader or a successor completes all of the moves. Separate calls are separate
// requests.
//
// A request is not logged while one of its ids is part of another move or release, while its table is being
// changed, or while 256 batches are in flight. It waits until its context ends, in which case nothing has moved. A
// request that starts when there is capacity for one batch may exceed the limit of 256 with its own batches.
//
// Objects that do not fit into one departure continue in a follow-up batch, which is created by the log entry that
// finishes the previous batch. Ids without an object are reported as NotFound and do not block the others. Objects
// locked by a transaction stay at the source and are reported as Locked. The caller retries them, unless
// the copy of a large placement group has begun.
//
// A placement group that is too large for one step is copied by a series of batches. It stays live at its source
// until a batch switches it over, which completes the move. A final batch discards the rows at the source, and the
// group cannot move again until then.
//
// If the caller of Cache.Move stops waiting, the moves of placement groups are cancelled, unless a placement policy
// requested them. A group that is still at its source when the current step ends stays there, and the copy is
// discarded. A request to move the group back to its source has the same effect. Other callers waiting for the move
// receive MoveCancelled.
//
// Range scans wait for objects in transit. The source is therefore notified of a batch's arrival concurrently with
// the log entry that finishes the batch. Departures also pause for 20 ms after every 200 ms, so that scans find a
// time when no object is in transit.
//
// # Placement policies, pins and history
//
// The catalog stores the placement policies that are plugins (Cache.ChangePolicy) and the limits of partitions
// (Cache.ChangePartition). The oracle never runs a policy. It enforces two rules when it applies a log entry, even
// if the requesting node had a stale catalog:
//
//   - A table's placement policy must exist.
//   - No id is newly assigned (40001) or moved (Barred) to a partition that is closed or that lacks a label
//     required by the table.
//
// The oracle does not enforce capacities, and an id that already has a location keeps it.
//
// A directory entry records how the object reached its location: the time (by the clock of the proposing leader),
// the source, the requester and the reason. Up to 16 earlier placements are stored under a separate key, and
// strings are truncated to 200 bytes. The history is deleted with the entry, which happens when the object is
// released or when an unpinned object of a static table returns to its home.
//
// An object whose id changes (catalog.LocationAssignment.PreviousID) keeps its history and its pin, unless the new
// id already has an entry.
//
// A pin is part of the directory entry. A request that pins or unpins an object (catalog.PinMode) waits for any
// in-flight move of the object that has a different pin mode. An object of a static table that is pinned at its
// home has an entry, which is sent to all nodes so that a delete releases it. Pinning an id that has no entry
// starts a release, which removes the pin again if the object does not exist.
//
// Moves that a placement policy initiates (Origin without User) are limited by the table's Budget. A token bucket
// in the leader's memory limits moves and bytes per second, with a burst of one second. The cooldown is measured
// from the last move recorded in the directory entry. Moves that exceed the budget are reported as Deferred and do
// not block anything.
//
// # Catalog transactions
//
// A transaction changes the catalog through a CatalogTxn (Cache.BeginCatalogTxn), whose changes are published when
// the transaction commits. DESIGN.md describes the protocol.
//
// # Setting up a node
//
// The components are created in this order:
//
//	machine := state.NewMachine()
//	group, err := host.Start(replication.RaftGroupConfig{ID: object.OracleRaftGroup, ...}) // with machine
//	replica, err := group.Machine(object.OracleMachine)
//	service, err := oracle.NewService(oracle.ServiceConfig{Transport: t, ...}, machine, replica, partitions)
//	client, err := oracle.NewClient(oracle.ClientConfig{Transport: t, Nodes: nodes})
//	client.SetLocal(service)
//	cache, err := oracle.NewCache(oracle.CacheConfig{}, client)
//	...
//	cache.Close(); service.Close()
//
// A node without a replica of the oracle needs only the client and the cache, and calls SetLocal with nil. A node may
// gain or lose its replica while the client runs. Call Client.Initialise once to register the partitions of a new cluster.
package oracle
