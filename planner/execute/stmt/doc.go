// Package stmt holds the state of a running statement that the executor's layers share: its plan, settings, transaction,
// snapshot, expression environment, memory and result. It also decides as which role the statement runs user code
// (CodeRole).
//
// A Statement knows nothing about the layers above it. Start one through scans.Service.Open or dml.Service.Open, and
// close it.
package stmt
