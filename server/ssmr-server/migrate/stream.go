package migrate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// A batch is applied when it reaches one of these limits. The first two bound the memory.
const (
	batchChanges = 5000
	batchBytes   = 4 << 20
	batchDelay   = 100 * time.Millisecond
)

// forever is an LSN that no stream reaches.
const forever = pglogrepl.LSN(math.MaxUint64)

// stream applies the changes of the source's slot to the target.
type stream struct {
	m       *Migration
	conn    *pgconn.PgConn
	tables  map[uint32]*table
	watcher *watcher

	received      pglogrepl.LSN // all transactions before it have been received
	commitLSN     pglogrepl.LSN // of the transaction that is being received, or 0 between transactions
	lastCommit    time.Time     // of the batch's last transaction, or zero if it has none
	changes       []change      // received, but not sent to the target
	bytes         int           // size of changes
	inTransaction bool          // the target has an open transaction
}

// follow applies the source's changes until the recorded position reaches until. The caller must hold workerLock.
// w is nil if the caller compares the schema itself.
func (m *Migration) follow(ctx context.Context, until pglogrepl.LSN, w *watcher) error {
	if m.state.lsn >= until {
		return nil
	}
	if err := m.checkSlot(ctx); err != nil {
		return err
	}
	conn, err := m.source.startReplication(ctx, m.state.slot, m.state.lsn)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	s := &stream{m: m, conn: conn, tables: make(map[uint32]*table), watcher: w, received: m.state.lsn}
	for _, t := range m.tables {
		s.tables[t.OID] = t
	}
	for m.state.lsn < until {
		if err := s.applyBatch(ctx); err != nil {
			return err
		}
		if err := s.watcher.poll(ctx, m, s.lastCommit); err != nil {
			return err
		}
	}
	return nil
}

// checkSlot fails unless the source's slot has all changes after the recorded position.
func (m *Migration) checkSlot(ctx context.Context) error {
	// PostgreSQL would silently start at the confirmed position if that is later.
	confirmed, err := queryLSN(ctx, m.source, `SELECT confirmed_flush_lsn::text FROM pg_replication_slots
		WHERE slot_name = $1 AND wal_status IS DISTINCT FROM 'lost'`, m.state.slot)
	if errors.Is(err, pgx.ErrNoRows) || err == nil && confirmed > m.state.lsn {
		return failf("the source no longer has the changes after LSN %s\nDETAIL: The replication slot %s was dropped, advanced or invalidated, "+
			"or the target was restored from a backup.\nHINT: Use \"ssmr-server migrate abort\" and start again.", m.state.lsn, m.state.slot)
	}
	return err
}

// applyBatch receives whole transactions for batchDelay or until the batch is full, and commits them in the target.
func (s *stream) applyBatch(ctx context.Context) error {
	timed, cancel := context.WithTimeout(ctx, batchDelay)
	defer cancel()
	s.lastCommit = time.Time{}
	for s.commitLSN != 0 || timed.Err() == nil && !s.inTransaction {
		wait := timed
		if s.commitLSN != 0 {
			wait = ctx
		}
		message, err := s.conn.ReceiveMessage(wait)
		if err != nil && s.commitLSN == 0 && timed.Err() != nil && ctx.Err() == nil && !s.conn.IsClosed() {
			break
		} else if err != nil {
			return fmt.Errorf("could not receive the source's changes: %w", err)
		}
		if err := s.receive(ctx, message); err != nil {
			return err
		}
		if len(s.changes) >= batchChanges || s.bytes >= batchBytes {
			if err := s.flush(ctx); err != nil {
				return err
			}
			if err := s.watcher.poll(ctx, s.m, s.lastCommit); err != nil {
				return err
			}
		}
	}
	if s.received > s.m.state.lsn {
		if err := s.flush(ctx); err != nil {
			return err
		}
		if err := s.m.commit(ctx, position{phase: s.m.state.phase, lsn: s.received}); err != nil {
			return err
		}
		s.inTransaction = false
	}
	// The reply is a keepalive, which advances the position past WAL that has no changes for us.
	return pglogrepl.SendStandbyStatusUpdate(ctx, s.conn, pglogrepl.StandbyStatusUpdate{WALWritePosition: s.m.state.lsn, ReplyRequested: true})
}

// flush sends the received changes to the target's transaction, which it begins if necessary.
func (s *stream) flush(ctx context.Context) error {
	if !s.inTransaction {
		if err := s.m.target.run(ctx, "BEGIN; SET CONSTRAINTS ALL DEFERRED"); err != nil {
			return err
		}
		s.inTransaction = true
	}
	err := s.m.apply(ctx, s.changes)
	s.changes, s.bytes = nil, 0
	return err
}

// startReplication takes over a slot, and returns a connection that receives its changes from the given position.
func (d *database) startReplication(ctx context.Context, slot string, start pglogrepl.LSN) (*pgconn.PgConn, error) {
	if err := d.releaseSlot(ctx, slot); err != nil {
		return nil, err
	}
	conn, err := d.connectForReplication(ctx)
	if err != nil {
		return nil, err
	}
	options := pglogrepl.StartReplicationOptions{Mode: pglogrepl.LogicalReplication, PluginArgs: []string{"proto_version '1'", "publication_names '" + ownName + "'"}}
	if err := pglogrepl.StartReplication(ctx, conn, slot, start, options); err != nil {
		_ = conn.Close(ctx)
		return nil, err
	}
	return conn, nil
}

// decodeStreamed returns the message of pgoutput in a message of the replication protocol, or the position of a keepalive. It
// returns neither for other messages.
func decodeStreamed(message pgproto3.BackendMessage) (_ pglogrepl.Message, keepalive pglogrepl.LSN, _ error) {
	switch message := message.(type) {
	case *pgproto3.ErrorResponse:
		return nil, 0, pgconn.ErrorResponseToPgError(message)
	case *pgproto3.CopyDone, *pgproto3.CommandComplete:
		return nil, 0, errors.New("the server has ended the stream")
	case *pgproto3.CopyData:
		switch data := message.Data; {
		case len(data) > 0 && data[0] == pglogrepl.PrimaryKeepaliveMessageByteID:
			parsed, err := pglogrepl.ParsePrimaryKeepaliveMessage(data[1:])
			return nil, parsed.ServerWALEnd, err
		case len(data) > 0 && data[0] == pglogrepl.XLogDataByteID:
			wal, err := pglogrepl.ParseXLogData(data[1:])
			if err != nil {
				return nil, 0, err
			}
			if len(wal.WALData) < 9 { // pglogrepl mistakes an insert without columns for a truncated message
				wal.WALData = append(slices.Clip(wal.WALData), 0)
			}
			decoded, err := pglogrepl.Parse(wal.WALData)
			if err != nil {
				return nil, 0, failf("could not decode a change: %w", err)
			}
			return decoded, 0, nil
		}
	}
	return nil, 0, nil
}

// receive handles a message of the replication protocol.
func (s *stream) receive(ctx context.Context, message pgproto3.BackendMessage) error {
	decoded, keepalive, err := decodeStreamed(message)
	if err != nil {
		return fmt.Errorf("could not receive the source's changes: %w", err)
	}
	if s.commitLSN == 0 {
		s.received = max(s.received, keepalive)
	}
	if decoded == nil {
		return nil
	}
	s.bytes += len(message.(*pgproto3.CopyData).Data)
	return s.decode(ctx, decoded)
}

// decode handles a message of pgoutput.
func (s *stream) decode(ctx context.Context, message pglogrepl.Message) error {
	switch message := message.(type) {
	case *pglogrepl.BeginMessage:
		s.commitLSN, s.lastCommit = message.FinalLSN, message.CommitTime
	case *pglogrepl.CommitMessage:
		s.commitLSN, s.received = 0, message.TransactionEndLSN
	case *pglogrepl.RelationMessage:
		if t := s.tables[message.RelationID]; t != nil && t.copiedAt != 0 && !t.matches(message) {
			return changedRowsError(t.Label + " was altered")
		}
	case *pglogrepl.InsertMessage:
		return s.add(message.RelationID, nil, message.Tuple, false)
	case *pglogrepl.UpdateMessage:
		return s.add(message.RelationID, message.OldTuple, message.NewTuple, true)
	case *pglogrepl.DeleteMessage:
		return s.add(message.RelationID, message.OldTuple, nil, false)
	case *pglogrepl.TruncateMessage:
		var tables []*table
		for _, oid := range message.RelationIDs {
			if t := s.tables[oid]; t.needs(s.commitLSN) {
				tables = append(tables, t)
			}
		}
		if len(tables) == 0 {
			return nil
		}
		if err := s.flush(ctx); err != nil {
			return err
		}
		if slices.ContainsFunc(s.m.tables, func(t *table) bool { return t.copiedAt > s.commitLSN }) { // CASCADE could reach a later copy
			for _, t := range tables {
				if err := s.m.target.run(ctx, s.m.emptyStatement(t)); err != nil {
					return err
				}
			}
			return nil
		}
		// The source has truncated all tables that reference these, but it does not list the partitioned ones.
		return s.m.target.run(ctx, "TRUNCATE "+joinMapped(tables, (*table).only)+" CASCADE")
	}
	return nil
}

// add appends a change to the batch, if the target needs it.
func (s *stream) add(oid uint32, before, after *pglogrepl.TupleData, isUpdate bool) error {
	t := s.tables[oid]
	if !t.needs(s.commitLSN) {
		return nil
	}
	c := change{table: t, old: newRow(before), new: newRow(after)}
	if isUpdate && before == nil { // the key is unchanged
		if !t.keyed {
			return changedRowsError("the replica identity of " + t.Label + " was altered")
		}
		c.old = c.new
	} else if isUpdate {
		// The old row has the key's TOAST values, or all of them. Its other columns are NULL, which no TOAST value is.
		for i, v := range c.new {
			if v.kind == unchanged && c.old[i].kind == present {
				c.new[i] = c.old[i]
			}
		}
	}
	s.changes = append(s.changes, c)
	s.bytes += valueOverhead * (len(c.old) + len(c.new))
	return nil
}

// watcher reports the lag, and looks for the schema changes that the stream does not show.
type watcher struct {
	objects             []object
	fingerprint         string
	nextLag, nextSchema time.Time
}

// poll does the work that is due. lastCommit is the time of the transaction that is being applied, or zero.
func (w *watcher) poll(ctx context.Context, m *Migration, lastCommit time.Time) error {
	began := time.Now()
	if w == nil || began.Before(w.nextLag) {
		return nil
	}
	w.nextLag = began.Add(time.Second)
	var now time.Time
	var behind int64
	if err := m.source.QueryRow(ctx, "SELECT now(), (pg_catalog.pg_current_wal_lsn() - $1::text::pg_lsn)::bigint", m.state.lsn.String()).Scan(&now, &behind); err != nil {
		return err
	}
	if lastCommit.IsZero() {
		lastCommit = now
	}
	m.observer.Lag(max(now.Sub(lastCommit), 0), max(behind, 0))
	if began.Before(w.nextSchema) {
		return nil
	}
	fingerprint, err := queryValue[string](ctx, m.source, catalogFingerprint)
	if err == nil && fingerprint != w.fingerprint {
		w.fingerprint, err = fingerprint, m.compareSchema(ctx, w.objects)
	}
	// A large schema takes long to dump, so use at most a tenth of the time.
	w.nextSchema = began.Add(min(10*time.Since(began), time.Minute))
	return err
}

// markSource returns an LSN that follows all transactions that the source has committed, and that the stream will reach.
func (m *Migration) markSource(ctx context.Context) (pglogrepl.LSN, error) {
	// The marker's commit also flushes the WAL of asynchronous commits. The schema keeps the call out of statementsQuery.
	return queryLSN(ctx, m.source, "SELECT pg_catalog.pg_logical_emit_message(true, $1, '')::text", ownName)
}

func queryLSN(ctx context.Context, d *database, sql string, args ...any) (pglogrepl.LSN, error) {
	text, err := queryValue[string](ctx, d, sql, args...)
	if err != nil {
		return 0, err
	}
	return pglogrepl.ParseLSN(text)
}

// releaseSlot ends the session that uses a slot, if there is one. Its client may be gone without the server's knowledge.
func (d *database) releaseSlot(ctx context.Context, slot string) error {
	return await(ctx, func() (bool, error) {
		users, err := queryList[bool](ctx, d, "SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = $1 AND active_pid IS NOT NULL", slot)
		return len(users) == 0, err
	})
}

// dropSlot drops a slot if it exists.
func (d *database) dropSlot(ctx context.Context, slot string) error {
	return await(ctx, func() (bool, error) {
		if err := d.releaseSlot(ctx, slot); err != nil {
			return false, err
		}
		err := d.run(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1", slot)
		if code := sqlState(err); code == objectInUse || code == "42704" { // a temporary slot ends with its session
			return false, nil
		}
		return true, err
	})
}
