package harness

import (
	"net"
	"path/filepath"
	"strings"
	"time"
)

// LogicalPostgres is a PostgreSQL server with wal_level = logical that a test can crash. Its superuser is postgres. Like
// ssmr, it sorts text by bytes and has the letters of Unicode.
type LogicalPostgres struct {
	Address string
	tools   *postgres
	data    string
}

// StartLogicalPostgres starts a server, and stops it when the test ends.
func StartLogicalPostgres(r Reporter) *LogicalPostgres {
	return StartLogicalPostgresFrom(r, postgresBin(), "")
}

// StartLogicalPostgresFrom is like StartLogicalPostgres, for the programs in the directory bin. settings has lines for postgresql.conf.
func StartLogicalPostgresFrom(r Reporter, bin, settings string) *LogicalPostgres {
	p := &LogicalPostgres{Address: startPostgres(r, bin, 1, "wal_level = logical\n"+settings, "--lc-ctype=C.UTF-8")}
	p.tools = &postgres{r: r, bin: bin, credential: unprivileged(r, r.TempDir())}
	host, port, _ := net.SplitHostPort(p.Address)
	p.data = strings.TrimSpace(p.tools.run("psql", "-h", host, "-p", port, "-U", "postgres", "-XAtc", "SHOW data_directory"))
	return p
}

// Crash stops the server without a checkpoint, and waits until it has recovered.
func (p *LogicalPostgres) Crash() {
	p.tools.run("pg_ctl", "-D", p.data, "-l", p.LogFile(), "-m", "immediate", "-w", "restart")
}

// LogFile returns the path of the server's log.
func (p *LogicalPostgres) LogFile() string { return p.data + ".log" }

// Migration runs "ssmr-server migrate" with the connection strings of two databases.
type Migration struct {
	T              Reporter
	Source, Target string
}

// Start starts a subcommand, and kills it when the test ends. Only the methods of the result that concern its process and
// its log may be used.
func (m Migration) Start(args ...string) *Node {
	m.T.Helper()
	n := &Node{
		t: m.T, Name: "migrate " + args[0], args: append([]string{"migrate"}, args...),
		log: &logFile{path: filepath.Join(m.T.TempDir(), "output")},
		env: []string{"SSMR_MIGRATE_SOURCE=" + m.Source, "SSMR_MIGRATE_TARGET=" + m.Target},
	}
	n.Machine = osMachine{n}
	n.Start()
	m.T.Cleanup(n.Kill)
	return n
}

// Run runs a subcommand that must exit with the given code, and returns its output.
func (m Migration) Run(code int, args ...string) string {
	m.T.Helper()
	n := m.Start(args...)
	if got := n.WaitExit(10 * time.Minute); got != code {
		m.T.Fatalf("%s exited with %d, want %d:\n%s", n.Name, got, code, n.Log(1000))
	}
	return n.Log(1000)
}
