// Package tests groups the tests that involve more than one package. Unit tests are in each package's directory.
// CONTRIBUTING.md says how to run the tests, and where to add one.
//
//	sql          SQL behaviour: comparisons with PostgreSQL (pgcompare, compositions, definitions, isolation, plans,
//	             protocol), the work that statements do (execution, work), real clients (drivers, applications), and ssmr-
//	             server migrate (migration)
//	cluster      whole clusters, with one package for each topic, such as consistency, scaleout and restore
//	endtoend     the quick test of three nodes
//	fault        failures in virtual time and in real processes (see fault/README.md)
//	simulation   deterministic simulation
//	datadir      the data directories and backups of earlier format versions
//	imports      the check of the import rules
//	resources    the check of the list of shared resources
//	notices      the check of the third-party notices
//	docexamples  the examples in the documentation
//	imitations   the check that docs/reference/imitations.md lists every ignored setting and constant value
//	bench        benchmarks
//	lib          code that tests share: clusters of processes (harness) and in virtual time (testcluster), the executor's
//	             dependencies with hooks (memcluster), history checkers (checker, linearizability), generated statements
//	             (compose), and workloads (tpcc, tpch)
//	runner       the program through which make runs tests
package tests
