package harness

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// StartPgbouncer starts pgbouncer in front of a server from StartPostgres and returns pgbouncer's address. It uses
// transaction pooling, and the pool argument is the number of server connections. It returns "" if pgbouncer is not
// installed (Debian: apt-get install pgbouncer).
func StartPgbouncer(r Reporter, server string, pool int) string {
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		if program = "/usr/sbin/pgbouncer"; !exists(program) {
			return ""
		}
	}
	address := FreePorts(r, 1)[0]
	_, port, _ := net.SplitHostPort(address)
	host, serverPort, _ := net.SplitHostPort(server)
	dir := r.TempDir()
	conf := filepath.Join(dir, "pgbouncer.ini")
	text := fmt.Sprintf(`[databases]
* = host=%s port=%s user=postgres
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %s
unix_socket_dir =
auth_type = any
pool_mode = transaction
default_pool_size = %d
max_client_conn = 1000
logfile = %s
`, host, serverPort, port, pool, filepath.Join(dir, "pgbouncer.log"))
	if err := os.WriteFile(conf, []byte(text), 0o644); err != nil {
		r.Fatal(err)
	}
	cmd := exec.Command(program, "-q", conf)
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: unprivileged(r, dir), Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		r.Fatalf("pgbouncer: %v", err)
	}
	r.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	poll.NoError(r, "pgbouncer listens", func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return address
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
