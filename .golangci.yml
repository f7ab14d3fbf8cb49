# Only linters that find bugs. "make lint" runs them.
version: "2"

run:
  # No file is excluded by these tags, so one run also covers the build without tags.
  build-tags: [integration, long, cluster]
  allow-parallel-runners: true

linters:
  default: none
  enable:
    - bodyclose
    - errcheck
    - gocheckcompilerdirectives
    - govet
    - ineffassign
    - nilnesserr
    - staticcheck
    - unused
  settings:
    errcheck:
      exclude-functions:
        # These change the error in place, and return it for chaining.
        - (*github.com/ssmr/ssmr/internal/sql/pgerror.Error).At
        - (*github.com/ssmr/ssmr/internal/sql/pgerror.Error).WithDetail
        - (*github.com/ssmr/ssmr/internal/sql/pgerror.Error).WithHint
    govet:
      # cgocall opens source files by the paths in the build cache. With -trimpath, they may be those of a deleted checkout.
      disable: [cgocall]
    staticcheck:
      # The defaults of the staticcheck command.
      checks: [all, -QF*, -SA9003, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -ST1023]
  exclusions:
    presets: [std-error-handling]
    rules:
      # Many test helpers check an error and also return it.
      - path: _test\.go$
        linters: [errcheck]
      # Exceptions are listed here, because a directive in the source is missed if a cached finding names a deleted checkout.
      - path: internal/(sql/expr/contribfn/crypt|replication/formats_test)\.go$
        text: SA1019
      - path: internal/format/formattest/formattest_test\.go$
        linters: [unused]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
