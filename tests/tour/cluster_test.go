//go:build integration

package tour

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/harness"
)

// TestThreeNodes pastes the README's shell lines: a cluster of three, one lost; and once more with
// certificates.
func TestThreeNodes(t *testing.T) {
	lines := blocks(t, "sh")
	if len(lines) != 2 {
		t.Fatalf("the README has %d blocks of shell lines", len(lines))
	}
	build, rest, _ := strings.Cut(lines[0], "\n")
	shell(t, lines[0])
	shell(t, build+"\n"+lines[1]+"\nexport PGSSLMODE=verify-full PGSSLROOTCERT=certs/ca.crt\n"+rest)
}

func shell(t *testing.T, lines string) {
	t.Helper()
	dir := t.TempDir()
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Minute)
	defer cancel()
	// Job control (%1) is on in the shells of people.
	cmd := exec.CommandContext(ctx, "bash", "-c", "set -m\nset -e\n"+inClone(t, dir, lines)+"\nwait")
	cmd.Dir, cmd.Env = dir, harness.Environ()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.WaitDelay = 5 * time.Second
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil && ctx.Err() != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	}
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(out), "written through n2") {
		t.Error("what was written through n2 is not found through n3")
	}
}

// inClone makes dir stand for a clone, so that the tour leaves nothing behind, and returns the
// shell lines for it. The server is built from the tree itself: Go would compile a copy anew,
// which takes minutes.
func inClone(t *testing.T, dir, lines string) string {
	t.Helper()
	tree, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(filepath.Join(dir, "configs"), os.DirFS(filepath.Join(tree, "configs"))); err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(lines, "go build -o bin/", fmt.Sprintf("go -C %q build -o %q/bin/", tree, dir))
}
