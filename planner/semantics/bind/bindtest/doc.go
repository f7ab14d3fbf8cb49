// Package bindtest runs the golden scripts of packages bind, define and optimize, and provides an in-memory catalog
// to bind statements against.
//
// A script is a datadriven file with one statement per input line:
//
//	plan
//	select 1
//	----
//	> select 1
//	  ...
//
// Run go test with -rewrite to update the expected output, and review the diff.
package bindtest
