// Package definitions checks that a view, a row security policy, a default or a standard body keeps its meaning. It creates
// generated and handwritten definitions in ssmr and in PostgreSQL, changes the objects that they use, and compares their answers.
// It does so under other session settings, and again after a dump of ssmr has been restored into both systems.
//
//	TEST_SEED=2 go test -tags integration ./tests/sql/definitions -rounds 20
package definitions
