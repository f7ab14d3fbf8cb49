// Package resources checks that docs/reference/shared-resources.md says how each limited resource is divided.
package resources

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

const page = "docs/reference/shared-resources.md"

// private stands for a limit of one session, statement or table, which no neighbour can exhaust.
const private = ""

// classified maps each setting and each file that has limits to their number, and to their row on the page.
var classified = map[string]struct {
	limits   int
	resource string
}{
	"limits.connections":                           {1, "Connections"},
	"server/observe/httpport/connections.go":       {1, "Console"},
	"pgwire/startup.go":                            {1, "Connections"},
	"planner/login.go":                             {3, "Connections"},
	"internal/security/certs/handshake_limiter.go": {1, "Connections"},
	"limits.memory":                                {1, "Memory"},
	"internal/resource/memory/budget.go":           {2, "Memory"},
	"internal/resource/memory/gc_throttle.go":      {1, "Memory"},
	"planner/session/settings/values.go":           {1, "Memory"},
	"internal/resource/timeslice/detached.go":      {1, "Processors"},
	"internal/resource/timeslice/scheduler.go":     {1, "Processors"},
	"limits.temporary-files":                       {1, "Temporary files"},
	"internal/resource/spill/store.go":             {2, "Temporary files"},
	"limits.snapshot-age":                          {1, "Snapshots and open reads"},
	"partitions/service/cursors.go":                {1, "Snapshots and open reads"},
	"partitions/service/pin_registry.go":           {1, "Snapshots and open reads"},
	"planner/session/portals/set.go":               {2, "Snapshots and open reads"},
	"internal/coordination/advisory/leader.go":     {2, "Advisory locks"},
	"limits.change-log":                            {1, "Change log"},
	"limits.change-log-age":                        {1, "Change log"},
	"oracle/state/consumers.go":                    {2, "Replication slots"},
	"limits.catalog":                               {1, "Catalog"},
	"oracle/state/catalog_quota.go":                {1, "Catalog"},
	"planner/operations/jobs/runner.go":            {1, "Background jobs"},
	"partitions/service/index_load.go":             {1, "Index builds"},
	"planner/plans/statistics/cache.go":            {1, "Statistics"},
	"limits.transfer-rate":                         {1, "Moves and splits"},
	"internal/replication/host.go":                 {1, "Moves and splits"},
	"internal/transport/accept.go":                 {1, "Raft logs and calls between nodes"},
	"internal/transport/server.go":                 {1, "Raft logs and calls between nodes"},
	"partitions/commit/coordinator.go":             {1, "Raft logs and calls between nodes"},
	"limits.location-cache":                        {1, "Caches"},
	"server/observe/console/authentication.go":     {1, "Console"},
	"server/observe/console/console.go":            {2, "Console"},
	"server/observe/console/logins.go":             {1, "Console"},
	"server/observe/console/role_requests.go":      {1, "Console"},
	"limits.message":                               {1, private},
	"limits.sort-memory":                           {1, private},
	"limits.transaction":                           {1, private},
	"limits.reference-rows":                        {1, private},
	"limits.reference-size":                        {1, private},
	"internal/command/rowsize.go":                  {1, "Limits of tenants"},
	"planner/execute/operator/memory.go":           {1, private},
	"planner/session/sessionenv/settings.go":       {1, private},
	"planner/session/prepared/set.go":              {1, private},
	"internal/replication/split_child.go":          {1, private},
	"oracle/driver.go":                             {1, private},
	"planner/execute/routing/parallel.go":          {1, private},
	"planner/execute/scans/scan_fetch.go":          {1, private},
	"planner/execute/txn/rwset_router.go":          {1, private},
	"planner/execute/txn/schema.go":                {1, private},
	"server/placement/trial/trial.go":              {1, private},
}

var (
	limitSetting = regexp.MustCompile(`\{"(limits\.[a-z-]+)",`)
	limitInCode  = []*regexp.Regexp{
		regexp.MustCompile(`pgerror\.New\(pgerror\.(OutOfMemory|TooManyConnections|ConfigurationLimitExceeded|InsufficientResources)\b`),
		regexp.MustCompile(`make\(chan struct\{\}, ([^1]|1\d)`), // a semaphore
		regexp.MustCompile(`quota\.NewSemaphore\(`),
		regexp.MustCompile(`quota\.Jobs\b`), // one loop for all databases
	}
)

// findLimits counts the limits by setting or file.
func findLimits(root fs.FS) (map[string]int, error) {
	found := make(map[string]int)
	return found, fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (path == "tests" || path == "internal/testhooks" || path == "internal/resource/quota" || path != "." && path[0] == '.'):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(root, path)
		for _, pattern := range limitInCode {
			found[path] += len(pattern.FindAll(text, -1))
		}
		for _, match := range limitSetting.FindAllSubmatch(text, -1) {
			found[string(match[1])] = 1
		}
		return err
	})
}

func TestLimitsAreClassified(t *testing.T) {
	root := os.DirFS("../..")
	found, err := findLimits(root)
	if err != nil {
		t.Fatal(err)
	}
	for name, n := range found {
		if n > classified[name].limits {
			t.Errorf("%s has %d limits, but %d are classified. If databases share the new one, divide it with package quota and describe it in %s.",
				name, n, classified[name].limits, page)
		}
	}
	text, err := fs.ReadFile(root, page)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range classified {
		if found[name] < c.limits {
			t.Errorf("%s has %d limits, but %d are classified", name, found[name], c.limits)
		}
		if c.resource != private && !strings.Contains(string(text), "\n| "+c.resource+" | ") {
			t.Errorf("%s has no row %q, for %s", page, c.resource, name)
		}
	}
}
