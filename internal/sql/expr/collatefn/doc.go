// Package collatefn implements linguistic collations on top of golang.org/x/text/collate.
//
// Values are always compared by their bytes. To compare strings under a collation, the binder wraps them in the
// internal function collation_key, whose results sort bytewise in the order of the collation. Strings that the
// collation treats as equal are ordered by their bytes, so every collation is deterministic.
//
// A locale has the order of ICU, or that of glibc if its tag comes from LibcTag. A stored tag keeps its order for good.
//
// Only FrozenKeys may be used while a log entry is applied, so replicas cannot diverge (see expr.BoundedCost). An index that
// stores sort keys also stores their version (see internal/sql/index/DESIGN.md). A new order could still invalidate rows that have
// passed a CHECK constraint or the predicate of an index, so the tests of this package pin the order.
package collatefn
