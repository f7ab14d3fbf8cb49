# The tests have three tiers: .ci/run, "make full" and "make nightly". Each tier is a list of the targets below, which
# ".ci/run TARGET..." also runs separately. See CONTRIBUTING.md.
GO ?= go

# Runs "go test" and prints the failed and skipped tests. With -tags, it runs only the tests that the tags add, in JOBS
# packages at a time. More than one package for every processor makes the tests that depend on timing fail.
JOBS ?= 2
RUN = $(GO) run ./tests/runner -jobs $(JOBS)

# The targets that want a new seed pass this one. "make seeds SEED=7" repeats a run.
ifndef SEED
SEED := $(shell date +%s)
endif

.PHONY: check full nightly
check: lint test race

full:
	.ci/run install-all build long planted race-rest integration cluster seeds seeds-tagged seeds-faults

# Each of these stages is one command, so that a failure hides no other, and a run can be resumed.
NIGHTLY_FAULTS = nightly-linearizability nightly-process-failures nightly-virtual-failures nightly-statements
NIGHTLY_SQL = nightly-queries nightly-compositions nightly-definitions nightly-rules nightly-programs nightly-isolation nightly-messages
NIGHTLY_VARIANTS = nightly-corpus nightly-applications nightly-applications-single nightly-tokio nightly-scaling nightly-source-13 nightly-source-16
NIGHTLY_MODELS = nightly-state nightly-checker nightly-simulation
NIGHTLY = soak-virtual soak-processes $(NIGHTLY_FAULTS) $(NIGHTLY_SQL) $(NIGHTLY_VARIANTS) $(NIGHTLY_MODELS) nightly-race
nightly:
	.ci/run install-all build $(NIGHTLY)

# The stages of .ci/run.
.PHONY: build lint test faults race processes

# "go run" leaves the two servers that the tests start in the build cache.
build:
	$(GO) build ./...
	$(GO) run -exec true ./server/ssmr-server
	$(GO) run -exec true -tags fault,planted ./server/ssmr-server

# The second run of golangci-lint covers the files that the tags fault and planted add.
lint:
	@files=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$files" ]; then echo "not formatted:"; echo "$$files"; exit 1; fi
	$(GO) mod tidy -diff
	$(GO) mod tidy -C plugins/placement -diff
	.ci/install linters
	. .ci/env && actionlint
	. .ci/env && golangci-lint run
	. .ci/env && cd plugins/placement && golangci-lint run
	. .ci/env && golangci-lint run --build-tags fault,planted ./internal/storage ./internal/testhooks/... ./tests/fault

# The README's test command, "go test ./...". It needs only Go. The plugin SDK is a module of its own.
test:
	$(RUN)
	$(GO) test -C plugins/placement ./...

# The tests that need the fault injection hooks in their own process. A test of package partitions must find the planted
# bug split-retry.
faults:
	$(RUN) -tags fault,planted -except ./tests/simulation
	@FAULT_PLANT=split-retry $(GO) test -count=1 -vet=off -tags fault,planted -run LostReplyAcrossSplit ./partitions/service | grep -q 'the values are -2 and 2'

# Runs the tests of concurrent code under the race detector, which makes computation about ten times slower. With -short,
# tests use smaller counts and skip long computations on one goroutine. The build keeps the jobs from compiling the same
# packages at the same time.
CORE = ./internal/replication ./internal/coordination ./partitions ./oracle
SOURCES = ./internal ./pgwire ./planner ./oracle ./partitions ./plugins ./server ./tests/sql/execution ./tests/lib/testcluster
race race-rest nightly-race: export CGO_ENABLED = 1
race race-rest nightly-race: export GORACE = atexit_sleep_ms=0
race:
	$(GO) build -race $(addsuffix /...,$(CORE))
	$(RUN) -concurrent $(CORE) -- -race -short -parallel 2

# The SQL corpus, and a few tests of real processes and drivers. tests/runner/gate.go lists them.
processes:
	$(RUN) -tags integration,cluster -gate

# The stages of "make full".
.PHONY: install-all long planted race-rest integration cluster seeds seeds-tagged seeds-faults

install-all:
	.ci/install

# Slow tests that start no server process.
long:
	$(RUN) -tags long

# The planted bugs that the search for races, the simulation and the checkers of tests/fault must find.
planted:
	$(RUN) -tags fault,planted ./internal/replication -- -run 'FindPlantedBugs$$' -plants
	$(RUN) -tags fault,planted ./tests/simulation
	$(RUN) -tags fault,planted ./tests/fault -- -run 'FindPlantedBugs$$' -plants

race-rest:
	$(GO) build -race ./server
	$(RUN) -concurrent -except '$(CORE)' $(SOURCES) -- -race -short -parallel 2
	$(GO) test -C plugins/placement -race ./...

# Tests that need other programs or the network.
integration:
	$(RUN) -tags integration -skip-gate

# Server processes under load and failures, including the rolling upgrade from the last release.
cluster:
	$(RUN) -tags cluster -skip-gate

# The next three targets run the randomized tests with new seeds. Their budget is 15 minutes in all.
seeds:
	TEST_SEED=$(SEED) $(RUN) -seeded
	$(GO) run ./tests/simulation -seed $(SEED) -schedules 0 -duration 1m

seeds-tagged:
	TEST_SEED=$(SEED) $(RUN) -seeded -tags integration,long,cluster

seeds-faults:
	$(MAKE) -j2 soak SOAK=7m SEED=$(SEED)

# The stages of "make nightly".
.PHONY: $(NIGHTLY) soak nightly-faults nightly-sql nightly-variants nightly-models

# The combination test with new seeds, for as long as SOAK says on each platform. See tests/fault/README.md.
SOAK ?= 15m
soak: soak-virtual soak-processes

soak-virtual:
	TEST_SEED=$(SEED) $(RUN) -tags fault,planted ./tests/fault -- -timeout 0 -run '^TestCombinations$$' -soak $(SOAK)

soak-processes:
	$(GO) run ./tests/fault -soak $(SOAK) -keep

nightly-faults: $(NIGHTLY_FAULTS)

nightly-linearizability:
	TEST_SEED=$(SEED) $(RUN) -tags cluster ./tests/cluster/consistency -- -run '^TestLinearizableUnderFailures$$' -duration 5m

nightly-process-failures:
	TEST_SEED=$(SEED) $(RUN) -tags cluster ./tests/fault -- -timeout 90m -run '^TestFailuresOnProcesses$$' -duration 10m

nightly-virtual-failures:
	TEST_SEED=$(SEED) $(RUN) -tags fault,planted ./tests/fault -- -timeout 90m -run '^(TestFailures|TestPlacement)$$' -duration 5m

nightly-statements:
	TEST_SEED=$(SEED) $(RUN) -tags cluster ./tests/cluster/operations -- -run '^TestRandomStatements$$' -duration 10m

nightly-sql: $(NIGHTLY_SQL)

nightly-queries:
	TEST_SEED=$(SEED) $(RUN) -tags integration ./tests/sql/pgcompare -- -timeout 90m -run '^TestRandom|^TestGenerated' \
		-queries 40000 -agreeing 2000 -writes 10000 -generated 15000 -type-queries 5000

nightly-rules:
	TEST_SEED=$(SEED) $(RUN) -tags integration ./tests/sql/pgcompare -- -timeout 120m -run '^TestRulesChangeNoResult$$' -rule-rounds 60

nightly-programs:
	TEST_SEED=$(SEED) $(RUN) -tags integration ./tests/sql/pgcompare -- -timeout 120m -run '^TestProgramsChangeNoResult$$' -program-queries 200000

nightly-compositions:
	TEST_SEED=$(SEED) $(RUN) -tags integration ./tests/sql/compositions -- -timeout 180m -statements 200000

nightly-definitions:
	TEST_SEED=$(SEED) $(RUN) -tags integration ./tests/sql/definitions -- -timeout 60m -rounds 50

nightly-isolation:
	TEST_SEED=$(SEED) $(RUN) -tags integration ./tests/sql/isolation -- -timeout 60m -scenarios 2000

nightly-messages:
	TEST_SEED=$(SEED) $(RUN) -tags integration ./tests/sql/protocol -- -run '^TestRandomMessages$$' -scripts 600

nightly-variants: $(NIGHTLY_VARIANTS)

nightly-corpus:
	$(RUN) -tags integration ./tests/sql/pgcompare -- -timeout 90m -all

nightly-applications:
	$(RUN) -tags integration ./tests/sql/applications -- -run '^TestApplications$$' -all

nightly-applications-single:
	$(RUN) -tags integration ./tests/sql/applications -- -run '^TestApplications$$' -all -nodes 1

nightly-tokio:
	$(RUN) -tags integration ./tests/sql/drivers -- -run '^TestTokioPostgres$$' -all

nightly-scaling:
	$(RUN) -tags cluster ./tests/cluster/scaleout -- -run '^Test(AddPartitions|SplitRaftGroups)$$' -all

nightly-source-13:
	. .ci/env && $(RUN) -tags integration ./tests/sql/migration -- -run '^TestManagedSource$$' -source $$CI_SERVERS/postgresql-13/bin

nightly-source-16:
	. .ci/env && $(RUN) -tags integration ./tests/sql/migration -- -run '^TestManagedSource$$' -source $$CI_SERVERS/postgresql-16/bin

nightly-models: $(NIGHTLY_MODELS)

nightly-state:
	$(GO) test -count=1 -timeout 30m ./partitions/state -run '^Test(Model|TransactModel|Views)$$' -model.runs 50

nightly-checker:
	$(GO) test -count=1 ./tests/lib/checker -run '^TestAgainstBruteForce$$' -histories 100000

nightly-simulation:
	$(GO) run ./tests/simulation -seed $(SEED) -schedules 0 -duration 10m

# Under the race detector, these tests would take many minutes each, or exceed their limits on memory or allocations.
UNFIT_FOR_RACE = TestEveryFunctionRespectsResourceLimits|TestImmutableFunctionsIgnoreSettings|TestFunctionsNeverPanic|TestDamageIsNeverSilent|TestTooLong|TestParsingMemoryPerByte|TestLongListsAreCancelable|TestHotPathAllocations
nightly-race:
	$(GO) test -race -vet=off -parallel 2 -tags integration,long,cluster -timeout 60m -skip '^($(UNFIT_FOR_RACE))$$' $(addsuffix /...,$(SOURCES))

# Parts of the tiers, for use during development.
.PHONY: imports postgres drivers applications queries

imports:
	$(GO) test -count=1 ./tests/imports

postgres:
	$(RUN) -tags integration ./internal/sql/textsearch/analyzer ./planner/semantics/bind ./planner/sysviews/pgcatalog ./tests/sql/pgcompare ./tests/sql/compositions ./tests/sql/definitions ./tests/sql/isolation ./tests/sql/protocol ./tests/docexamples ./tests/lib/tpch ./tests/sql/plans ./tests/cluster/publications

drivers applications:
	$(RUN) -tags integration ./tests/sql/$@

cluster-%:
	$(RUN) -tags cluster $(wildcard ./tests/$* ./tests/cluster/$*)

# Random queries, compared with PostgreSQL and across ssmr's own plans: many more than "postgres" sends.
queries:
	TEST_SEED=$(SEED) $(GO) test -count=1 -vet=off -timeout 15m -tags integration ./tests/sql/pgcompare -run TestRandomQueries -v -queries 4000 -agreeing 200

# Targets outside the tiers.
.PHONY: formats formats-fixture notices release vulnerabilities figures tenants fuzz

# Rewrites the golden files of stored and sent formats, then records them for a new format version. See docs/formats.md.
formats:
	$(GO) test -vet=off $$(find . -name formats_test.go -exec dirname {} +) -run '^TestFormat' -update-formats
	$(GO) test ./internal/format -update-formats

# Writes the data directory and the backup of the current format version, which tests/datadir opens and restores.
formats-fixture:
	$(GO) test ./tests/datadir -regenerate

# Regenerates the third-party notices after a change of the server's dependencies.
notices:
	GO='$(GO)' tests/notices/generate > THIRD_PARTY_NOTICES

# Builds the archives, the Debian packages, the bills of materials and their checksums into dist. It needs no tag, and publishes nothing.
VERSION = $(shell sed -n 's/^const release = "\(.*\)"/\1/p' server/node/version/version.go)
release:
	.ci/install goreleaser
	. .ci/env && VERSION=$(VERSION) goreleaser release --snapshot --clean --parallelism 1 --timeout 2h

# Fails if the server calls code that has a known vulnerability. VULNDB may name a copy of the database, as a file:// URL.
VULNDB ?= https://vuln.go.dev
vulnerabilities:
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.10.0 -db $(VULNDB) ./server/ssmr-server

# The figures of docs/reference/performance.md, as the median and the range of RUNS runs. They need an idle machine.
RUNS ?= 3
FIGURES = figures-requests figures-remote figures-throughput figures-reports figures-plans figures-loads \
	figures-capacity figures-overload figures-noisy figures-pauses
BENCH = $(GO) run ./tests/bench/repeat -runs $(RUNS) $(GO) run ./tests/bench
.PHONY: $(FIGURES)
figures: $(FIGURES)

figures-requests:
	$(BENCH) -only requests -time 1s -rounds 1

figures-remote:
	$(BENCH) -only requests -leads-nothing -variants read,page,tpcb,function,queue,write-keys -time 1s -rounds 1

figures-throughput:
	$(BENCH) -only read,update,hot,insert,read_write,tpcc -clients 16,64 -time 1s

figures-reports:
	$(BENCH) -only tpch

figures-plans:
	$(BENCH) -only plans -rounds 5

figures-loads:
	$(BENCH) -only singlenode -pgbench-scale 10 -time 1s

# These benchmarks repeat themselves, and need root.
figures-capacity:
	. .ci/env && $(GO) run ./tests/bench/capacity -workloads serial,uuid,keyed,routines,miniflux -runs $(RUNS) -chart docs/images/capacity.svg

figures-overload:
	$(GO) run ./tests/bench/capacity -workloads serial -nodes 12 -clients 16,128 -skew 3 -idle -runs $(RUNS)

figures-noisy:
	$(BENCH) -only noisytenant -nodes 6 -time 5s -rounds 1

figures-pauses:
	$(BENCH) -only pauses

# The benchmark of multi-tenant applications in docs/reference/performance.md.
tenants:
	. .ci/env && $(GO) test -count=1 -vet=off -timeout 60m -tags integration ./tests/sql/applications -run '^TestTenants$$' -v \
		-all -tenant-nodes 6 -tenants 32 -visits 100

# Each fuzz target of FUZZPACKAGES whose name matches FUZZ runs for FUZZTIME, in processes that cannot get
# more than FUZZMEMORY bytes: an input that takes more is a finding. The default is what strangers can reach, and the log.
# Go's fuzzer sometimes reports the end of FUZZTIME as the failure "context deadline exceeded", without a source line or an input.
FUZZPACKAGES ?= ./pgwire ./planner/operations/publication ./tests/sql/protocol ./internal/transport ./internal/replication ./internal/lib/wire ./internal/command ./partitions/rpc ./partitions/service ./partitions/state ./oracle ./oracle/state ./internal/backup ./planner/execute/delegation ./planner/execute/changelist ./internal/sql/extension/bundled
FUZZ ?= Fuzz
FUZZTIME ?= 1m
FUZZMEMORY ?= 1073741824
FUZZWORKERS ?= 1
fuzz:
	@status=0; for package in $(FUZZPACKAGES); do \
		for target in $$(grep -ho '^func Fuzz[A-Za-z0-9]*' $$package/*_test.go | cut -c6- | grep -E '$(FUZZ)'); do \
			echo "$$package $$target"; \
			out=$$($(GO) test -tags integration -exec 'prlimit --data=$(FUZZMEMORY)' -run '^$$' -fuzz "^$$target\$$" \
				-fuzztime $(FUZZTIME) -fuzzminimizetime 100x -parallel $(FUZZWORKERS) $$package 2>&1) || \
				printf '%s\n' "$$out" | grep -qx '    context deadline exceeded' || status=1; \
			printf '%s\n' "$$out"; \
		done; done; exit $$status
