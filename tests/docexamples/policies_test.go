//go:build integration

package docexamples

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ssmr/ssmr/plugins/host/hosttest"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// block matches a fenced code block in Markdown, and captures its info string and its contents.
var block = regexp.MustCompile("(?ms)^```([a-z ]+)\n(.*?)^```$")

// TestPolicies follows docs/guides/writing-a-plugin.md. It pastes the shell blocks into one
// shell and the SQL blocks into psql.
func TestPolicies(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, "docs/guides/writing-a-plugin.md"))
	if err != nil {
		t.Fatal(err)
	}
	policyDir := t.TempDir()
	dir, jobs := filepath.Join(policyDir, "ssmr"), filepath.Join(policyDir, "jobs")
	var script strings.Builder
	script.WriteString("set -m\nset -e\n")
	for _, b := range block.FindAllStringSubmatch(string(text), -1) {
		switch b[1] {
		case "sh":
			script.WriteString(b[2] + "jobs -p >" + jobs + "\n")
		case "sql":
			script.WriteString("psql -X -a -v ON_ERROR_STOP=1 -h 127.0.0.1 -p 5433 -U postgres <<'END OF SQL'\n" + b[2] + "END OF SQL\n")
		case "sql error": // the guide shows a statement that must fail
			script.WriteString("if psql -X -a -v ON_ERROR_STOP=1 -h 127.0.0.1 -p 5433 -U postgres <<'END OF SQL'\n" + b[2] + "END OF SQL\nthen exit 1; fi\n")
		case "text":
		default:
			t.Fatalf("a block of %s is not tested", b[1])
		}
	}
	t.Cleanup(func() { // kill background jobs that a failed script left running
		running, _ := os.ReadFile(jobs)
		for pid := range strings.FieldsSeq(string(running)) {
			if n, err := strconv.Atoi(pid); err == nil && n > 1 {
				_ = syscall.Kill(-n, syscall.SIGKILL)
			}
		}
	})
	hosttest.FetchModuleGraph(t)
	ctx, cancel := context.WithTimeout(context.Background(), 8*time.Minute)
	defer cancel()
	// Use a free port and allow for a slow machine, because neither the port nor the speed is under test.
	address := harness.FreePorts(t, 1)[0]
	_, port, _ := strings.Cut(address, ":")
	cmd := exec.CommandContext(ctx, "bash", "-c",
		strings.NewReplacer("-p 5433", "-p "+port, "ssmr-server plugin verify", "ssmr-server plugin verify --deadline 10s",
			"ssmr-server plugin simulate", "ssmr-server plugin simulate --deadline 10s").Replace(inClone(t, dir, script.String())))
	cmd.Dir = dir
	cmd.Env = append(harness.Environ(), "SSMR_LISTEN="+address, "SSMR_PLUGINS_CALL_TIMEOUT=10s", "GOPROXY=off", "GOSUMDB=off", "PGCONNECT_TIMEOUT=10")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.WaitDelay = 5 * time.Second
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"all 28 checks passed",
		`tenant is "acme"`,
		"shop 0.2.0   shop 0.1.0", "shop 0.2.0       hash 1",
		"requires region eu",
		"does not have the label region=eu that the table requires",
		"because it is pinned by an earlier manual move",
		"fall-back hash, for policy shop",
	} {
		if !strings.Contains(string(out), want) {
			t.Errorf("the output does not contain %q", want)
		}
	}
}
