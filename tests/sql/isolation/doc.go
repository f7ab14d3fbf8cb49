// Package isolation plays generated interleavings of two and three sessions on PostgreSQL and on ssmr. It compares which
// statements wait, which fail, what they return and what is committed. The tests need the build tag integration:
//
//	TEST_SEED=$RANDOM go test -tags integration ./tests/sql/isolation -scenarios 2000
//
// PostgreSQL plays each scenario first, and thereby fixes the order of its steps. A random scenario is dropped if two sessions
// wait at the same time there, because chance then decides which of them continues or becomes a deadlock victim. Other
// scenarios are built so that two sessions wait and the result is still certain.
//
// At SERIALIZABLE, the two systems may legally abort different transactions. ssmr therefore plays first, and PostgreSQL must
// give the same results when it runs the transactions one after the other, in some order.
package isolation
