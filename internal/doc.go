// Package internal groups the packages that the components share. None of them imports a component, which tests/imports
// enforces.
//
//	object             the identifiers that the components exchange
//	command            the commands on objects
//	catalog            the descriptors of tables and other catalog objects
//	catalog/occupancy  the partitions that have a database's tables
//	format             the versions of all stored and network formats (see docs/formats.md)
//	replication        Raft; the only importer of hashicorp/raft
//	storage            disk storage; the only importer of Pebble
//	transport          RPC between nodes
//	hlc                the hybrid logical clock that orders committed changes
//	changelog          the consumers of the change log, and the reader that merges the changes of all partitions
//	backup             the files of backups and archives, in a directory or in S3
//	sql                PostgreSQL's types, expressions and errors
//	coordination       locks, deadlock detection and notifications
//	resource           the limits on memory, disk space and time
//	security           authentication and certificates
//	observe            samples, waits and log limits
//	lib                code that knows nothing about databases
//	testhooks          fault injection, and tools for tests
package internal
