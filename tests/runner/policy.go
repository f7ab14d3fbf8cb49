package main

// allowedSkips maps the tests that may be skipped in CI, as "directory test", to the reason.
var allowedSkips = map[string]string{
	"server/ssmr-server TestGOMAXPROCSRisesDuringDiskWrites": "the temporary directory may be in memory",
	"tests/cluster/operations TestWellBehavedClientProcess":  "it is the child process of other tests",
	"tests/sql/drivers TestTokioPostgres":                    "make nightly runs it",
	"internal/replication TestInterleavingsFindPlantedBugs":  "make planted runs it",
	"tests/fault TestCheckersFindPlantedBugs":                "make planted runs it",
	"tests/fault TestCombinationsFindPlantedBugs":            "make planted runs it",
}

// slowest lists the packages that start first, so that none of them is left to run alone at the end.
var slowest = []string{
	"tests/fault", "tests/cluster/scaleout", "tests/cluster/operations", "tests/cluster/consistency",
	"tests/sql/pgcompare", "tests/sql/drivers", "tests/docexamples", "tests/sql/applications",
	"tests/sql/execution", "partitions/service",
}

// mostlySequential lists the packages whose tests mostly compute in one goroutine or session, which the race detector
// makes about ten times slower. Of these, -concurrent selects only the test files that start goroutines.
var mostlySequential = []string{"internal/storage", "partitions/state", "planner", "planner/execute", "tests/sql/execution"}
