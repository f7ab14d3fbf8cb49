package harness

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/security/certs"
)

// Certificates creates a certificate authority in a new directory, issues certificates for the given nodes and
// users, and returns the directory. The node certificates are valid for localhost. All certificates expire after
// one hour.
func Certificates(t Reporter, nodes, users []string) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "certs")
	until := time.Now().Add(time.Hour)
	ca, err := certs.CreateAuthority(dir, until)
	for _, node := range nodes {
		if err == nil {
			err = ca.IssueNode(node, []string{"127.0.0.1", "localhost"}, until)
		}
	}
	for _, user := range users {
		if err == nil {
			err = ca.IssueClient(user, until)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// SecurePostgres enables TLS on a server from StartPostgres and sets its pg_hba.conf rules. The server uses
// name.crt and name.key from dir, a directory that Certificates created. SecurePostgres may be called more than
// once.
func SecurePostgres(r Reporter, address, dir, name string, rules ...string) {
	r.Helper()
	ctx := StepContext(r)
	conn, err := pgx.Connect(ctx, "postgres://postgres@"+address+"/postgres?sslmode=disable")
	if err != nil {
		r.Fatal(err)
	}
	defer conn.Close(ctx)
	var data string
	if err := conn.QueryRow(ctx, "SHOW data_directory").Scan(&data); err != nil {
		r.Fatal(err)
	}
	files := map[string]string{"pg_hba.conf": "host all postgres 127.0.0.1/32 trust\n" + strings.Join(rules, "\n") + "\n"}
	for to, from := range map[string]string{"ca.crt": certs.CACertificate, "server.crt": name + ".crt", "server.key": name + ".key"} {
		text, err := os.ReadFile(filepath.Join(dir, from))
		if err != nil {
			r.Fatal(err)
		}
		files[to] = string(text)
	}
	for file, text := range files {
		if err := writeAsDirOwner(data, file, text); err != nil {
			r.Fatal(err)
		}
	}
	for _, sql := range []string{
		"ALTER SYSTEM SET ssl_ca_file = 'ca.crt'", "ALTER SYSTEM SET ssl = on", "SELECT pg_reload_conf()", "SELECT pg_sleep(0.2)",
	} {
		if _, err := conn.Exec(ctx, sql); err != nil {
			r.Fatalf("%s: %v", sql, err)
		}
	}
}

// writeAsDirOwner writes a file and gives it the same owner as its directory.
func writeAsDirOwner(dir, name, text string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, name)
	err = os.WriteFile(path, []byte(text), 0o600)
	if owner, ok := info.Sys().(*syscall.Stat_t); ok {
		err = errors.Join(err, os.Chown(path, int(owner.Uid), int(owner.Gid)))
	}
	return err
}
