//go:build cluster

package deployment

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// demo is a running "ssmr-server demo".
type demo struct {
	t          *testing.T
	cmd        *exec.Cmd
	input      io.Writer
	tempDir    string // the parent of the demo's directory
	outputFile string
}

func startDemo(t *testing.T, args ...string) *demo {
	d := &demo{t: t, tempDir: t.TempDir(), outputFile: filepath.Join(t.TempDir(), "output")}
	// The demo searches upward from its first port, so reserve enough consecutive ones. The tests of the demo do not
	// run in parallel, which keeps the ports from being interleaved with those of other tests.
	const span = 20
	ports := harness.FreePorts(t, 2*span)
	first := ports[0]
	if portNumber(t, ports[span-1])-portNumber(t, first) != span-1 {
		first = ports[span] // the first half crosses the end of a reserved range
	}
	taken, err := net.Listen("tcp", first) // the demo must skip this port
	check(t, err)
	t.Cleanup(func() { _ = taken.Close() })
	port := portOf(first)

	out, err := os.Create(d.outputFile)
	check(t, err)
	defer out.Close()
	d.cmd = exec.Command(harness.Binary(t), append([]string{"demo", "--port", port, "--http-port", port}, args...)...)
	d.cmd.Env = append(harness.Environ(), "TMPDIR="+d.tempDir, "SSMR_PARTITIONS=1")
	d.cmd.Stdout, d.cmd.Stderr = out, out
	d.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	d.input, err = d.cmd.StdinPipe()
	check(t, err)
	check(t, d.cmd.Start())
	t.Cleanup(func() {
		_ = d.cmd.Process.Signal(syscall.SIGTERM)
		_ = d.cmd.Wait()
	})
	return d
}

func portNumber(t *testing.T, address string) int {
	port, err := strconv.Atoi(portOf(address))
	check(t, err)
	return port
}

func (d *demo) output() string {
	text, err := os.ReadFile(d.outputFile)
	check(d.t, err)
	return string(text)
}

// await waits until the demo has printed want, and returns all its output.
func (d *demo) await(want string) string {
	d.t.Helper()
	poll.NoError(d.t, "the demo prints the text", func() error {
		if out := d.output(); !strings.Contains(out, want) {
			return fmt.Errorf("the demo has not printed %q:\n%s", want, out)
		}
		return nil
	})
	return d.output()
}

// nodeProcesses returns the command lines of the processes that refer to the demo's directory.
func (d *demo) nodeProcesses() (found []string) {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		if text, _ := os.ReadFile(file); strings.Contains(string(text), d.tempDir) {
			found = append(found, string(text))
		}
	}
	return found
}

// awaitNodes waits until the processes of all three nodes exist.
func (d *demo) awaitNodes() {
	poll.NoError(d.t, "three nodes run", func() error {
		if found := d.nodeProcesses(); len(found) != 3 {
			return fmt.Errorf("got the processes %q\n%s", found, d.output())
		}
		return nil
	})
}

// leftovers fails if a process or a file of the demo exists.
func (d *demo) leftovers() error {
	files, err := os.ReadDir(d.tempDir)
	if processes := d.nodeProcesses(); len(files)+len(processes) > 0 {
		return fmt.Errorf("the demo left the files %v and the processes %q", files, processes)
	}
	return err
}

// interrupt presses Ctrl-C, and checks that nothing is left by the time the demo has exited.
func (d *demo) interrupt() {
	d.t.Helper()
	check(d.t, d.cmd.Process.Signal(syscall.SIGINT))
	if err := errors.Join(d.cmd.Wait(), d.leftovers()); err != nil {
		d.t.Fatalf("%v\n%s", err, d.output())
	}
}

// TestDemo follows the instructions that the demo prints.
func TestDemo(t *testing.T) {
	d := startDemo(t, "--restart-after", "1h")
	out := d.await("Press Ctrl-C")
	conn, err := pgx.Connect(harness.StepContext(t), find(t, out, `psql "(.*)"`))
	check(t, err)
	defer conn.Close(t.Context())
	becomes := func(want, query string) {
		t.Helper()
		poll.NoError(t, query, func() error {
			var got string
			if err := conn.QueryRow(t.Context(), "SELECT ("+query+")::text").Scan(&got); err != nil || got != want {
				return fmt.Errorf("%s: got %q, %v; want %q", query, got, err, want)
			}
			return nil
		})
	}
	ordersArrive := func() {
		t.Helper()
		var last int
		poll.NoError(t, "an order exists", func() error {
			return conn.QueryRow(t.Context(), "SELECT max(id) FROM orders WHERE tenant = 'acme'").Scan(&last)
		})
		becomes("true", fmt.Sprintf("SELECT max(id) > %d + 5 FROM orders WHERE tenant = 'acme'", last))
	}

	response, err := http.Get(find(t, out, `console +(\S+)`))
	check(t, err)
	check(t, response.Body.Close())
	if response.StatusCode != http.StatusOK {
		t.Errorf("the console returned %s", response.Status)
	}
	becomes("4", "SELECT count(DISTINCT _partition) FROM shop")
	becomes("acme 1,bluebird 1,copperleaf 1",
		"SELECT string_agg(key || ' ' || partition, ',' ORDER BY key) FROM ("+find(t, out, `(SELECT .*) LIMIT \d+;`)+" LIMIT 3) busiest")

	harness.MustExec(t, conn, find(t, out, `(MOVE .*;)`))
	ordersArrive()
	becomes("4", "SELECT DISTINCT _partition FROM orders WHERE tenant = 'acme'")

	noisiest := "SELECT concat_ws(' ', key, rate_limit, total_delay_time > 0) FROM (" + find(t, out, `(SELECT .*rows_read.*) LIMIT \d+;`) + " LIMIT 1) noisiest"
	becomes("yarrow f", noisiest)
	harness.MustExec(t, conn, find(t, out, `(LIMIT GROUP .*;)`))
	becomes("yarrow 1000 t", noisiest)
	ordersArrive()

	killNode(t, out)
	d.await("n3 is down")
	becomes("2", "SELECT count(*) FROM ssmr.nodes WHERE alive")
	ordersArrive()
	becomes("0", "SELECT count(*) FROM shop s WHERE last_order <> (SELECT max(id) FROM orders o WHERE o.tenant = s.tenant)")

	d.interrupt()
	if strings.Contains(d.output(), "failed") {
		t.Errorf("the demo reported a failure:\n%s", d.output())
	}
}

// killNode runs the kill command in the demo's instructions.
func killNode(t *testing.T, instructions string) {
	pid, err := strconv.Atoi(find(t, instructions, `kill -9 (\d+)`))
	check(t, err)
	check(t, syscall.Kill(pid, syscall.SIGKILL))
}

func TestDemoInterruptedDuringStartup(t *testing.T) {
	for _, step := range []string{"Starting", "Loading"} {
		d := startDemo(t)
		d.await(step)
		d.interrupt()
	}
}

func TestKilledDemoLeavesNothing(t *testing.T) {
	for name, prepare := range map[string]func(*demo){
		"during startup": func(*demo) {},
		"after restarting a node": func(d *demo) {
			killNode(d.t, d.await("Press Ctrl-C"))
			d.await("n3 is back")
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := startDemo(t, "--restart-after", "1s")
			prepare(d)
			d.awaitNodes()
			check(t, d.cmd.Process.Kill())
			poll.NoError(t, "the demo leaves nothing behind", d.leftovers)
		})
	}
}
