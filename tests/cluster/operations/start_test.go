//go:build cluster

package operations

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// diskWarning matches a line that depends on the machine that runs the test.
var diskWarning = regexp.MustCompile(`(?m)^.*level=WARN msg="disk is almost full.*\n`)

// wantStartFailure runs a server that must fail to start. It expects exit code 1, no output on stdout, and a
// single line on stderr that contains want.
func wantStartFailure(t *testing.T, want string, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, harness.Binary(t), args...)
	cmd.Env = harness.Environ()
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	_ = cmd.Run()
	text := strings.TrimSuffix(diskWarning.ReplaceAllString(stderr.String(), ""), "\n")
	if code := cmd.ProcessState.ExitCode(); code != 1 || stdout.Len() > 0 || strings.Contains(text, "\n") || !strings.Contains(text, want) {
		t.Errorf("%v: exit code %d, stdout %q, stderr %q, want 1 and one line with %q", args, code, &stdout, text, want)
	}
}

// TestStartupErrors checks that each startup error is reported in one line, and that a failed start does not
// disturb a running server.
func TestStartupErrors(t *testing.T) {
	t.Parallel()
	node := harness.Start(t, 1).Nodes[0]
	elsewhere := func() string { return filepath.Join(t.TempDir(), "data") }

	wantStartFailure(t, "in use by another ssmr-server", "--data-dir", node.Dir, "--listen", "127.0.0.1:0")
	wantStartFailure(t, "address already in use", "--data-dir", elsewhere(), "--listen", node.SQL)
	wantStartFailure(t, `setting "cluster.nodes"`, "--data-dir", elsewhere(), "--listen", "127.0.0.1:0", "--cluster-nodes", "n1="+node.SQL+",n2=127.0.0.1:1")

	foreign := t.TempDir()
	if err := os.WriteFile(filepath.Join(foreign, "thesis.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	wantStartFailure(t, "not empty", "--data-dir", foreign, "--listen", "127.0.0.1:0")
	file := filepath.Join(foreign, "thesis.txt")
	wantStartFailure(t, "thesis.txt", "--data-dir", file, "--listen", "127.0.0.1:0")

	if err := harness.Connect(t, node).Ping(harness.StepContext(t)); err != nil {
		t.Errorf("the server that was already running: %v", err)
	}
	if code := node.Terminate(); code != 0 {
		t.Errorf("exit code %d after SIGTERM", code)
	}
	wantStartFailure(t, `belongs to node "n1"`, "--data-dir", node.Dir, "--listen", "127.0.0.1:0", "--node", "other")
	wantStartFailure(t, `belongs to cluster "ssmr"`, "--data-dir", node.Dir, "--listen", "127.0.0.1:0", "--cluster-name", "other")
	identity := filepath.Join(node.Dir, "ssmr.json")
	text, err := os.ReadFile(identity)
	if err != nil {
		t.Fatal(err)
	}
	newer := regexp.MustCompile(`"format": \d+`).ReplaceAll(text, []byte(`"format": 1000`))
	if err := os.WriteFile(identity, newer, 0o600); err != nil {
		t.Fatal(err)
	}
	wantStartFailure(t, "newer ssmr-server", "--data-dir", node.Dir, "--listen", "127.0.0.1:0")
}

// TestClientsBeforeTheClusterIsFormed checks that a node which cannot serve yet returns an error immediately, even
// to a client that first requests TLS.
func TestClientsBeforeTheClusterIsFormed(t *testing.T) {
	testcluster.Run(t, testClientsBeforeTheClusterIsFormed)
}

func testClientsBeforeTheClusterIsFormed(t *testing.T) {
	cluster := testcluster.Prepare(t, 3)
	early := cluster.Nodes[0]
	early.Start()
	awaitPort(t, early)
	for _, encrypted := range []bool{false, true} {
		w := dial(t, early)
		if encrypted {
			w.send([]byte{0, 0, 0, 8, 4, 210, 22, 47}) // SSLRequest
			answer := make([]byte, 1)
			if _, err := io.ReadFull(w.conn, answer); err != nil || answer[0] != 'N' {
				t.Fatalf("the TLS request was answered with %q, %v", answer, err)
			}
		}
		w.send(startup("user", "me", "database", "app"))
		if state := w.answer(); state != "57P03" {
			t.Errorf("an early client got %q", state)
		}
	}
	cluster.Nodes[1].Start()
	cluster.Nodes[2].Start()
	early.WaitReady(startLimit)
}

// awaitPort waits until the node's SQL port accepts connections.
func awaitPort(t *testing.T, n *harness.Node) {
	t.Helper()
	poll.NoError(t, n.Name+" opens its port", func() error {
		conn, err := n.Dial(t.Context(), "tcp", n.SQL)
		if err != nil {
			return fmt.Errorf("%w\n%s", err, n.Log(40))
		}
		return conn.Close()
	})
}
