# What CI calls, and what a developer calls before a commit.
GO ?= go

# Runs "go test" and prints the failed and skipped tests. With -tags, it runs only the tests that the tags add, in JOBS
# packages at a time. More than one package for every processor makes the tests that depend on timing fail.
JOBS ?= 2
RUN = $(GO) run ./tests/runner -jobs $(JOBS)

.PHONY: check build lint imports formats formats-fixture test race fuzz
.PHONY: integration postgres drivers applications long cluster queries tenants planted soak nightly

check: lint test race

# "go run" leaves the two servers that the tests start in the build cache.
build:
	$(GO) build ./...
	$(GO) run -exec true ./server/ssmr-server
	$(GO) run -exec true -tags fault,planted ./server/ssmr-server

# The second run of golangci-lint covers the hooks that replace other files if the tags are set.
lint:
	@files=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$files" ]; then echo "not formatted:"; echo "$$files"; exit 1; fi
	$(GO) mod tidy -diff
	.ci/install linters
	. .ci/env && actionlint
	. .ci/env && golangci-lint run
	. .ci/env && golangci-lint run --build-tags fault,planted ./internal/storage ./internal/testhooks/...

imports:
	$(GO) test -count=1 ./tests/imports

# Rewrites the golden files of stored and sent formats, then records them for a new format version. See docs/formats.md.
formats:
	$(GO) test -vet=off $$(find . -name formats_test.go -exec dirname {} +) -run '^TestFormat' -update-formats
	$(GO) test ./internal/format -update-formats

# Writes the data directory and the backup of the current format version, which tests/datadir opens and restores.
formats-fixture:
	$(GO) test ./tests/datadir -regenerate

# Regenerates the third-party notices after a change of the server's dependencies.
.PHONY: notices
notices:
	GO='$(GO)' tests/notices/generate > THIRD_PARTY_NOTICES

# Builds the archives, the Debian packages and their checksums into dist. It needs no tag, and publishes nothing.
VERSION = $(shell sed -n 's/^const release = "\(.*\)"/\1/p' server/version/version.go)
.PHONY: release
release:
	.ci/install goreleaser
	. .ci/env && VERSION=$(VERSION) goreleaser release --snapshot --clean --parallelism 1 --timeout 2h

# The README's test command, "go test ./...". It needs only Go.
test:
	$(RUN)

# Runs the tests of concurrent code under the race detector, which makes computation about ten times slower. With -short,
# tests use smaller counts and skip long computations on one goroutine. The build keeps the jobs from compiling the same
# packages at the same time.
SOURCES = ./internal ./pgwire ./planner ./oracle ./partitions ./plugins ./server ./tests/sql/execution
race nightly: export GORACE = atexit_sleep_ms=0
race:
	$(GO) build -race ./server
	$(RUN) -concurrent $(SOURCES) -- -race -short -parallel 2

# Tests that need other programs or the network. The next three targets run parts of them.
integration:
	$(RUN) -tags integration

postgres:
	$(RUN) -tags integration ./internal/sql/textsearch/analyzer ./planner/bind ./planner/pgcatalog ./tests/sql/pgcompare ./tests/sql/isolation ./tests/sql/protocol ./tests/docexamples ./tests/lib/tpch ./tests/sql/plans ./tests/cluster/publications

drivers applications:
	$(RUN) -tags integration ./tests/sql/$@

# Slow tests that start no server process.
long:
	$(RUN) -tags long

# Server processes under load and failures.
cluster:
	$(RUN) -tags cluster

cluster-%:
	$(RUN) -tags cluster $(wildcard ./tests/$* ./tests/cluster/$*)

# Not part of CI. Random queries, compared with PostgreSQL and across ssmr's own plans: many more than "postgres" sends.
# SEED=0 takes a new seed.
SEED ?= 2
queries:
	$(GO) test -count=1 -vet=off -timeout 15m -tags integration ./tests/sql/pgcompare -run TestRandomQueries -v -seed $(SEED) -queries 4000 -agreeing 200

# Not part of CI, which runs a short form. The benchmark of multi-tenant applications in docs/reference/performance.md.
tenants:
	. .ci/env && $(GO) test -count=1 -vet=off -timeout 60m -tags integration ./tests/sql/applications -run '^TestTenants$$' -v \
		-all -tenant-nodes 6 -tenants 32 -visits 100

# The tests of the fault injection hooks, and the planted bugs that the simulation must find. The simulation has no
# single-entry commits, so a test of package partitions must find split-retry.
planted:
	$(RUN) -tags fault,planted
	@FAULT_PLANT=split-retry $(GO) test -count=1 -vet=off -tags fault,planted -run LostReplyAcrossSplit ./partitions | grep -q 'the values are -2 and 2'

# Not part of CI. The combination test with new seeds, for as long as SOAK says. See tests/fault/README.md.
SOAK ?= 15m
soak:
	$(GO) run ./tests/fault -soak $(SOAK) -keep

# Under the race detector, these tests would take many minutes each, or exceed their limits on memory or allocations.
UNFIT_FOR_RACE = TestEveryFunctionRespectsResourceLimits|TestImmutableFunctionsIgnoreSettings|TestFunctionsNeverPanic|TestDamageIsNeverSilent|TestTooLong|TestParsingMemoryPerByte|TestLongListsAreCancelable

# Not part of CI. Longer runs of the randomized tests, mostly with new seeds, the planted bugs in real processes, the
# SQL comparisons on every configuration, the variants that need the flag -all, and the race detector on every test.
nightly: soak
	$(GO) test -count=1 -timeout 60m -tags cluster ./tests/fault -run 'FindPlantedBugs$$' -slow-plants
	$(GO) test -count=1 -timeout 30m -tags cluster ./tests/cluster/consistency -run '^TestLinearizableUnderFailures$$' -duration 5m
	$(GO) test -count=1 -timeout 90m -tags cluster ./tests/fault -run '^(TestFailures|TestPlacement)$$' -duration 10m
	$(GO) test -count=1 -timeout 30m -tags cluster ./tests/cluster/operations -run '^TestRandomStatements$$' -seed 0 -duration 10m
	$(GO) test -count=1 -timeout 90m -tags integration ./tests/sql/pgcompare -run '^TestRandom|^TestGenerated' -v \
		-seed 0 -queries 40000 -agreeing 2000 -writes 10000 -generated 15000
	$(GO) test -count=1 -timeout 90m -tags integration ./tests/sql/pgcompare -all
	$(GO) test -count=1 -timeout 60m -tags integration ./tests/sql/isolation -seed 0 -scenarios 2000
	$(GO) test -count=1 -timeout 30m -tags integration ./tests/sql/protocol -run '^TestRandomMessages$$' -seed 0 -scripts 600
	$(RUN) -tags integration ./tests/sql/applications -- -run '^TestApplications$$' -all
	$(RUN) -tags integration ./tests/sql/applications -- -run '^TestApplications$$' -all -nodes 1
	$(RUN) -tags integration ./tests/sql/drivers -- -run '^TestTokioPostgres$$' -all
	$(RUN) -tags cluster ./tests/cluster/scaleout -- -run '^Test(RollingUpgrade|AddPartitions|SplitRaftGroups)$$' -all
	$(GO) test -count=1 -timeout 30m ./partitions/state -run '^Test(Model|TransactModel|Views)$$' -model.runs 50
	$(GO) test -count=1 ./tests/lib/checker -run '^TestAgainstBruteForce$$' -histories 100000
	$(GO) run ./tests/simulation -seed $$(date +%s) -schedules 0 -duration 10m
	$(GO) test -race -vet=off -parallel 2 -tags integration,long,cluster -timeout 60m -skip '^($(UNFIT_FOR_RACE))$$' $(addsuffix /...,$(SOURCES))

# Not part of CI. Each fuzz target of FUZZPACKAGES whose name matches FUZZ runs for FUZZTIME, in processes that cannot get
# more than FUZZMEMORY bytes: an input that takes more is a finding. The default is what strangers can reach, and the log.
FUZZPACKAGES ?= ./pgwire ./planner/publication ./tests/sql/protocol ./internal/transport ./internal/replication ./internal/lib/wire ./internal/command ./partitions ./partitions/state ./oracle ./oracle/state ./internal/backup ./planner/execute/delegation
FUZZ ?= Fuzz
FUZZTIME ?= 1m
FUZZMEMORY ?= 1073741824
FUZZWORKERS ?= 1
fuzz:
	@for package in $(FUZZPACKAGES); do \
		for target in $$(grep -ho '^func Fuzz[A-Za-z0-9]*' $$package/*_test.go | cut -c6- | grep -E '$(FUZZ)'); do \
			echo "$$package $$target"; \
			$(GO) test -tags integration -exec 'prlimit --data=$(FUZZMEMORY)' -run '^$$' -fuzz "^$$target\$$" \
				-fuzztime $(FUZZTIME) -fuzzminimizetime 100x -parallel $(FUZZWORKERS) $$package || exit 1; \
		done; done
