package harness

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// PostgresClientDirs returns the directories that hold other versions of psql, pg_dump and related tools. They come
// from the environment variable POSTGRES_CLIENTS, which has the same format as PATH.
func PostgresClientDirs() []string { return filepath.SplitList(os.Getenv("POSTGRES_CLIENTS")) }

// IsolationTester returns the path at which PostgreSQL installs its program isolationtester.
func IsolationTester() string {
	return filepath.Join(postgresBin(), "../lib/pgxs/src/test/isolation/isolationtester")
}

// StartPostgres starts a PostgreSQL primary with servers-1 standbys and returns the primary's address. If there are
// standbys, commits wait for one of them. The servers are stopped when the test ends. Both the user and the
// database are named postgres.
// Each setting is a line for postgresql.conf.
func StartPostgres(r Reporter, servers int, settings ...string) string {
	return startPostgres(r, postgresBin(), servers, tunedSettings+strings.Join(settings, "\n")+"\n")
}

const tunedSettings = "max_connections = 500\nshared_buffers = '512MB'\nmax_wal_size = '4GB'\n"

// StartPgvector is like StartPostgres, for one server that has the extension pgvector. The environment variable PGVECTOR_BIN
// names the directory of its programs. The result is "" if there is no such server.
func StartPgvector(r Reporter) string {
	bin := os.Getenv("PGVECTOR_BIN")
	if _, err := os.Stat(bin); err != nil {
		return ""
	}
	return startPostgres(r, bin, 1, tunedSettings)
}

// StartDefaultPostgres is like StartPostgres, for one server with the settings that initdb chooses.
func StartDefaultPostgres(r Reporter) string { return startPostgres(r, postgresBin(), 1, "") }

func startPostgres(r Reporter, bin string, servers int, settings string, initOptions ...string) string {
	if bin == "" {
		r.Fatal("no PostgreSQL server is installed (Debian: apt-get install postgresql postgresql-contrib)")
	}
	ports := FreePorts(r, servers)
	dir := r.TempDir()
	p := &postgres{r: r, bin: bin, credential: unprivileged(r, dir)}
	_, primary, _ := net.SplitHostPort(ports[0])
	data := filepath.Join(dir, "primary")
	p.run("initdb", append([]string{"-D", data, "-U", "postgres", "--auth=trust", "--no-sync", "-E", "UTF8", "--locale=C"}, initOptions...)...)
	var names []string
	for i := 1; i < servers; i++ {
		names = append(names, fmt.Sprintf("s%d", i))
	}
	conf := fmt.Sprintf("port = %s\nlisten_addresses = '127.0.0.1'\nunix_socket_directories = '%s'\n%s", primary, dir, settings)
	appendFile(r, filepath.Join(data, "postgresql.conf"), conf)
	p.start(data)
	for i, name := range names {
		_, port, _ := net.SplitHostPort(ports[i+1])
		standby := filepath.Join(dir, name)
		p.run("pg_basebackup", "-D", standby, "-h", "127.0.0.1", "-p", primary, "-U", "postgres", "-R", "--no-sync", "-c", "fast")
		appendFile(r, filepath.Join(standby, "postgresql.conf"), "port = "+port+"\n")
		appendFile(r, filepath.Join(standby, "postgresql.auto.conf"),
			fmt.Sprintf("primary_conninfo = 'host=127.0.0.1 port=%s user=postgres application_name=%s'\n", primary, name))
		p.start(standby)
	}
	if len(names) > 0 {
		sync := fmt.Sprintf("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (%s)'", strings.Join(names, ", "))
		p.run("psql", "-h", "127.0.0.1", "-p", primary, "-U", "postgres", "-qc", sync, "-c", "SELECT pg_reload_conf()")
		p.waitForStandbys(primary, len(names))
	}
	return ports[0]
}

// postgres runs PostgreSQL's programs as a non-root user.
type postgres struct {
	r          Reporter
	bin        string
	credential *syscall.Credential
}

func (p *postgres) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(p.bin, name), args...)
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.credential}
	return cmd
}

func (p *postgres) run(name string, args ...string) string {
	out, err := p.command(name, args...).CombinedOutput()
	if err != nil {
		p.r.Fatalf("%s: %v\n%s", name, err, out)
	}
	return string(out)
}

// start starts a server on a data directory and stops it when the test ends.
func (p *postgres) start(data string) {
	p.run("pg_ctl", "-D", data, "-l", data+".log", "-w", "start")
	p.r.Cleanup(func() { _, _ = p.command("pg_ctl", "-D", data, "-m", "immediate", "stop").CombinedOutput() })
}

func (p *postgres) waitForStandbys(port string, n int) {
	poll.Equal(p.r, "PostgreSQL's standbys are streaming", strconv.Itoa(n), func() (string, error) {
		return strings.TrimSpace(p.run("psql", "-h", "127.0.0.1", "-p", port, "-U", "postgres", "-Atc",
			"SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum' AND state = 'streaming'")), nil
	})
}

// postgresBin returns the bin directory of the newest installed PostgreSQL server, or "" if there is none.
func postgresBin() string {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		path, err := exec.LookPath("initdb")
		if err != nil {
			return ""
		}
		found = []string{path}
	}
	slices.Sort(found)
	return filepath.Dir(found[len(found)-1])
}

// unprivileged returns the credential to run PostgreSQL with, because PostgreSQL does not run as root. If this
// process is root, it makes the user postgres the owner of dir and returns that user. Otherwise it returns nil.
func unprivileged(r Reporter, dir string) *syscall.Credential {
	if os.Getuid() != 0 {
		return nil
	}
	u, err := user.Lookup("postgres")
	if err != nil {
		r.Fatalf("PostgreSQL does not run as root, and there is no user postgres: %v", err)
	}
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	for d := dir; d != os.TempDir() && d != "/"; d = filepath.Dir(d) {
		if err := os.Chmod(d, 0o755); err != nil {
			r.Fatal(err)
		}
	}
	if err := os.Chown(dir, uid, gid); err != nil {
		r.Fatal(err)
	}
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
}

func appendFile(r Reporter, name, text string) {
	f, err := os.OpenFile(name, os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		r.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString(text); err != nil {
		r.Fatal(err)
	}
}
