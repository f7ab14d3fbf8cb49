// Package rule names the optional optimizations of the binder, the optimizer, the executor and the plan cache.
//
// An optimization may change only the cost of a statement. Each has a Rule, and asks the session's Set before it acts:
//
//	if worthwhile && rules.Apply(rule.BloomFilter) { ... }
//
// If the optimization learns only later whether it applies, it calls Set.Enabled first and Rule.Record afterwards. Row
// security, locking and any order of evaluation that PostgreSQL guarantees are not optional, and have no rule.
//
// # Test builds
//
// A test build is a binary of "go test", or a server with the build tag fault. Its sessions have two more parameters, which
// also apply to delegated statements and to the statements of routines:
//
//	SET ssmr.disabled_rules = 'BloomFilter, SemiJoin' -- or 'all'
//	SET ssmr.distortion_seed = 7
//
// A seed other than 0 falsifies the optimizer's estimates (Set.Distort) and lowers thresholds (Threshold), so that small
// tables get the plans of large ones. A test build also counts how often each rule has fired. TestRulesChangeNoResult compares the
// results of statements under different sets, like the unoptimized-query oracle and costfuzz of CockroachDB.
//
// In other builds, only enable_hashjoin, enable_mergejoin, enable_nestloop and ssmr.direct_execution disable rules.
package rule
