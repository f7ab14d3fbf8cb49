package migrate

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// copyBytes limits the input of one COPY, which ssmr keeps in temporary files. It is large, because only the first
// COPY of a table loads it in place.
const copyBytes = 512 << 20

// copyRows follows the changes of the source's partitions, and copies the tables that are not complete yet. It then brings all
// tables to the same LSN, so that their foreign keys hold. It returns the stored objects.
func (m *Migration) copyRows(ctx context.Context) ([]object, error) {
	objects, err := m.followChange(ctx)
	if err != nil {
		return nil, err
	}
	if m.state.lsn == 0 {
		if err := m.createSlot(ctx); err != nil {
			return nil, err
		}
	}
	if slices.ContainsFunc(m.tables, func(t *table) bool { return t.copiedAt == 0 }) {
		if err := m.publishNewTables(ctx); err != nil {
			return nil, err
		}
		if err := m.copyFromSnapshot(ctx); err != nil {
			return nil, err
		}
	}
	var latest pglogrepl.LSN
	for _, t := range m.tables {
		latest = max(latest, t.copiedAt)
	}
	return objects, m.follow(ctx, latest, &watcher{objects: objects})
}

// publishNewTables adds the tables that have yet to be copied to the source's publication. It must precede their snapshot.
func (m *Migration) publishNewTables(ctx context.Context) error {
	tables, err := m.source.unpublished(ctx, m.tables)
	tables = slices.DeleteFunc(tables, func(t *table) bool { return t.copiedAt != 0 })
	if err != nil || len(tables) == 0 {
		return err
	}
	return m.source.write(ctx, "ALTER PUBLICATION "+ownName+" ADD TABLE "+joinMapped(tables, (*table).only))
}

// emptyStatement returns a statement that removes the rows of a table in the target. A foreign key would reject TRUNCATE.
func (m *Migration) emptyStatement(t *table) string {
	if m.state.phase == copying {
		return "TRUNCATE " + t.only()
	}
	return "DELETE FROM " + t.only()
}

const slotStep = "waiting for the source's open transactions"

// createSlot creates the publication and the slot. It replaces those of an attempt that did not record them.
func (m *Migration) createSlot(ctx context.Context) error {
	m.observer.Progress(slotStep, 0, 0, "")
	if err := m.source.dropSlot(ctx, m.state.slot); err != nil {
		return err
	}
	if err := publish(ctx, m.source, m.tables); err != nil {
		return err
	}
	lsn, err := queryLSN(ctx, m.source, "SELECT lsn::text FROM pg_create_logical_replication_slot($1, 'pgoutput')", m.state.slot)
	if err != nil {
		return fmt.Errorf("could not create a replication slot: %w", err)
	}
	return m.advance(ctx, position{phase: copying, lsn: lsn}, "")
}

// copyFromSnapshot copies the remaining tables. A temporary slot provides a snapshot whose LSN is known.
func (m *Migration) copyFromSnapshot(ctx context.Context) error {
	m.observer.Progress(slotStep, 0, 0, "")
	name := m.state.slot + "_copy"
	if err := m.source.dropSlot(ctx, name); err != nil {
		return err
	}
	conn, err := m.source.connectForReplication(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	slot, err := pglogrepl.CreateReplicationSlot(ctx, conn, name, "pgoutput",
		pglogrepl.CreateReplicationSlotOptions{Temporary: true, SnapshotAction: "EXPORT_SNAPSHOT", Mode: pglogrepl.LogicalReplication})
	if err != nil {
		return fmt.Errorf("could not take a snapshot: %w", err)
	}
	lsn, err := pglogrepl.ParseLSN(slot.ConsistentPoint)
	if err != nil {
		return err
	}
	if err := m.source.run(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT "+sqlquote.Literal(slot.SnapshotName)); err != nil {
		return err
	}
	_ = conn.Close(ctx)
	for i, t := range m.tables {
		if t.copiedAt != 0 {
			continue
		}
		began := time.Now()
		rows, err := m.copyTable(ctx, t, fmt.Sprintf("%d/%d %.28s", i+1, len(m.tables), t.Name))
		if err == nil {
			err = m.target.run(ctx, "INSERT INTO ssmr_migration.copies VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET lsn = excluded.lsn", t.Name, int64(lsn))
		}
		if err != nil {
			return fmt.Errorf("could not copy table %s: %w", t.Name, err)
		}
		t.copiedAt, m.progressed = lsn, true
		m.observer.Log(fmt.Sprintf("copied %s: %s in %.1fs", t.Name, count(rows, "row"), time.Since(began).Seconds()))
	}
	return m.source.run(ctx, "COMMIT")
}

// copyTable replaces the rows of a table in the target with those in the source's snapshot.
func (m *Migration) copyTable(ctx context.Context, t *table, step string) (rows int64, err error) {
	// The savepoint releases the lock afterwards, so that a TRUNCATE need not wait for the other tables.
	if err := m.source.run(ctx, "SAVEPOINT copy; LOCK TABLE "+t.only()+" IN ACCESS SHARE MODE"); err != nil {
		return 0, err
	}
	rewritten, err := queryValue[bool](ctx, m.source, "SELECT EXISTS (SELECT FROM pg_class WHERE oid = $1 AND relfilenode <> pg_relation_filenode(oid))", t.OID)
	if err != nil {
		return 0, err
	} else if rewritten {
		return 0, errors.New("it was truncated or rewritten after the snapshot") // the snapshot would see no rows
	}
	if err := m.target.run(ctx, m.emptyStatement(t)); err != nil {
		return 0, err
	}
	w := &copyWriter{ctx: ctx, conn: m.target.PgConn(), sql: "COPY " + t.withColumns() + " FROM STDIN", limit: copyBytes,
		report: func(rows int64) { m.observer.Progress(step, rows, max(t.Rows, rows), "rows") }}
	w.report(0)
	err = m.source.readRows(ctx, t, t.columns, w)
	if err := w.finish(err); err != nil {
		return 0, err
	}
	return w.rows, m.source.run(ctx, "ROLLBACK TO copy; RELEASE copy")
}

// copyWriter passes rows to a series of COPY statements. Each call of Write must pass one row, as pgconn does.
type copyWriter struct {
	ctx    context.Context
	conn   *pgconn.PgConn
	sql    string
	limit  int64 // bytes of one statement
	report func(rows int64)

	rows, bytes int64
	pipe        *io.PipeWriter // nil between statements
	buffer      *bufio.Writer
	result      chan error
}

func (w *copyWriter) Write(row []byte) (int, error) {
	if w.pipe == nil {
		reader, pipe := io.Pipe()
		w.pipe, w.buffer, w.result, w.bytes = pipe, bufio.NewWriterSize(pipe, 64<<10), make(chan error, 1), 0
		go func() {
			_, err := w.conn.CopyFrom(w.ctx, reader, w.sql)
			reader.CloseWithError(err)
			w.result <- err
		}()
	}
	n, err := w.buffer.Write(row)
	w.bytes += int64(n)
	if w.rows++; w.rows%4096 == 0 {
		w.report(w.rows)
	}
	if err == nil && w.bytes >= w.limit {
		err = w.finish(nil)
	}
	return n, err
}

// finish ends the current statement. If failure is not nil, it cancels the statement and returns failure.
func (w *copyWriter) finish(failure error) error {
	if w.pipe == nil {
		return failure
	}
	if failure == nil {
		failure = w.buffer.Flush()
	}
	w.pipe.CloseWithError(failure)
	w.pipe = nil
	if err := <-w.result; failure == nil {
		return err
	}
	return failure
}
