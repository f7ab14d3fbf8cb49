//go:build integration

package docexamples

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

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestTour starts a node with the README's first command, in a directory without data, and pastes the tour into the
// README's psql command.
func TestTour(t *testing.T) {
	commands := strings.Split(blocks(t, "shell")[0], "\n")
	start, _, _ := strings.Cut(commands[0], "#")
	start = strings.Replace(start, "go run ./server/ssmr-server", fmt.Sprintf("%q", harness.Binary(t)), 1)
	out := shell(t, fmt.Sprintf(`%s &
until %[2]s -Xqc SELECT; do kill -0 $!; sleep 0.2; done
%[2]s -XAt -v ON_ERROR_STOP=1 <<'TOUR'
%[3]sTOUR
kill $!`, start, commands[1], strings.Join(blocks(t, "sql")[:2], "")))
	for _, want := range []string{"1|ada|3\n", "acme|1|3\nacme|2|3\n"} {
		if !strings.Contains(out, want) {
			t.Errorf("the output of the tour lacks the moved rows %q", want)
		}
	}
}

// TestThreeNodes runs the README's shell commands, which start a three-node cluster and kill one node. It runs them
// a second time with TLS certificates.
func TestThreeNodes(t *testing.T) {
	lines := blocks(t, "sh")
	if len(lines) != 2 {
		t.Fatalf("the README has %d blocks of shell lines", len(lines))
	}
	build, rest, _ := strings.Cut(lines[0], "\n")
	withTLS := build + "\n" + lines[1] + "\nexport PGSSLMODE=verify-full PGSSLROOTCERT=certs/ca.crt\n" + rest
	for _, script := range []string{lines[0], withTLS} {
		if !strings.Contains(shell(t, script), "written through n2") {
			t.Error("a write through n2 is not visible through n3")
		}
	}
}

// shell runs commands in a stand-in for a clone of the repository, and returns their output.
func shell(t *testing.T, lines string) string {
	t.Helper()
	dir := t.TempDir()
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Minute)
	defer cancel()
	// Enable job control (%1), as in an interactive shell.
	cmd := exec.CommandContext(ctx, "bash", "-c", "set -m\nset -e\ntrap 'kill $(jobs -p) 2> /dev/null || true' EXIT\n"+inClone(t, dir, lines)+"\nwait")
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
	return string(out)
}

// inClone sets up dir as a stand-in for a clone of the repository, so that the commands leave no files in the real
// tree. It returns the shell commands adapted to dir. They still build the server from the real tree, because a
// copy would miss Go's build cache and take minutes to compile.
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
