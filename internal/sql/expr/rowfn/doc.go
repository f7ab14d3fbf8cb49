// Package rowfn implements the comparison of records, and the internal functions that compute the system columns ctid
// and xmin. Functions returns their definitions.
package rowfn
