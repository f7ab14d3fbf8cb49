//go:build integration

package docexamples

import (
	"bufio"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// startDemo runs "ssmr-server demo" until the test ends, and returns the connection string that it prints.
func startDemo(t *testing.T) (dsn string) {
	ports := harness.FreePorts(t, 20) // the demo searches upward from the first
	_, port, err := net.SplitHostPort(ports[0])
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(harness.Binary(t), "demo", "--port", port, "--http-port", port)
	cmd.Env = append(harness.Environ(), "TMPDIR="+t.TempDir())
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		for lines.Scan() {
			if strings.Contains(lines.Text(), "failed") {
				t.Errorf("the demo printed: %s", lines.Text())
			}
		}
		_ = cmd.Wait()
	})
	command := regexp.MustCompile(`psql "(.*)"`)
	for lines.Scan() {
		if match := command.FindStringSubmatch(lines.Text()); match != nil {
			return match[1]
		}
		t.Log(lines.Text())
	}
	t.Fatal("the demo has not printed a psql command")
	return ""
}

// TestPlacementTutorial follows the second part of the first tutorial on the demo's cluster, and checks what its text promises.
func TestPlacementTutorial(t *testing.T) {
	dsn := startDemo(t)
	await := func(condition string) {
		t.Helper()
		err := poll.Retry(3*time.Minute, func() error {
			if psql(t, dsn, "SELECT "+condition, "-At") != "t\n" {
				return fmt.Errorf("not true: %s", condition)
			}
			return nil
		})
		if err != nil {
			t.Fatalf("%v\n%s", err, psql(t, dsn, "TABLE ssmr.locality; TABLE ssmr.crossings"))
		}
	}
	// The earlier blocks are for "demo --grow", on which tests/cluster/deployment runs them.
	steps := harness.CodeBlocks(t, filepath.Join(root, "docs/getting-started.md"), "sql")
	steps = steps[slices.IndexFunc(steps, func(sql string) bool { return strings.HasPrefix(sql, "SELECT transactions") }):]
	step := func(mentions ...string) {
		t.Helper()
		out := psql(t, dsn, steps[0], "-a")
		t.Log(out)
		for _, want := range mentions {
			if !strings.Contains(out, want) {
				t.Errorf("the output lacks %q", want)
			}
		}
		steps = steps[1:]
	}
	await("count(*) = 4 FROM ssmr.raft_groups")
	await("transactions > 800 AND single_partition BETWEEN 0.4 AND 0.6 FROM ssmr.locality")
	step()
	step("search", "row", "reply_agent_id_fkey", "ticket_priority_id_fkey")
	step("placement.group", "placement.follow", "replicated")
	step("ALTER TABLE")
	await("transactions > 500 AND single_partition > 0.9 FROM ssmr.locality")
	// Only one request in 200 is the revenue report, and the advice has restarted the figures.
	await("count(*) > 0 FROM (SELECT query FROM ssmr.crossings LIMIT 6) shown WHERE query LIKE '%sum(total)%'")
	step("sum(total)")
	if len(steps) > 0 {
		t.Errorf("%d blocks of the tutorial were not run", len(steps))
	}
}
