// Package partitionstest starts clusters of partition services and clients for tests, with real Raft groups in memory. It also
// builds commands for a table of two integer columns.
//
// It takes service.New as an argument instead of importing it, so that the tests inside package service can use it.
package partitionstest
