// Package estimate estimates the rows of a table that satisfy conditions, and the cost of reading them. It evaluates the conditions on
// the table's sample if there is one (selectivity.go). A cost is measured in scanned rows.
//
// An estimate may change only the cost of a plan. Test builds falsify them to check that (distort.go).
package estimate
