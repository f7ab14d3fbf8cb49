// Package globalindex computes the entries of global indexes. An entry is an object of a hidden table, and is placed by the
// indexed values. Package constraint writes the entries, and package scans looks them up. The package also compares the keys of
// exclusion constraints.
package globalindex
