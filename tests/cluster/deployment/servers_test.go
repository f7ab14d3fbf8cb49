//go:build cluster

package deployment

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

const waitLimit = 2 * time.Minute

// createCertificates runs the deployment's script, and returns the directory to which it has copied the certificates.
func createCertificates(t *testing.T, d deployment) string {
	root := t.TempDir()
	dir := relocate(root, "/etc/ssmr/certs")
	check(t, os.MkdirAll(dir, 0o700))
	script := `ssmr_server() { "$0" "$@"; }` + "\n" + strings.ReplaceAll(relocate(root, d.makeCerts), "ssmr-server", "ssmr_server")
	cmd := exec.Command("sh", "-ec", script, harness.Binary(t))
	cmd.Dir, cmd.Env = root, harness.Environ()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	if _, err := os.Stat(filepath.Join(dir, "ca.key")); err == nil {
		t.Error("the nodes receive the key of the certificate authority")
	}
	return dir
}

// prepare configures a server for each node, with the deployment's arguments, environment and files. Only the
// addresses and the root of the paths differ.
func prepare(t *testing.T, d deployment) (*harness.Cluster, []*configs.Config) {
	certs := createCertificates(t, d)
	var roots []string
	for range d.nodes {
		roots = append(roots, t.TempDir()) // before Prepare, so that they are removed after the servers have stopped
	}
	cluster, addresses := harness.Prepare(t, len(d.nodes)), harness.FreePorts(t, len(d.nodes))
	var cfgs []*configs.Config
	var peers []string
	for i, n := range d.nodes {
		check(t, os.CopyFS(relocate(roots[i], "/etc/ssmr/certs"), os.DirFS(certs)))
		args, env, cfg := n.install(t, roots[i])
		server := cluster.Nodes[i]
		server.Setenv(env...)
		server.Configure(args...)
		// The harness has passed its own name and directory, which would override those of the deployment.
		server.Configure("--node", string(cfg.Node), "--data-dir", cfg.DataDir, "--listen", server.SQL, "--http-listen", server.HTTP)
		cfgs, peers = append(cfgs, cfg), append(peers, string(cfg.Node)+"="+addresses[i])
	}
	if len(d.nodes) > 1 {
		for i, server := range cluster.Nodes {
			server.Configure("--cluster-listen", addresses[i], "--cluster-nodes", strings.Join(peers, ","))
		}
	}
	return cluster, cfgs
}

// probeStatus sends a probe to the server and fails unless the response has the wanted status.
func probeStatus(probe *url.URL, server *harness.Node, cfg *configs.Config, want int) error {
	if probe == nil {
		return nil
	}
	ca, _, _, _ := cfg.TLSFiles()
	text, err := os.ReadFile(ca)
	if err != nil {
		return err
	}
	// Kubernetes names no host, and does not verify the certificate.
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: probe.Hostname(), InsecureSkipVerify: probe.Hostname() == ""}
	config.RootCAs.AppendCertsFromPEM(text)
	client := http.Client{Timeout: waitLimit, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	response, err := client.Get(probe.Scheme + "://" + server.HTTP + probe.Path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != want {
		return fmt.Errorf("%s of %s: got status %d, want %d", probe.Path, cfg.Node, response.StatusCode, want)
	}
	return nil
}

// TestServersStart follows the deployment guide: it starts the nodes, and logs in with the first password.
func TestServersStart(t *testing.T) {
	forEachPlatform(t, func(t *testing.T, d deployment) {
		cluster, cfgs := prepare(t, d)
		first := cluster.Nodes[0]
		first.Start()
		poll.NoError(t, "the first node reports that it is not ready", func() error { return probeStatus(d.nodes[0].ready, first, cfgs[0], http.StatusServiceUnavailable) })
		check(t, probeStatus(d.nodes[0].live, first, cfgs[0], http.StatusOK))
		for _, server := range cluster.Nodes[1:] {
			server.Start()
		}
		for i, server := range cluster.Nodes {
			poll.NoError(t, "the node is ready", func() error { return probeStatus(d.nodes[i].ready, server, cfgs[i], http.StatusOK) })
		}

		dsn := func(server *harness.Node, rest string) string {
			security := "sslmode=disable"
			if ca, _, _, ok := cfgs[0].TLSFiles(); ok {
				security = "sslmode=verify-full sslrootcert=" + ca
			}
			return fmt.Sprintf("host=localhost port=%s %s %s", portOf(server.SQL), security, rest)
		}
		run := func(dsn, sql string) error {
			ctx := harness.StepContext(t)
			conn, err := pgx.Connect(ctx, dsn)
			if err != nil {
				return err
			}
			defer conn.Close(ctx)
			_, err = conn.Exec(ctx, sql)
			return err
		}
		password, err := os.ReadFile(cfgs[0].PasswordFile)
		check(t, err)
		superuser := "user=postgres password=" + strings.TrimSpace(string(password))
		for _, server := range cluster.Nodes {
			poll.NoError(t, "a client can log in", func() error { return run(dsn(server, superuser), "SELECT 1") })
			if err := run(dsn(server, "user=postgres"), "SELECT 1"); harness.SQLState(err) != "28P01" {
				t.Errorf("local login without a password: %v", err)
			}
		}
		check(t, run(dsn(first, superuser), "CREATE USER app PASSWORD 'secret'"))
		last := cluster.Nodes[len(cluster.Nodes)-1]
		check(t, run(dsn(last, "dbname=postgres user=app password=secret"), "SELECT 1"))
		if err := run(dsn(last, "dbname=postgres user=app password=wrong"), "SELECT 1"); harness.SQLState(err) != "28P01" {
			t.Errorf("login with a wrong password: %v", err)
		}
		if code := last.Terminate(); code != 0 {
			t.Errorf("exit code %d after SIGTERM", code)
		}
	})
}

// TestServersAcceptPublicAddresses checks that the settings satisfy the rules for non-loopback ports, without opening
// such a port. The server applies those rules before it binds, so a failure to bind means that it has accepted them.
func TestServersAcceptPublicAddresses(t *testing.T) {
	forEachPlatform(t, func(t *testing.T, d deployment) {
		cluster, _ := prepare(t, d)
		server := cluster.Nodes[0]
		server.Configure("--listen", remoteHost+":5433", "--http-listen", remoteHost+":8433")
		if server.ClusterAddress() != "" { // the flag would give a single node a port that its deployment does not open
			server.Configure("--cluster-listen", remoteHost+":5441")
		}
		failsWith := func(want string) {
			t.Helper()
			server.Start()
			if server.WaitExit(waitLimit); !strings.Contains(server.Log(1), want) {
				t.Errorf("got %q, want an error with %q", server.Log(1), want)
			}
		}
		failsWith("bind: ")
		server.Configure("--access", "host all all all trust")
		failsWith("use --insecure")
	})
}
