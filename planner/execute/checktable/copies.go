package checktable

import (
	"bytes"
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// compareCopies checks that every partition's copy of a reference table, and of its global indexes, equals the original.
func (c *tableCheck) compareCopies(ctx context.Context) error {
	for _, p := range c.sc.Snapshot.Partitions {
		if err := c.compareCopy(ctx, c.table, "table \""+c.table.Name+"\"", p); err != nil {
			return err
		}
		for _, n := range c.global {
			if err := c.compareCopy(ctx, n.EntryTable, "index \""+n.Def.Name+"\"", p); err != nil {
				return err
			}
		}
	}
	return nil
}

// compareCopy merges the rows of t with those of its copy in partition p. name describes t in problem reports.
func (c *tableCheck) compareCopy(ctx context.Context, t *catalog.Table, name string, p object.PartitionID) error {
	original := c.orderedRows(t, t, command.TableSpan(t.ID), c.sc.Snapshot.Partitions)
	defer original.Close()
	copied := c.orderedRows(t, t.CopyTable(), command.CopySpan(t.ID, p), []object.PartitionID{p})
	defer copied.Close()
	for nextOriginal, nextCopy := true, true; ; {
		var err error
		if nextOriginal {
			err = original.advance(ctx)
		}
		if nextCopy && err == nil {
			err = copied.advance(ctx)
		}
		if err != nil || original.id == "" && copied.id == "" {
			return err
		}
		nextOriginal = copied.id == "" || original.id != "" && original.id <= copied.id
		nextCopy = original.id == "" || copied.id != "" && copied.id <= original.id
		switch {
		case !nextCopy:
			err = c.addProblem("the copy of %s in partition %d lacks %s", name, p, c.keyOf(t, original.id))
		case !nextOriginal:
			err = c.addProblem("the copy of %s in partition %d has %s, which the original lacks", name, p, c.keyOf(t, copied.id))
		case !bytes.Equal(original.values, copied.values):
			err = c.addProblem("the copy of %s in partition %d differs in %s", name, p, c.keyOf(t, copied.id))
		}
		if err != nil {
			return err
		}
	}
}

// comparedRows iterates over a table or one of its copies in key order.
type comparedRows struct {
	operator.Rows
	original *catalog.Table
	id       object.ID // id of the current row's original; empty at the end
	values   []byte    // encoded columns of the current row
}

// orderedRows starts a scan of the table stored, which is the table original or its copy table.
func (c *tableCheck) orderedRows(original, stored *catalog.Table, span command.Span, parts []object.PartitionID) *comparedRows {
	program := projection.KeyAndColumns(original, projection.LiveColumns(original))
	program.KeyOrder = true
	for i := range original.PrimaryKey {
		program.OrderBy = append(program.OrderBy, command.SortKey{Column: i})
	}
	read := command.Read{
		Table: stored.ID, Schema: stored.Version, Spans: []command.Span{span}, PushdownExpr: command.EncodePushdownExpr(&program),
		Limit: -1,
	}
	return &comparedRows{Rows: c.sc.ScanPartitions(stored, read, len(program.Project), program.OrderBy, parts), original: original}
}

func (r *comparedRows) advance(ctx context.Context) error {
	row, ok, err := r.Next(ctx)
	if r.id = ""; ok {
		r.values = datum.AppendTuple(r.values[:0], row)
		r.id, err = plan.KeyOf(r.original, row)
	}
	return err
}
