//go:build integration

package drivers

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// A client that disconnects between two messages of COPY FROM has not ended the data, so nothing may be committed.
func TestCopyIsRolledBackAfterDisconnect(t *testing.T) {
	var conns [2]*pgx.Conn
	for i := range conns {
		conn, err := pgx.Connect(limited(t), dsn(t))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(limited(t))
		conns[i] = conn
	}
	observer, copier := conns[0], conns[1].PgConn()
	harness.MustExec(t, observer, "CREATE TABLE interrupted (n integer)")
	copier.Frontend().Send(&pgproto3.Query{String: "COPY interrupted FROM STDIN"})
	copier.Frontend().Send(&pgproto3.CopyData{Data: []byte("1\n")})
	if err := copier.Frontend().Flush(); err != nil {
		t.Fatal(err)
	}
	if _, err := copier.ReceiveMessage(limited(t)); err != nil { // CopyInResponse
		t.Fatal(err)
	}
	copier.Conn().Close()
	count := func(sql string) (n int, err error) {
		err = observer.QueryRow(limited(t), sql).Scan(&n)
		return n, err
	}
	poll.Equal(t, "the session has ended", 0, func() (int, error) {
		return count(fmt.Sprint("SELECT count(*) FROM pg_stat_activity WHERE pid = ", copier.PID()))
	})
	if n, err := count("SELECT count(*) FROM interrupted"); n != 0 || err != nil {
		t.Errorf("the table has %d rows (%v), want none", n, err)
	}
}
