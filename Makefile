# What CI calls, and what a developer calls before a commit.
GO ?= go
STATICCHECK ?= $(GO) tool staticcheck

# The build tags of tests that "go test ./..." leaves out. See CONTRIBUTING.md.
TEST_TAGS = integration,long,cluster
TAGGED = GO='$(GO)' tests/run-tagged

.PHONY: check format vet staticcheck imports formats formats-fixture test race fuzz build
.PHONY: integration postgres drivers applications long cluster queries planted nightly

check: format vet staticcheck test race

build:
	$(GO) build ./...

format:
	@files=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$files" ]; then echo "not formatted:"; echo "$$files"; exit 1; fi

# No file is excluded by TEST_TAGS, so the first command also covers the build without tags.
vet:
	$(GO) vet -tags $(TEST_TAGS) ./...
	$(GO) vet -tags fault,planted ./internal/storage ./internal/planted ./internal/crashpoint ./oracle ./tests/simulation ./server/...

staticcheck:
	$(STATICCHECK) -tags $(TEST_TAGS) ./...

imports:
	$(GO) test -count=1 ./tests/imports

# Rewrites the golden files of stored and sent formats, then records them for a new format version. See docs/formats.md.
formats:
	$(GO) test -vet=off $$(find . -name formats_test.go -exec dirname {} +) -run '^TestFormat' -update-formats
	$(GO) test ./internal/format -update-formats

# Writes the data directory and the backup of the current format version, which tests/datadir opens and restores.
formats-fixture:
	$(GO) test ./tests/datadir -regenerate

# The README's test command. It needs only Go.
test:
	$(GO) test ./...

# Runs the packages that start goroutines under the race detector, which makes computation about ten times slower.
# With -short, tests use smaller counts and skip long computations on one goroutine.
SOURCES = ./internal ./pgwire ./planner ./oracle ./partitions ./plugins ./server
RACE = GORACE=atexit_sleep_ms=0 $(GO) test -race -vet=off -parallel 2 -tags $(TEST_TAGS)
STARTS_GOROUTINE = ^[[:space:]]*go [[:alpha:]]|\.(Go|AfterFunc)\(
CONCURRENT = $(sort $(dir $(shell grep -rlE --include='*.go' '$(STARTS_GOROUTINE)' $(SOURCES))))
race:
	$(RACE) -short $(CONCURRENT)

# Tests that need other programs or the network. The next three targets run parts of them.
integration:
	@$(TAGGED) integration

postgres:
	@$(TAGGED) integration ./internal/textsearch/analyzer ./planner/bind ./tests/pgcompare ./tests/protocol ./tests/docexamples ./tests/tpch ./tests/plans

drivers applications:
	@$(TAGGED) integration ./tests/$@

# Slow tests that start no server process.
long:
	@$(TAGGED) long

# Server processes under load and failures.
cluster:
	@$(TAGGED) cluster

cluster-%:
	@$(TAGGED) cluster ./tests/$*

# Random queries, compared with PostgreSQL and across ssmr's own plans: many more than "postgres" sends. SEED=0 takes a new seed.
SEED ?= 2
queries:
	$(GO) test -count=1 -vet=off -timeout 15m -tags integration ./tests/pgcompare -run TestRandomQueries -v -seed $(SEED) -queries 4000 -agreeing 200

# Bugs that are planted are found by the simulation; tests/fault plants them in processes,
# and one that the simulation has no part of (stale-read). The simulation has no single-entry commits either (split-retry).
planted:
	@for bug in lost-release double-move left-entry duplicate missing-prepare no-dedup lost-rewrite stale-layout stale-copy split-read; do \
		FAULT_PLANT=$$bug $(GO) test -count=1 -vet=off -tags fault,planted -run Planted ./tests/simulation || exit 1; done
	@FAULT_PLANT=split-retry $(GO) test -count=1 -vet=off -tags fault,planted -run LostReplyAcrossSplit ./partitions | grep -q 'the values are -2 and 2'

# Under the race detector, these tests would take many minutes each or exceed their memory limits.
UNFIT_FOR_RACE = TestEveryFunctionRespectsResourceLimits|TestImmutableFunctionsIgnoreSettings|TestFunctionsNeverPanic|TestDamageIsNeverSilent|TestTooLong|TestParsingMemoryPerByte

# Not part of CI. Longer runs of the randomized tests, mostly with new seeds, and the race detector on every package.
nightly:
	$(GO) test -count=1 -timeout 30m -tags cluster ./tests/cluster -run '^TestLinearizableUnderFailures$$' -duration 5m
	$(GO) test -count=1 -timeout 90m -tags cluster ./tests/fault -run '^(TestFailures|TestPlacement)$$' -duration 10m
	$(GO) test -count=1 -timeout 30m -tags cluster ./tests/operations -run '^TestRandomStatements$$' -seed 0 -duration 10m
	$(GO) test -count=1 -timeout 90m -tags integration ./tests/pgcompare -run '^TestRandom|^TestGenerated' -v \
		-seed 0 -queries 40000 -agreeing 2000 -writes 10000 -generated 15000
	$(GO) test -count=1 -timeout 30m -tags integration ./tests/protocol -run '^TestRandomMessages$$' -seed 0 -scripts 600
	$(GO) run ./tests/simulation -seed $$(date +%s) -schedules 0 -duration 10m
	$(RACE) -timeout 60m -skip '^($(UNFIT_FOR_RACE))$$' $(addsuffix /...,$(SOURCES))

# Not part of CI. Each fuzz target of FUZZPACKAGES whose name matches FUZZ runs for FUZZTIME, in processes that cannot get
# more than FUZZMEMORY bytes: an input that takes more is a finding. The default is what strangers can reach, and the log.
FUZZPACKAGES ?= ./pgwire ./tests/protocol ./internal/cluster ./internal/replication ./internal/wire ./internal/command ./partitions ./partitions/state ./oracle ./oracle/state ./internal/backup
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
