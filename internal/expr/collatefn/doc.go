// Package collatefn implements linguistic collations on top of golang.org/x/text/collate.
//
// Values are always compared by their bytes. To compare strings under a collation, the binder wraps them in the
// internal function collation_key, whose results sort bytewise in the order of the collation. Strings that the
// collation treats as equal are ordered by their bytes, so every collation is deterministic.
//
// A sort key is never stored, so a new version of the library cannot corrupt an index. It could still change the
// result of a CHECK constraint, which replicas must agree on. The test of this package pins the order for that reason.
package collatefn
