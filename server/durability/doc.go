// Package durability groups the parts that look after a node's stored data, and detect its loss or damage.
//
//	autobackup  scheduled backups, the removal of expired ones, and the archiver of changes
//	checksums   the comparison of a state machine's replicas
//	datadir     the data directory: its lock, its identity file and recorded faults
//	diskspace   the reserve of disk space, and the nodes whose disks are full
//	history     the detection of a data directory that is an old copy
//	purge       the periodic removal of deleted data from a node's files
//	stall       the detection of a disk that hangs
package durability
