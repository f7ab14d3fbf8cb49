// Package collatefn implements linguistic collations on top of golang.org/x/text/collate.
//
// Values are always compared by their bytes. To compare strings under a collation, the binder wraps them in the
// internal function collation_key, whose results sort bytewise in the order of the collation. Strings that the
// collation treats as equal are ordered by their bytes, so every collation is deterministic.
//
// A sort key is never stored, so a new version of the library cannot corrupt an index. It is never computed while a log
// entry is applied, so replicas cannot diverge (see expr.BoundedCost). But a new order could invalidate rows that have
// passed a CHECK constraint or the predicate of an index. The test of this package pins the order for that reason.
package collatefn
