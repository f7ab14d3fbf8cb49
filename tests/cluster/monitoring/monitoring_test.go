//go:build integration

package monitoring

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// get returns a node's response, or status 0 if there is none.
func get(n *harness.Node, path string) (status int, body string) {
	client := http.Client{Timeout: 20 * time.Second}
	response, err := client.Get("http://" + n.HTTP + path)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

// sum adds up the series whose lines start with prefix, over the given nodes.
func sum(prefix string, nodes ...*harness.Node) (total float64) {
	for _, n := range nodes {
		_, body := get(n, "/metrics")
		for line := range strings.Lines(body) {
			if strings.HasPrefix(line, prefix) {
				value, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
				total += value
			}
		}
	}
	return total
}

func awaitProbe(t *testing.T, n *harness.Node, path string, status int, reason string) {
	t.Helper()
	poll.Until(t, fmt.Sprintf("%s of %s answers %d %q", path, n.Name, status, reason), func() bool {
		got, body := get(n, path)
		return got == status && strings.Contains(body, reason)
	})
}

func promtool(t *testing.T, input string, args ...string) {
	t.Helper()
	cmd := exec.Command("promtool", args...)
	cmd.Dir, cmd.Stdin = "../../../configs/monitoring", strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", args, err, out)
	}
}

func TestRulesAndDashboard(t *testing.T) {
	promtool(t, "", "check", "rules", "alerts.yaml")
	promtool(t, "", "check", "config", "prometheus.yaml")
	promtool(t, "", "test", "rules", "alerts_test.yaml")

	// promtool parses the dashboard's queries if they are given as recording rules.
	dashboard, err := os.ReadFile("../../../configs/monitoring/grafana-dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	rules := "groups:\n- name: dashboard\n  rules:\n"
	queries := regexp.MustCompile(`"expr": (".*")`).FindAllSubmatch(dashboard, -1)
	for i, m := range queries {
		rules += fmt.Sprintf("  - {record: query%d, expr: %s}\n", i, strings.ReplaceAll(string(m[1]), "$__rate_interval", "1m"))
	}
	if len(queries) == 0 {
		t.Error("the dashboard has no queries")
	}
	promtool(t, rules, "check", "rules", "/dev/stdin")
}

func TestLifeOfCluster(t *testing.T) {
	t.Parallel()
	c := harness.Prepare(t, 3, harness.Hash, "--raft-groups", "2", "--timing-drain", "1m")
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	n1.Start()
	awaitProbe(t, n1, "/healthz", 200, "ok")
	awaitProbe(t, n1, "/readyz", 503, "starting")
	awaitProbe(t, n1, "/metrics", 200, "\nssmr_ready 0\n")
	n2.Start()
	n3.Start()
	for _, n := range c.Nodes {
		awaitProbe(t, n, "/readyz", 200, "ok")
	}

	conn := harness.Connect(t, n1)
	harness.MustExec(t, conn, "CREATE TABLE private_table (id int PRIMARY KEY)")
	harness.MustExec(t, conn, "INSERT INTO private_table SELECT generate_series(1, 100)")
	var elsewhere int
	if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM private_table WHERE _partition <> 1").Scan(&elsewhere); err != nil || elsewhere == 0 {
		t.Fatal(elsewhere, err)
	}
	harness.MustExec(t, conn, "MOVE private_table WHERE id > 0 TO PARTITION 1")
	if _, err := conn.Exec(t.Context(), "INSERT INTO private_table VALUES (1)"); err == nil {
		t.Fatal("inserted a duplicate key")
	}
	for series, want := range map[string]float64{
		`ssmr_statements_total{kind="insert"}`: 1, `ssmr_statement_errors_total{class="23"}`: 1, "ssmr_connections ": 1, "ssmr_ready": 3,
		"ssmr_moves_total": float64(elsewhere), "ssmr_raft_is_leader": 2, "ssmr_raft_live_voters": 6, "ssmr_raft_apply_lag_entries": 0, "ssmr_raft_follower_lag_entries": 0,
	} {
		poll.Until(t, fmt.Sprint(series, " is ", want), func() bool { return sum(series, c.Nodes...) == want })
	}
	if sum(`ssmr_transactions_total{partitions="multiple"}`, n1) == 0 {
		t.Error("no transaction on multiple partitions was counted")
	}
	for _, n := range c.Nodes {
		_, body := get(n, "/metrics")
		if promtool(t, body, "check", "metrics"); strings.Contains(body, "private_table") {
			t.Errorf("the metrics of %s name a table", n.Name)
		}
	}

	n3.Kill()
	poll.Until(t, "both Raft groups have two live voters", func() bool { return sum("ssmr_raft_live_voters", n1, n2) == 4 })
	awaitProbe(t, n1, "/readyz", 200, "ok")
	n2.Kill()
	awaitProbe(t, n1, "/readyz", 503, "no reachable leader")
	awaitProbe(t, n1, "/healthz", 200, "ok")
	poll.Until(t, "n1 knows no leader", func() bool { return sum("ssmr_raft_has_leader", n1) == 0 })
	n1.Kill()
	n1.Start()
	awaitProbe(t, n1, "/metrics", 200, "\nssmr_raft_has_leader{raft_group=\"0\"} 0\n")
	awaitProbe(t, n1, "/readyz", 503, "")
	n2.Start()
	awaitProbe(t, n1, "/readyz", 200, "ok")

	sleeper, observer := harness.Connect(t, n1), harness.Connect(t, n1)
	var sleeping sync.WaitGroup
	sleeping.Go(func() { _, _ = sleeper.Exec(t.Context(), "SELECT pg_sleep(600)") })
	poll.Until(t, "the statement runs", func() bool {
		var running bool
		err := observer.QueryRow(t.Context(), "SELECT count(*) = 1 FROM pg_stat_activity WHERE query LIKE 'SELECT pg_sleep%'").Scan(&running)
		return err == nil && running
	})
	n1.Signal(syscall.SIGTERM)
	awaitProbe(t, n1, "/readyz", 503, "shutting down")
	n1.Kill()
	sleeping.Wait()
}

// TestSlowStatementNamesItsWait blocks statements on every node, so that the lock is on another node in most cases.
func TestSlowStatementNamesItsWait(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, "--log-min-duration-statement", "100ms", "--cluster-leadership", "stay")
	holder := harness.Connect(t, c.Nodes[0])
	harness.MustExec(t, holder, "CREATE TABLE t (id int PRIMARY KEY, n int)")
	harness.MustExec(t, holder, "INSERT INTO t VALUES (1, 0)")
	for _, tt := range []struct{ hold, blocked, logged, wait string }{
		{"UPDATE t SET n = 5 WHERE id = 1", "UPDATE t SET n = n + 1 WHERE id = 1", "UPDATE t SET n = n + $1 WHERE id = $2", "row lock"},
		{"UPDATE t SET n = 5 WHERE id = 1", "SELECT n FROM t WHERE id = 1 FOR UPDATE", "SELECT n FROM t WHERE id = $1 FOR UPDATE", "row lock"},
		{"ALTER TABLE t ADD m int", "SELECT count(*) FROM t", "SELECT count(*) FROM t", "table lock"},
		{"SELECT pg_advisory_xact_lock(7)", "SELECT pg_advisory_xact_lock_shared(7)", "SELECT pg_advisory_xact_lock_shared($1)", "advisory lock"},
	} {
		harness.MustExec(t, holder, "BEGIN")
		harness.MustExec(t, holder, tt.hold)
		var blocked sync.WaitGroup
		for _, n := range c.Nodes {
			conn := harness.Connect(t, n)
			blocked.Go(func() {
				if _, err := conn.Exec(t.Context(), tt.blocked); err != nil {
					t.Errorf("%s: %v", tt.blocked, err)
				}
			})
		}
		poll.Until(t, "the statements have started", func() bool {
			var active int
			err := holder.QueryRow(t.Context(), "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query = $1", tt.blocked).Scan(&active)
			return err == nil && active == len(c.Nodes)
		})
		harness.MustExec(t, holder, "SELECT pg_sleep(1)")
		harness.MustExec(t, holder, "ROLLBACK")
		blocked.Wait()
		line := regexp.MustCompile(`msg="slow statement".* waits="[^"]*` + tt.wait + ` .* statement="` + regexp.QuoteMeta(tt.logged) + `".*`)
		for _, n := range c.Nodes {
			if found := line.FindString(n.Log(50)); found == "" {
				t.Errorf("%s did not log that %s waited for a %s", n.Name, tt.blocked, tt.wait)
			} else {
				t.Log(found)
			}
		}
	}
}
