//go:build integration

package publications

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// stream is a consumer that prints the messages without their OIDs and positions.
type stream struct {
	t         *testing.T
	conn      *pgconn.PgConn
	names     map[uint32]string // of tables and types
	described map[uint32]string
	ends      []pglogrepl.LSN            // of the transactions so far
	inserts   []pglogrepl.LSN            // the positions of the inserts so far
	updates   map[string][]pglogrepl.LSN // the positions of the updates so far, by table
	messages  []pglogrepl.LSN            // the positions of the logical decoding messages so far
}

func replicationConn(t *testing.T, url string) *pgconn.PgConn {
	t.Helper()
	return connect(t, url+"&replication=database")
}

func startStream(t *testing.T, conn *pgconn.PgConn, slot string, from pglogrepl.LSN, options ...string) *stream {
	t.Helper()
	if options == nil {
		options = []string{"proto_version '1'", "publication_names 'p'"}
	}
	if err := pglogrepl.StartReplication(harness.StepContext(t), conn, slot, from, pglogrepl.StartReplicationOptions{PluginArgs: options}); err != nil {
		t.Fatal(err)
	}
	return &stream{t: t, conn: conn, names: make(map[uint32]string), described: make(map[uint32]string), updates: make(map[string][]pglogrepl.LSN)}
}

func currentLSN(t *testing.T, conn *pgconn.PgConn) pglogrepl.LSN {
	t.Helper()
	lsn, err := pglogrepl.ParseLSN(run(t, conn, "SELECT pg_current_wal_lsn()"))
	if err != nil {
		t.Fatal(err)
	}
	return lsn
}

// readTo returns a line for each transaction before a position.
func (s *stream) readTo(end pglogrepl.LSN) string {
	s.t.Helper()
	ctx := harness.StepContext(s.t)
	var text strings.Builder
	for {
		received, err := s.conn.ReceiveMessage(ctx)
		data, ok := received.(*pgproto3.CopyData)
		if !ok {
			s.t.Fatalf("got %+v, %v after\n%s", received, err, &text)
		}
		if data.Data[0] == pglogrepl.PrimaryKeepaliveMessageByteID {
			if k, _ := pglogrepl.ParsePrimaryKeepaliveMessage(data.Data[1:]); k.ServerWALEnd >= end {
				return strings.TrimSpace(text.String())
			}
			continue
		}
		x, _ := pglogrepl.ParseXLogData(data.Data[1:])
		m, err := pglogrepl.Parse(x.WALData)
		if err != nil {
			s.t.Fatalf("%q: %v", x.WALData, err)
		}
		switch m := m.(type) {
		case *pglogrepl.InsertMessage:
			s.inserts = append(s.inserts, x.WALStart)
		case *pglogrepl.UpdateMessage:
			table := s.names[m.RelationID]
			s.updates[table] = append(s.updates[table], x.WALStart)
		}
		text.WriteString(s.print(m))
	}
}

func (s *stream) print(message pglogrepl.Message) string {
	switch m := message.(type) {
	case *pglogrepl.CommitMessage:
		s.ends = append(s.ends, m.TransactionEndLSN)
		return "commit\n"
	case *pglogrepl.TypeMessage:
		s.names[m.DataType] = m.Namespace + "." + m.Name
	case *pglogrepl.RelationMessage:
		s.names[m.RelationID] = m.RelationName
		text := fmt.Sprintf("relation %s.%s %c", m.Namespace, m.RelationName, m.ReplicaIdentity)
		for _, c := range m.Columns {
			typ, named := s.names[c.DataType]
			if !named {
				typ = fmt.Sprint(c.DataType)
			}
			text += fmt.Sprintf(" %s:%s:%d:%d", c.Name, typ, c.TypeModifier, c.Flags)
		}
		if s.described[m.RelationID] != text { // PostgreSQL repeats descriptions
			s.described[m.RelationID] = text
			return text + "; "
		}
	case *pglogrepl.InsertMessage:
		return fmt.Sprintf("insert %s%s; ", s.names[m.RelationID], tuple('N', m.Tuple))
	case *pglogrepl.UpdateMessage:
		return fmt.Sprintf("update %s%s%s; ", s.names[m.RelationID], tuple(m.OldTupleType, m.OldTuple), tuple('N', m.NewTuple))
	case *pglogrepl.DeleteMessage:
		return fmt.Sprintf("delete %s%s; ", s.names[m.RelationID], tuple(m.OldTupleType, m.OldTuple))
	case *pglogrepl.LogicalDecodingMessage:
		s.messages = append(s.messages, m.LSN)
		return fmt.Sprintf("message %t %s %q; ", m.Transactional, m.Prefix, m.Content)
	case *pglogrepl.TruncateMessage:
		text := "truncate"
		if m.Option != 0 {
			text += fmt.Sprintf(" (%d)", m.Option)
		}
		for _, id := range m.RelationIDs {
			text += " " + s.names[id]
		}
		return text + "; "
	}
	return ""
}

func tuple(kind byte, t *pglogrepl.TupleData) string {
	if t == nil {
		return ""
	}
	var values []string
	for _, c := range t.Columns {
		switch c.DataType {
		case 't':
			values = append(values, string(c.Data))
		case 'b':
			values = append(values, fmt.Sprintf("%x", c.Data))
		default:
			values = append(values, fmt.Sprintf("<%c>", c.DataType))
		}
	}
	return fmt.Sprintf(" %c(%s)", kind, strings.Join(values, ","))
}

func (s *stream) confirm(lsn pglogrepl.LSN) {
	s.t.Helper()
	if err := pglogrepl.SendStandbyStatusUpdate(harness.StepContext(s.t), s.conn, pglogrepl.StandbyStatusUpdate{WALWritePosition: lsn}); err != nil {
		s.t.Fatal(err)
	}
}

// stop ends the stream with CopyDone.
func (s *stream) stop() {
	s.t.Helper()
	if _, err := pglogrepl.SendStandbyCopyDone(harness.StepContext(s.t), s.conn); err != nil {
		s.t.Fatal(err)
	}
}

// failure waits for the end of the stream, and returns its SQLSTATE.
func (s *stream) failure() string {
	for ctx := harness.StepContext(s.t); ; {
		received, err := s.conn.ReceiveMessage(ctx)
		if e, ok := received.(*pgproto3.ErrorResponse); ok {
			return e.Code
		} else if err != nil {
			return harness.SQLState(err)
		}
	}
}
