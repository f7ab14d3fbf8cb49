// Package largedata tests statements that process large amounts of data, including bulk loads, joins and sorts that
// exceed the server's memory limit.
package largedata
