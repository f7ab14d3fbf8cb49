package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
)

// copiedRow maps column names to the text of their values. It omits NULL.
type copiedRow map[string]string

func (r copiedRow) number(column string) int64 {
	n, _ := strconv.ParseInt(r[column], 10, 64)
	return n
}

// tableCopy holds the rows of a table, without the columns that the run adds. Their defaults are not in the stream.
type tableCopy struct {
	key  []string
	rows map[string]copiedRow
}

func isAddedColumn(name string) bool {
	return strings.HasPrefix(name, "extra") || strings.HasPrefix(name, migrationPrefix)
}

func (t *tableCopy) keyOf(row copiedRow) (key string) {
	for _, column := range t.key {
		key += strconv.Quote(row[column])
	}
	return key
}

// tableCopies holds tables by name.
type tableCopies map[string]*tableCopy

func readTableCopies(ctx context.Context, conn *pgconn.PgConn, tables []table) (tableCopies, error) {
	copies := make(tableCopies)
	for _, t := range tables {
		results, err := conn.Exec(ctx, fmt.Sprintf("SELECT attname FROM pg_attribute JOIN pg_index ON indrelid = attrelid AND attnum = ANY (indkey) "+
			"WHERE indisprimary AND indrelid = '%[1]s'::regclass ORDER BY attnum; SELECT * FROM %[1]s", t.name)).ReadAll()
		if err != nil {
			return nil, err
		}
		c := &tableCopy{rows: make(map[string]copiedRow)}
		for _, name := range results[0].Rows {
			c.key = append(c.key, string(name[0]))
		}
		for _, values := range results[1].Rows {
			row := make(copiedRow)
			for i, field := range results[1].FieldDescriptions {
				if values[i] != nil && !isAddedColumn(field.Name) {
					row[field.Name] = string(values[i])
				}
			}
			c.rows[c.keyOf(row)] = row
		}
		copies[t.name] = c
	}
	return copies, nil
}

func rowOf(r *pglogrepl.RelationMessage, tuple *pglogrepl.TupleData) copiedRow {
	row := make(copiedRow)
	for i, c := range tuple.Columns {
		if name := r.Columns[i].Name; c.DataType == pglogrepl.TupleDataTypeText && !isAddedColumn(name) {
			row[name] = string(c.Data)
		}
	}
	return row
}

// apply applies one message. It fails if the row that the message changes is absent, or if the row that it inserts exists.
func (copies tableCopies) apply(message pglogrepl.Message, relations map[uint32]*pglogrepl.RelationMessage) error {
	var id uint32
	var removed, added *pglogrepl.TupleData
	switch m := message.(type) {
	case *pglogrepl.RelationMessage:
		relations[m.RelationID] = m
		return nil
	case *pglogrepl.InsertMessage:
		id, added = m.RelationID, m.Tuple
	case *pglogrepl.UpdateMessage:
		if id, removed, added = m.RelationID, m.OldTuple, m.NewTuple; removed == nil {
			removed = added
		}
	case *pglogrepl.DeleteMessage:
		id, removed = m.RelationID, m.OldTuple
	case *pglogrepl.TruncateMessage:
		for _, id := range m.RelationIDs {
			if t := copies[relations[id].RelationName]; t != nil {
				clear(t.rows)
			}
		}
		return nil
	default:
		return nil
	}
	r := relations[id]
	if r == nil {
		return fmt.Errorf("relation %d was not described", id)
	}
	t := copies[r.RelationName]
	if t == nil {
		return nil
	}
	if removed != nil {
		key := t.keyOf(rowOf(r, removed))
		if t.rows[key] == nil {
			return fmt.Errorf("%s has no row %s to change", r.RelationName, key)
		}
		delete(t.rows, key)
	}
	if added != nil {
		row := rowOf(r, added)
		if t.rows[t.keyOf(row)] != nil {
			return fmt.Errorf("%s already has the row %s", r.RelationName, t.keyOf(row))
		}
		t.rows[t.keyOf(row)] = row
	}
	return nil
}

// differenceFrom describes one row that differs from the tables of the cluster, or returns "".
func (copies tableCopies) differenceFrom(tables tableCopies) string {
	for name, t := range tables {
		for _, rows := range []map[string]copiedRow{t.rows, copies[name].rows} {
			for key := range rows {
				if got, want := fmt.Sprint(copies[name].rows[key]), fmt.Sprint(t.rows[key]); got != want {
					return fmt.Sprintf("row %s of %s is %.300s, but the cluster has %.300s", key, name, got, want)
				}
			}
		}
	}
	return ""
}

// ledgerMeasures computes the measures of ledger.auditQueries that do not concern indexes or the catalog.
func (copies tableCopies) ledgerMeasures(l *ledger) map[measure]int64 {
	values := make(map[measure]int64)
	sum := func(kind, table, id string, amount func(copiedRow) int64) {
		names := l.subtables("ledger_" + table)
		if names == nil {
			names = []string{"ledger_" + table}
		}
		for _, name := range names {
			for _, row := range copies[name].rows {
				values[measure{kind, row.number(id)}] += amount(row)
			}
		}
	}
	one := func(copiedRow) int64 { return 1 }
	column := func(name string) func(copiedRow) int64 { return func(r copiedRow) int64 { return r.number(name) } }
	orphan := func(parent string) func(copiedRow) int64 {
		return func(r copiedRow) int64 {
			return when(copies["ledger_"+parent].rows[strconv.Quote(r[parent])] == nil, int64(1))
		}
	}
	sum(receiptKind, "receipt", "id", one)
	sum("account", "account", "id", column("balance"))
	sum("counter", "counter", "id", column("n"))
	sum("rate", "currency", "id", column("rate"))
	sum("entries", "entry", "id", column("amount"))
	sum("escrow", "escrow", "id", column("balance"))
	sum("claim", "claim", "id", one)
	sum("orphaned claim", "claim", "id", orphan("voucher"))
	if l.foreignKeys {
		sum("orphaned document", "document", "id", orphan("folder"))
	}
	if l.uniqueIndexes {
		var labels []string
		sum("duplicate label", "document", "label", func(r copiedRow) int64 {
			duplicate := slices.Contains(labels, r["label"])
			labels = append(labels, r["label"])
			return when(duplicate, int64(1))
		})
	}
	if l.triggers {
		sum("pages missed by the trigger of document", "document", "id", column("pages"))
		sum("pages missed by the trigger of document", "tally", "id", func(r copiedRow) int64 { return -r.number("pages") })
	}
	return values
}
