package datadir

import (
	"context"
	"log/slog"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/plugins/host/hosttest"
	"github.com/ssmr/ssmr/server"
)

// tryStart starts a node in the test's process. The node stops when the test ends.
func tryStart(t *testing.T, dir string, args ...string) (*server.Node, error) {
	plugins := t.TempDir()
	hosttest.InstallPlugin(t, plugins, "last")
	cfg, err := configs.Load(append([]string{
		"--node", "n1", "--data-dir", dir, "--listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0", "--partitions", "4",
		"--plugins-dir", plugins, "--plugins-call-timeout", "1m", "--plugins-start-timeout", "1m",
	}, args...), nil)
	if err != nil {
		t.Fatal(err)
	}
	logger := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	node, err := server.Start(t.Context(), server.Config{Config: *cfg, Logger: logger})
	if err == nil {
		t.Cleanup(func() { _ = node.Shutdown(context.Background()) })
	}
	return node, err
}

// start starts a node and waits until its plugin, if any, is ready. Until then, the fallback policy would place
// the rows.
func start(t *testing.T, dir string, args ...string) *server.Node {
	node, err := tryStart(t, dir, args...)
	if err != nil {
		t.Fatal(err)
	}
	awaitPlugin(t, node)
	return node
}

func awaitPlugin(t *testing.T, node *server.Node) {
	conn := connect(t, node)
	defer conn.Close(t.Context())
	poll.Until(t, "the plugin is ready", func() bool {
		return run(t, conn, "SELECT count(*) FROM ssmr.policies WHERE kind = 'plugin' AND state <> 'ready'") == "0\n"
	})
}

func connect(t *testing.T, node *server.Node, changes ...func(*pgx.ConnConfig)) *pgx.Conn {
	t.Helper()
	cfg, err := pgx.ParseConfig("postgres://postgres@" + node.Addr().String() + "/postgres?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	for _, change := range changes {
		change(cfg)
	}
	conn, err := pgx.ConnectConfig(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func mustExec(t *testing.T, conn *pgx.Conn, sql string) {
	t.Helper()
	if _, err := conn.PgConn().Exec(t.Context(), sql).ReadAll(); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}
