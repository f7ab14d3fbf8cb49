package harness

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// stepTimeout limits one step of a test. It is far longer than any step should take.
const stepTimeout = time.Minute

// StepContext returns a context with a generous timeout for one step of a test.
func StepContext(t Reporter) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	t.Cleanup(cancel)
	return ctx
}

// ParseDSN is like pgx.ParseConfig, but the result connects through the node's network.
func (n *Node) ParseDSN(dsn string) (*pgx.ConnConfig, error) {
	cfg, err := pgx.ParseConfig(dsn)
	if err == nil {
		cfg.DialFunc = n.Dial
	}
	return cfg, err
}

// ConnectDSN is like pgx.Connect, but connects through the node's network.
func (n *Node) ConnectDSN(ctx context.Context, dsn string) (*pgx.Conn, error) {
	cfg, err := n.ParseDSN(dsn)
	if err != nil {
		return nil, err
	}
	return pgx.ConnectConfig(ctx, cfg)
}

// Connect opens a connection to the node.
func (n *Node) Connect(ctx context.Context) (*pgx.Conn, error) { return n.ConnectDSN(ctx, n.DSN()) }

// Get sends a request for a path, such as "/readyz", to the node's HTTP port, and returns the response.
func (n *Node) Get(ctx context.Context, path string) (status int, body string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+path, nil)
	if err != nil {
		return 0, "", err
	}
	response, err := (&http.Transport{DialContext: n.Dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response.StatusCode, string(text), err
}

// Connect opens a connection to a node and closes it when the test ends. The optional callbacks may modify the
// configuration before the connection is opened.
func Connect(t Reporter, n *Node, changes ...func(*pgx.ConnConfig)) *pgx.Conn {
	t.Helper()
	cfg, err := n.ParseDSN(n.DSN())
	if err != nil {
		t.Fatal(err)
	}
	for _, change := range changes {
		change(cfg)
	}
	conn, err := pgx.ConnectConfig(StepContext(t), cfg)
	if err != nil {
		t.Fatalf("%s: %v", n.Name, err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

// MustExec executes a statement and fails the test on error.
func MustExec(t Reporter, conn *pgx.Conn, sql string, args ...any) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	if _, err := conn.Exec(ctx, sql, args...); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}

// SQLState returns the SQLSTATE of err, or "" if err has none.
func SQLState(err error) string {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		return pg.Code
	}
	return ""
}
