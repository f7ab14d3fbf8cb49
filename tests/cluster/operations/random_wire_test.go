//go:build cluster

package operations

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// lastRow is the result of the query that ends each raw message.
const lastRow = "that was all"

// raw returns protocol messages in random order, followed by messages that return the session to the idle state.
func (g *generator) raw() message {
	names := []string{"", "a", "b"}
	m := message{kind: raw}
	var reported []string
	for range 1 + g.IntN(16) {
		next := g.frontendMessage(pick(g, names), pick(g, names))
		reported = append(reported, cut(fmt.Sprintf("%T%+v", next, next)))
		m.data, _ = next.Encode(m.data)
	}
	m.sql = strings.Join(reported, "\n")
	for _, next := range []pgproto3.FrontendMessage{
		&pgproto3.CopyFail{Message: "enough"}, &pgproto3.Sync{}, &pgproto3.Query{String: "ROLLBACK"}, &pgproto3.Query{String: "SELECT '" + lastRow + "'"},
	} {
		m.data, _ = next.Encode(m.data)
	}
	return m
}

func (g *generator) frontendMessage(statement, portal string) pgproto3.FrontendMessage {
	switch g.IntN(14) {
	case 0, 1, 2:
		return &pgproto3.Parse{Name: statement, Query: g.shortStatement(), ParameterOIDs: g.someOIDs()}
	case 3, 4, 5:
		bind := &pgproto3.Bind{DestinationPortal: portal, PreparedStatement: statement}
		for range g.IntN(4) {
			bind.Parameters = append(bind.Parameters, pick(g, [][]byte{nil, {}, []byte("1"), {0, 0, 0, 1}, []byte("{1,2}")}))
			bind.ParameterFormatCodes = append(bind.ParameterFormatCodes, int16(g.IntN(2)))
		}
		if g.chance(3) {
			bind.ResultFormatCodes = []int16{int16(g.IntN(3))}
		}
		return bind
	case 6, 7:
		return &pgproto3.Execute{Portal: portal, MaxRows: uint32(g.IntN(4))}
	case 8:
		return &pgproto3.Describe{ObjectType: pick(g, []byte{'S', 'P', 'x'}), Name: statement}
	case 9:
		return &pgproto3.Close{ObjectType: pick(g, []byte{'S', 'P'}), Name: portal}
	case 10:
		return &pgproto3.Sync{}
	case 11:
		return &pgproto3.Query{String: g.shortStatement()}
	case 12:
		return pick(g, []pgproto3.FrontendMessage{&pgproto3.CopyData{Data: []byte("1\t1\tx\t1\t1\n")}, &pgproto3.CopyDone{}, &pgproto3.CopyFail{}})
	}
	return pick(g, []pgproto3.FrontendMessage{&pgproto3.Flush{}, &pgproto3.FunctionCall{Function: 1598}})
}

func (g *generator) someOIDs() (list []uint32) {
	for range g.IntN(4) {
		list = append(list, pick(g, []uint32{0, 23, 25, 1007, 705, 4294967295}))
	}
	return list
}

func (g *generator) shortStatement() string {
	child := g.tables[1].name
	return pick(g, []string{
		"", ";", "BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT s", "ROLLBACK TO s", "SELECT 1", "SELECT $1::int, $2", "SELECT * FROM generate_series(1, 10)", "SELECT 1; SELECT 2; BEGIN",
		"SELECT * FROM " + child, "SELECT * FROM " + child + " WHERE id = $1 FOR UPDATE", "UPDATE " + child + " SET n = n + 1 WHERE id < $1 RETURNING *",
		"DELETE FROM " + child + " WHERE id = ANY ($1)", "INSERT INTO " + child + " (id) SELECT $1", "COPY " + child + " (id, parent, code, grp, n) FROM STDIN", "COPY " + child + " TO STDOUT",
		"PREPARE a AS SELECT $1::int", "EXECUTE a (1)", "DEALLOCATE ALL", "DISCARD ALL", "DECLARE a CURSOR FOR SELECT * FROM " + child, "FETCH 3 FROM a", "CLOSE a",
		"ALTER TABLE " + child + " ADD COLUMN IF NOT EXISTS extra int", "ALTER TABLE " + child + " DROP COLUMN IF EXISTS extra", "SET search_path TO pg_catalog, public", "RESET ALL", "EXPLAIN SELECT $1::int",
	})
}

// sendRaw writes the messages and concurrently reads the responses until it receives lastRow.
func (m *message) sendRaw(ctx context.Context, conn *pgconn.PgConn) error {
	written := make(chan error, 1)
	go func() {
		_, err := conn.Conn().Write(m.data)
		written <- err
	}()
	var first error
	for last := false; ; {
		next, err := conn.ReceiveMessage(ctx)
		if err != nil {
			return errors.Join(err, first, conn.Conn().Close()) // keep the server's error, which explains the disconnect
		}
		switch next := next.(type) {
		case *pgproto3.ErrorResponse:
			if first == nil {
				first = pgconn.ErrorResponseToPgError(next)
			}
		case *pgproto3.DataRow:
			last = len(next.Values) == 1 && string(next.Values[0]) == lastRow
		case *pgproto3.ReadyForQuery:
			if last {
				return errors.Join(first, <-written)
			}
		}
	}
}
