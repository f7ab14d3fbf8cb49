//go:build cluster

package neighbours

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// cluster has the ordinary roles loud and quiet. Each owns a database with its name.
type cluster struct {
	*testcluster.Cluster
	t     *testing.T
	admin session
}

func run(t *testing.T, nodes int, args []string, test func(t *testing.T, c *cluster)) {
	testcluster.Run(t, func(t *testing.T) {
		c := &cluster{Cluster: testcluster.Start(t, nodes, args...), t: t}
		c.admin = session{t, harness.Connect(t, c.Nodes[0])}
		for _, name := range []string{"loud", "quiet"} {
			c.admin.exec("CREATE USER " + name + " REPLICATION")
			c.admin.exec("CREATE DATABASE " + name + " OWNER " + name)
		}
		c.Settle()
		test(t, c)
	})
}

func (c *cluster) connect(node int, role string) session {
	c.t.Helper()
	s, err := c.tryConnect(node, role, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	return s
}

func (c *cluster) tryConnect(node int, role string, options map[string]string) (session, error) {
	n := c.Nodes[node]
	cfg, err := n.ParseDSN(n.DSN())
	if err != nil {
		return session{}, err
	}
	cfg.User, cfg.Database, cfg.RuntimeParams = role, role, options
	conn, err := pgx.ConnectConfig(c.t.Context(), cfg)
	if err == nil {
		c.t.Cleanup(func() { _ = conn.Close(context.Background()) })
	}
	return session{c.t, conn}, err
}

type session struct {
	t    *testing.T
	conn *pgx.Conn
}

func (s session) try(sql string) error {
	_, err := s.conn.Exec(harness.StepContext(s.t), sql)
	return err
}

func (s session) exec(sql string) {
	s.t.Helper()
	harness.MustExec(s.t, s.conn, sql)
}

func (s session) fails(sql, message string) {
	s.t.Helper()
	if err := s.try(sql); err == nil || !strings.Contains(err.Error(), message) {
		s.t.Fatalf("%s: got %v, want %s", sql, err, message)
	}
}

// exhaust formats and runs a statement with increasing numbers, until it fails with 53400.
func (s session) exhaust(format string) {
	s.t.Helper()
	var err error
	for i := 0; i < 1000 && err == nil; i++ {
		err = s.try(fmt.Sprintf(format, i))
	}
	if harness.SQLState(err) != "53400" {
		s.t.Fatalf("%s: got %v, want 53400", format, err)
	}
}

func (s session) await(query, want string) {
	s.t.Helper()
	poll.Equal(s.t, query, want, func() (got string, err error) {
		err = s.conn.QueryRow(s.t.Context(), "SELECT ("+query+")::text").Scan(&got)
		return got, err
	})
}
