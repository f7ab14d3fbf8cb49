// Package tpch is a reporting workload that is modeled on the TPC-H benchmark. Its schema, data and 22 queries are
// ssmr's own, and describe a wholesaler of furniture. The tables have the relative sizes and the distributions of
// TPC-H's, and each query has the joins, subqueries and selectivity of the TPC-H query with the same number.
// Measurements made with this package are not TPC-H results and cannot be compared with them.
//
// The same seed and scale always produce the same data. The tables have primary keys and no foreign keys.
package tpch
