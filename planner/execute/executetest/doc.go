// Package executetest is an in-memory fake of the oracle and the partitions, for tests of package execute and of
// sessions. It runs in one process and stores its state in maps, but follows the real rules for ownership,
// redirects, descriptor versions and moves.
//
//	w := executetest.New(4)
//	executor, err := execute.New(execute.Config{}, w.Dependencies())
//
// A test can intervene between any two calls (FakeCluster.SetHook), make the node's location cache or catalog
// stale, move objects in two steps, and drop responses.
//
// The planner must not import the partitions. Their state machine also needs a log, a store and a clock to set up
// situations that a planner test describes in one line. This package is therefore a second implementation of the
// contract in execute/deps.go. It shares the code on which both must agree: package expr evaluates expressions,
// package command checks constraints and words their errors, and package locks handles lock waits. The planner is
// tested against the real partitions in tests/pgcompare and tests/protocol.
package executetest
