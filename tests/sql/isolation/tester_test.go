//go:build integration

package isolation

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestIsolationTester requires that PostgreSQL's isolationtester prints the same for both systems.
func TestIsolationTester(t *testing.T) {
	tester, err := exec.LookPath(harness.IsolationTester())
	if err != nil {
		t.Skipf("PostgreSQL has no isolationtester: %v", err)
	}
	run := func(dsn string) string {
		spec, err := os.Open("testdata/shop.spec")
		if err != nil {
			t.Fatal(err)
		}
		defer spec.Close()
		ctx, cancel := context.WithTimeout(t.Context(), poll.Timeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, tester, dsn)
		cmd.Stdin = spec
		output, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(output), "<waiting ...>") {
			t.Fatalf("isolationtester failed or saw no wait on %s (%v):\n%s", dsn, err, output)
		}
		return string(output)
	}
	if got, want := run(deployments[0].start(t)[0]), run(startPostgres(t)); got != want {
		t.Errorf("ssmr:\n%s\nPostgreSQL:\n%s", got, want)
	}
}
