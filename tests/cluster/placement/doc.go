// Package placement tests that placement makes the transactions of ordinary applications single-partition. The tests
// run clusters in virtual time, and need the build tag cluster.
//
// The package also defines the reference application, which tests/bench uses as well. Its files in testdata can be run
// with psql and pgbench.
package placement
