//go:build cluster

package operations

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// wellBehavedClient is a well-behaved client that repeatedly increments a row. It runs in a separate process, so that its
// latency reflects the server and not the hostile clients in the test process.
type wellBehavedClient struct {
	t     *testing.T
	cmd   *exec.Cmd
	stdin io.Closer
	out   *bufio.Scanner
}

// honestEnviron is the environment variable that passes the server's connection string to the child process.
const honestEnviron = "SSMR_TEST_HONEST"

// startWellBehavedClient starts the well-behaved client and waits until it is connected.
func startWellBehavedClient(t *testing.T, node *harness.Node) *wellBehavedClient {
	t.Helper()
	h := &wellBehavedClient{t: t, cmd: exec.Command(os.Args[0], "-test.run", "^TestWellBehavedClientProcess$")}
	h.cmd.Env = append(os.Environ(), honestEnviron+"="+node.DSN())
	stdin, err := h.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := h.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := h.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.cmd.Process.Kill() })
	h.stdin, h.out = stdin, bufio.NewScanner(stdout)
	if !h.out.Scan() || h.out.Text() != "ready" {
		t.Fatalf("the well-behaved client: %s", h.out.Text())
	}
	return h
}

// stop stops the client and returns the latency of each update.
func (h *wellBehavedClient) stop() (took []time.Duration) {
	h.t.Helper()
	_ = h.stdin.Close()
	for h.out.Scan() && h.out.Text() != "PASS" {
		d, err := time.ParseDuration(h.out.Text())
		if err != nil {
			h.t.Errorf("the well-behaved client: %s", h.out.Text())
			continue
		}
		took = append(took, d)
	}
	_ = h.cmd.Wait()
	return took
}

// TestWellBehavedClientProcess is the entry point of the child process that startWellBehavedClient starts.
func TestWellBehavedClientProcess(t *testing.T) {
	dsn := os.Getenv(honestEnviron)
	if dsn == "" {
		t.Skip("runs only as a child process of other tests")
	}
	if err := runWellBehavedClient(dsn); err != nil {
		t.Fatal(err)
	}
}

// runWellBehavedClient updates a row repeatedly until stdin is closed.
func runWellBehavedClient(dsn string) error {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for _, sql := range []string{"DROP TABLE IF EXISTS account", "CREATE TABLE account (id int PRIMARY KEY, n int)", "INSERT INTO account VALUES (1, 0)"} {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return err
		}
	}
	fmt.Println("ready")
	done := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		close(done)
	}()
	var took []time.Duration
	for over := false; !over; {
		started := time.Now()
		if _, err := conn.Exec(ctx, "UPDATE account SET n = n + 1 WHERE id = $1", 1); err != nil {
			return err
		}
		took = append(took, time.Since(started))
		select {
		case <-done:
			over = true
		case <-time.After(time.Millisecond):
		}
	}
	n := 0
	if err := conn.QueryRow(ctx, "SELECT n FROM account").Scan(&n); err != nil || n != len(took) {
		return fmt.Errorf("%d updates are counted, %v; %d were made", n, err, len(took))
	}
	var out strings.Builder
	for _, d := range took {
		fmt.Fprintln(&out, d)
	}
	_, err = os.Stdout.WriteString(out.String())
	return err
}
