package demo

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// session is a connection to a node that is opened on first use, and again after it has been lost.
type session struct {
	node *node
	user string
	conn *pgx.Conn
}

func (s *session) connection(ctx context.Context) (_ *pgx.Conn, err error) {
	if s.conn == nil || s.conn.IsClosed() {
		s.conn, err = connect(ctx, s.node, s.user)
	}
	return s.conn, err
}

func (s *session) close(ctx context.Context) {
	if s.conn != nil {
		_ = s.conn.Close(ctx)
	}
}

func connect(ctx context.Context, n *node, user string) (*pgx.Conn, error) {
	return pgx.Connect(ctx, n.dsn(user)+" sslmode=disable application_name=demo")
}
