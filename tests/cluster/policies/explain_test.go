//go:build cluster

package policies

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// trialNode is a node of the output of EXPLAIN (FORMAT JSON) ALTER PLACEMENT POLICY.
type trialNode struct {
	Rows         int    `json:"Sampled Rows"`
	Changed      int    `json:"Changed Answers"`
	Transactions int    `json:"Sampled Transactions"`
	Predicted    string `json:"Predicted Single-Partition Share"`
	FirstError   string `json:"First Error"`
	Version      string
	Errors       int
	Calls        int
	Plans        []trialNode
}

func (n *trialNode) share() float64 {
	share, _ := strconv.ParseFloat(strings.TrimSuffix(n.Predicted, "%"), 64)
	return share
}

// TestExplainAlterPolicy checks that bad versions of a plugin score worse than the running one, and that trying them
// changes nothing.
func TestExplainAlterPolicy(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "plugins")
	install(t, dir, "v1", "v2", "scatter", "unknown", "crash", "ends")
	conn := harness.Connect(t, harness.Start(t, 1, harness.Hash, "--raft-groups", "4", "--plugins-dir", dir, "--plugins-call-timeout", "20s").Nodes[0])
	harness.MustExec(t, conn, "CREATE PLACEMENT POLICY tried FROM 'v1'")
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int) WITH (placement = 'tried')")
	harness.MustExec(t, conn, "CREATE TABLE g (a int, b int, PRIMARY KEY (a, b)) WITH (placement = 'tried', 'placement.group' = 'a')")
	harness.MustExec(t, conn, "INSERT INTO t SELECT i, 0 FROM generate_series(1, 200) i")
	harness.MustExec(t, conn, "INSERT INTO g SELECT i % 20, i FROM generate_series(1, 100) i")
	for i := range 60 {
		harness.MustExec(t, conn, fmt.Sprintf("BEGIN; UPDATE t SET n = n + 1 WHERE id IN (%d, %d); INSERT INTO g VALUES (%d, %d); COMMIT", i+1, i+101, i%20, 1000+i))
	}
	const state = "SELECT concat_ws(' ', program, version, pid, calls, errors, fall_backs) FROM ssmr.policies WHERE name = 'tried'"
	before := text(t, conn, state)
	try := func(version string) (top, candidate trialNode) {
		var out []struct{ Plan trialNode }
		if err := json.Unmarshal([]byte(text(t, conn, "EXPLAIN (FORMAT JSON) ALTER PLACEMENT POLICY tried USING '"+version+"'")), &out); err != nil {
			t.Fatal(err)
		}
		top = out[0].Plan
		if old := top.Plans[0]; top.Rows != 220 || top.Transactions < 60 || old.Version != "v1" || old.Errors != 0 || old.share() != 100 || top.Plans[1].Calls == 0 {
			t.Errorf("%s: %+v", version, top)
		}
		return top, top.Plans[1]
	}
	if top, c := try("v2"); top.Changed != 0 || c.Errors != 0 || c.share() != 100 || c.Version != "v2" {
		t.Errorf("an equivalent version: %+v", top)
	}
	if top, c := try("scatter"); top.Changed < 100 || c.Errors != 0 || c.share() > 40 {
		t.Errorf("a version that separates the rows: %+v", top)
	}
	if top, c := try("unknown"); c.Errors != 220 || !strings.Contains(c.FirstError, "4711") || c.share() > 40 {
		t.Errorf("a version with invalid answers: %+v", top)
	}
	if top, c := try("crash"); c.Errors != 220 {
		t.Errorf("a version that crashes: %+v", top)
	}
	wantError(t, conn, "55000", "could not start plugin", "EXPLAIN ALTER PLACEMENT POLICY tried USING 'ends'")
	wantError(t, conn, "0A000", "EXPLAIN ANALYZE", "EXPLAIN ANALYZE ALTER PLACEMENT POLICY tried USING 'v2'")
	if after := text(t, conn, state); after != before {
		t.Errorf("the policy has changed from %q to %q", before, after)
	}
	if moved := number(t, conn, "SELECT (SELECT count(*) FROM t WHERE _partition <> 2) + (SELECT count(*) FROM g WHERE _partition <> 2)"); moved != 0 {
		t.Errorf("%d rows have moved", moved)
	}
	poll.Until(t, "the candidates are gone", func() bool { return running(dir+"/") == running(dir+"/v1") })
	harness.MustExec(t, conn, "CREATE ROLE plain; SET ROLE plain")
	wantError(t, conn, "42501", "", "EXPLAIN ALTER PLACEMENT POLICY tried USING 'v2'")
}
