package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
)

// unsentChange is a line in the output of Salvage. Values are in PostgreSQL's text format, or null. The rows of a table that was created
// after the cutover are inserts without a transaction and a time.
type unsentChange struct {
	Transaction string             `json:"transaction,omitempty"` // the position of its commit
	Time        time.Time          `json:"time,omitzero"`
	Change      string             `json:"change"` // insert, update, delete or truncate
	Table       string             `json:"table"`
	Old         map[string]*string `json:"old,omitempty"` // the replica identity, unless an update has kept it
	New         map[string]*string `json:"new,omitempty"`
}

// Salvage completes FailBackAlone when the target is running again. It closes the target, and writes the changes that the source has
// not confirmed to w, as one JSON object for each line. It can be repeated until FailBack or Finish drops the target's slot.
func (m *Migration) Salvage(ctx context.Context, w io.Writer) error {
	if err := m.open(ctx, commandLock); err != nil {
		return err
	}
	left, err := m.hasLeft(ctx)
	if err != nil {
		return err
	}
	if !left || !m.state.failBack || m.state.phase != moved && m.state.phase != returned {
		return failf("there is nothing to salvage\nHINT: This command follows \"ssmr-server migrate failback --without-target\".")
	}
	if err := m.stopWriters(ctx, m.target, "reopen_target", &m.state.reopenTarget); err != nil {
		return err
	}
	m.observer.Log("closed the database in ssmr")
	changes, err := m.writeUnsent(ctx, w)
	rows, failure := m.writeLaterTables(ctx, w)
	if failure != nil {
		return failure
	}
	changes += rows
	// Even a lost slot must not keep the migration from ending.
	if err := errors.Join(err, m.target.run(ctx, "UPDATE ssmr_migration.state SET phase = $1", string(returned))); err != nil {
		return err
	}
	m.observer.Log(fmt.Sprintf("wrote %s; PostgreSQL may already have the first transactions", count(changes, "change")))
	m.observer.Log(`apply those that you need, and then use "ssmr-server migrate failback" to drop the slot in ssmr`)
	return nil
}

// writeUnsent reads the target's slot to its current end, without confirming anything.
func (m *Migration) writeUnsent(ctx context.Context, w io.Writer) (changes int, err error) {
	end, err := queryLSN(ctx, m.target, "SELECT pg_current_wal_lsn()::text")
	if err != nil {
		return 0, err
	}
	conn, err := m.target.startReplication(ctx, m.state.slot, 0)
	if err != nil {
		return 0, fmt.Errorf("could not read the target's replication slot: %w", err)
	}
	defer conn.Close(ctx)
	out, relations := json.NewEncoder(w), make(map[uint32]*pglogrepl.RelationMessage)
	var current unsentChange
	write := func(kind string, table uint32, before, after *pglogrepl.TupleData) error {
		r := relations[table]
		if r == nil {
			return failf("the target has sent a change of the unknown table %d", table)
		}
		current.Change, current.Table = kind, r.Namespace+"."+r.RelationName
		current.Old, current.New = namedValues(r, before, true), namedValues(r, after, false)
		changes++
		return out.Encode(current)
	}
	for position := pglogrepl.LSN(0); position < end && err == nil; {
		received, failure := conn.ReceiveMessage(ctx)
		if failure != nil {
			return changes, failure
		}
		var message pglogrepl.Message
		message, position, err = decodeStreamed(received)
		switch message := message.(type) {
		case *pglogrepl.RelationMessage:
			relations[message.RelationID] = message
		case *pglogrepl.BeginMessage:
			current = unsentChange{Transaction: message.FinalLSN.String(), Time: message.CommitTime.UTC()}
		case *pglogrepl.InsertMessage:
			err = write("insert", message.RelationID, nil, message.Tuple)
		case *pglogrepl.UpdateMessage:
			err = write("update", message.RelationID, message.OldTuple, message.NewTuple)
		case *pglogrepl.DeleteMessage:
			err = write("delete", message.RelationID, message.OldTuple, nil)
		case *pglogrepl.TruncateMessage:
			for _, table := range message.RelationIDs {
				err = errors.Join(err, write("truncate", table, nil, nil))
			}
		}
	}
	return changes, err
}

// writeLaterTables writes the rows of the tables that were created in the target after the cutover. Even if such a table is
// published, the source may not have finished its copy, and has lost that record with the subscription. It also reports the tables that
// were dropped.
func (m *Migration) writeLaterTables(ctx context.Context, w io.Writer) (total int, err error) {
	tables, err := m.loadTables(ctx, m.target)
	if err != nil {
		return 0, err
	}
	copies, err := m.loadCopies(ctx)
	if err != nil {
		return 0, err
	}
	unpublished, err := m.target.unpublished(ctx, tables)
	if err != nil {
		return 0, err
	}
	for _, t := range tables {
		_, copied := copies[t.Name]
		delete(copies, t.Name)
		state := "so PostgreSQL has received none of its rows"
		if !slices.Contains(unpublished, t) {
			if copied || t.Partitioned {
				continue
			}
			state = "and PostgreSQL has its rows only if the subscription had finished copying them"
		}
		rows, err := m.writeRows(ctx, t, json.NewEncoder(w))
		if err != nil {
			return 0, fmt.Errorf("could not read table %s: %w", t.Name, err)
		}
		total += rows
		m.observer.Log(fmt.Sprintf("warning: table %s was created in ssmr after the cutover, %s; wrote its %s as inserts", t.Name, state, count(rows, "row")))
	}
	for _, name := range slices.Sorted(maps.Keys(copies)) {
		m.observer.Log(fmt.Sprintf("warning: table %s was dropped or renamed in ssmr after the cutover", name))
	}
	return total, nil
}

// writeRows writes each row of a table in the target as an insert.
func (m *Migration) writeRows(ctx context.Context, t *table, out *json.Encoder) (rows int, err error) {
	result := m.target.PgConn().ExecParams(ctx, "SELECT "+t.columnList()+" FROM "+t.only(), nil, nil, nil, nil)
	for ; err == nil && result.NextRow(); rows++ {
		values := make(map[string]*string)
		for i, v := range result.Values() {
			values[t.columns[i].Name] = nil
			if v != nil {
				values[t.columns[i].Name] = new(string(v))
			}
		}
		err = out.Encode(unsentChange{Change: "insert", Table: strings.TrimPrefix(t.Label, "TABLE "), New: values})
	}
	_, failure := result.Close()
	return rows, errors.Join(err, failure)
}

// namedValues returns the values of a tuple, which may be nil, by the names of their columns.
func namedValues(r *pglogrepl.RelationMessage, tuple *pglogrepl.TupleData, onlyKey bool) map[string]*string {
	values := make(map[string]*string)
	for i, v := range newRow(tuple) {
		if i >= len(r.Columns) || onlyKey && r.Columns[i].Flags == 0 {
			continue
		}
		values[r.Columns[i].Name] = nil
		if v.kind == present {
			values[r.Columns[i].Name] = &v.text
		}
	}
	return values
}
