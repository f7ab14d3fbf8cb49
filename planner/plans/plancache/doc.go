// Package plancache caches query plans. All sessions of a node share one Cache, which is safe for concurrent use.
//
// A Key consists of the statement's text, its parameter types and the session settings that affect planning. Get
// returns a plan only if it is valid for the caller's catalog snapshot, so a schema change needs no explicit
// invalidation.
//
// Statements that differ only in their literals can share a plan, whose key has the statement fingerprint as its
// text (see lexer.Fingerprint). For each fingerprint, the cache also records which literals become parameters.
package plancache
