//go:build integration

package applications

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

// systemPython is the interpreter for which Debian installs Django.
const systemPython = "/usr/bin/python3"

func installDjango(t *testing.T, b balancer) tenantApplication {
	return installScript(t, b, []string{systemPython, "tracker_server.py"},
		"dashboard", "project", "create_issue", "issue", "comment", "edit_issue", "issue", "my_issues", "close_issue", "project")
}

func installActiveRecord(t *testing.T, b balancer) tenantApplication {
	return installScript(t, b, []string{"ruby", "helpdesk.rb"},
		"inbox", "open_ticket", "ticket", "assign", "reply", "ticket", "customer", "resolve", "report")
}

// scriptApplication runs a script of testdata/tenants, with one process for each node. A process reads lines with the name
// of a request and the state of the tenant's browser in JSON, and answers each with the new state.
type scriptApplication struct {
	balancer
	t        *testing.T
	dir      string
	command  []string
	requests []string // of one visit
	version  int
	servers  []*scriptServer
	browsers []string // by tenant
}

type scriptServer struct {
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stdout *bufio.Scanner
	stderr strings.Builder
}

func installScript(t *testing.T, b balancer, command []string, requests ...string) *scriptApplication {
	a := &scriptApplication{balancer: b, t: t, dir: t.TempDir(), command: command, requests: requests}
	if err := os.CopyFS(a.dir, os.DirFS("testdata/tenants")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.stop)
	a.migrate()
	return a
}

func (a *scriptApplication) start(url string) *scriptServer {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		a.t.Fatal(err)
	}
	s := &scriptServer{cmd: exec.CommandContext(a.t.Context(), a.command[0], a.command[1:]...)}
	s.cmd.Dir, s.cmd.Stderr = a.dir, &s.stderr
	s.cmd.Env = append(os.Environ(), "PGHOST="+config.Host, fmt.Sprint("PGPORT=", config.Port), "PGUSER="+config.User,
		"PGDATABASE="+config.Database, fmt.Sprint("APP_VERSION=", a.version))
	if s.stdin, err = s.cmd.StdinPipe(); err != nil {
		a.t.Fatal(err)
	}
	stdout, err := s.cmd.StdoutPipe()
	if err != nil {
		a.t.Fatal(err)
	}
	s.stdout = bufio.NewScanner(stdout)
	if err := s.cmd.Start(); err != nil {
		a.t.Fatal(err)
	}
	return s
}

func (a *scriptApplication) stop() {
	for _, s := range a.servers {
		_ = s.stdin.Close()
		_ = s.cmd.Wait()
	}
	a.servers = nil
}

func (a *scriptApplication) send(request, browser string) string {
	s := a.servers[a.pick()]
	if _, err := fmt.Fprintln(s.stdin, request, browser); err != nil || !s.stdout.Scan() {
		a.stop()
		a.t.Fatalf("%s %s failed:\n%s", request, browser, s.stderr.String())
	}
	return s.stdout.Text()
}

func (a *scriptApplication) signUp(tenant int) {
	a.browsers = append(a.browsers, a.send("sign_up", fmt.Sprintf(`{"tenant": %d}`, tenant)))
}

func (a *scriptApplication) visit(tenant int) {
	for _, request := range a.requests {
		a.browsers[tenant] = a.send(request, a.browsers[tenant])
	}
}

func (a *scriptApplication) migrate() {
	a.stop()
	a.version++
	for _, url := range a.urls {
		a.servers = append(a.servers, a.start(url))
	}
	a.send("migrate", "{}")
}
