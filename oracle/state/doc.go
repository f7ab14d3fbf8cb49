// Package state implements the oracle's replicated state machine. The state consists of the catalog (tables, roles,
// partitions, slots, sequences), the directory (object id -> location), and the moves and schema changes in flight.
// The documentation of package oracle explains the terms and the protocols.
//
// Machine.Apply is a pure function of the stored state and the log entry. It never reads a clock or contacts a
// partition. Work that needs the partitions is recorded in the state, as a MoveBatch or a SchemaJob. The oracle's
// leader finds it with Machine.Work, executes it, and reports the result with another command.
//
// # Commands
//
// Encode a Command with EncodeCommand and propose it to the oracle's Raft group. A rejection is part of the result.
// An error from Apply means that the replica must stop.
//
//	Command                      Result
//	InitialiseCluster            *pgerror.Error, nil on success
//	AssignLocations              []AssignResult
//	BeginMoves                   []BeginMoveResult
//	BeginReleases                int, the number of ids being released
//	AllocateSequence             SequenceAllocation
//	from SchemaRequest.Command   SchemaChangeResult
//	FinalizeCatalogTxn           uint64, see RequestRecord.Voided
//	PurgeDirectory               int, the next value of From, or PurgeDone
//	RaiseFloor                   object.LocationVersion, the version floor
//	SwapCluster                  SwapClusterResult
//	SwapBackupStatus             BackupStatus, the resulting record
//	all others                   nil
//
// Before proposing a schema change, call Machine.CheckCatalogLimits, because Apply does not enforce quotas. Preview
// applies a schema change to a catalog in memory, and CatalogDelta carries the difference between two catalogs.
//
// # Reading
//
// The read methods of Machine are safe for concurrent use. They return this replica's state, so call them within a
// linearizable read of the Raft group if the result must be current. Snapshot, the directory and Updates show only
// changes that are written to the store. The other methods may show a log entry that is still being applied. Do not
// change the descriptors that they return.
//
// To wait for a batch or a job, call Machine.Changed, read the state, and then receive from the channel.
//
// # Storage
//
// Everything except the directory is also kept in memory. On disk, the directory entries of up to 16 adjacent ids
// share one key (directoryPage).
package state
