// Package tpch generates the tables of the TPC-H benchmark (version 3 of the specification, clauses 1.4 and 4.2)
// and provides its 22 queries with the validation parameters (clause 2.4). The data follows the specification but
// differs from the output of the official generator. Query results must therefore be compared with those of another
// database on the same data. The same seed and scale always produce the same data.
//
// The tables have the specification's primary keys and no foreign keys. Measurements made with this package are not
// valid TPC-H results.
package tpch
