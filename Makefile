# What CI calls, and what a developer calls before a commit.
GO ?= go
STATICCHECK ?= $(GO) tool staticcheck

.PHONY: check format vet staticcheck imports formats formats-fixture test race cluster queries planted fuzz build

check: format vet staticcheck test race

build:
	$(GO) build ./...

format:
	@files=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$files" ]; then echo "not formatted:"; echo "$$files"; exit 1; fi

vet:
	$(GO) vet ./...
	$(GO) vet -tags cluster ./tests/...
	$(GO) vet -tags fault,planted ./internal/storage ./internal/planted ./internal/crashpoint ./oracle ./tests/simulation ./server/...

staticcheck:
	$(STATICCHECK) ./...
	$(STATICCHECK) -tags cluster ./tests/...

imports:
	$(GO) test -count=1 ./tests/imports

# Rewrites the golden files of stored and sent formats, then records their digest for a new format version. See docs/formats.md.
formats:
	$(GO) test -vet=off $$(find . -name formats_test.go -exec dirname {} +) -run '^TestFormat' -update-formats
	$(GO) test ./internal/format -update-formats

# Writes the data directory that tests/datadir opens.
formats-fixture:
	$(GO) test ./tests/datadir -regenerate

# The README's test command.
test:
	$(GO) test ./...

# The race detector over what has goroutines. Of the functions of SQL each is tried alone, which takes minutes with it.
race:
	$(GO) test -race -short -skip '^(TestEveryFunctionKeepsItsBounds|TestImmutableFunctionsHeedNoSettings|TestFunctionsNeverPanic)$$' ./internal/... ./pgwire/... ./planner/... ./oracle/... ./partitions/... ./plugins/... ./server/...

# Whole clusters as child processes, under load, with failures; two folders of tests/ at a time.
cluster:
	@$(MAKE) --no-print-directory -k -j2 $(addprefix cluster-,fault cluster operator tour policies large)

# What only the tag brings, as the rest of the folder is tested already.
cluster-%:
	$(GO) test -count=1 -timeout 15m -tags cluster -skip "^($$($(GO) test -list . ./tests/$* | grep ^Test | paste -sd'|' -))$$" ./tests/$*

# Random queries beside PostgreSQL, and in all ways against ssmr itself: many more than "test" sends. SEED=0 takes a new seed.
SEED ?= 2
queries:
	$(GO) test -count=1 -timeout 15m ./tests/beside -run TestRandomQueries -v -seed $(SEED) -queries 4000 -agreeing 200

# Bugs that are planted are found by the simulation; tests/fault plants them in processes,
# and one that the simulation has no part of (stale-read).
planted:
	@for bug in lost-release double-move left-entry duplicate missing-prepare no-dedup; do \
		FAULT_PLANT=$$bug $(GO) test -count=1 -tags planted -run Planted ./tests/simulation || exit 1; done

# Not part of CI. Each fuzz target of FUZZPACKAGES whose name matches FUZZ runs for FUZZTIME, in processes that cannot get
# more than FUZZMEMORY bytes: an input that takes more is a finding. The default is what strangers can reach, and the log.
FUZZPACKAGES ?= ./pgwire ./tests/protocol ./internal/cluster ./internal/replication ./internal/command ./partitions ./partitions/state ./oracle
FUZZ ?= Fuzz
FUZZTIME ?= 1m
FUZZMEMORY ?= 1073741824
FUZZWORKERS ?= 1
fuzz:
	@for package in $(FUZZPACKAGES); do \
		for target in $$(grep -ho '^func Fuzz[A-Za-z0-9]*' $$package/*_test.go | cut -c6- | grep -E '$(FUZZ)'); do \
			echo "$$package $$target"; \
			$(GO) test -exec 'prlimit --data=$(FUZZMEMORY)' -run '^$$' -fuzz "^$$target\$$" \
				-fuzztime $(FUZZTIME) -fuzzminimizetime 100x -parallel $(FUZZWORKERS) $$package || exit 1; \
		done; done
