package dml

import (
	"bytes"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/changelist"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// This file adds the changes of published tables to the transaction's txn.ChangeList. A write without a transaction needs none,
// because it changes each row once, and the partitions record those changes.

// NeedsChangeList reports whether a statement that has no transaction must begin one, because the records of the partitions would
// lack the order of its rows or the options of its TRUNCATE.
func (wr *Writer) NeedsChangeList() bool {
	if wr.Tx != nil {
		return false
	}
	isPublished := func(t *catalog.Table) bool {
		return t != nil && wr.svc.deps.Txns.HasChangeList(wr.Settings.Database, t)
	}
	switch root := wr.Plan.ExecutedPlan().Root.(type) {
	case *plan.Insert:
		return (root.Source != nil || len(root.Rows) > 1) && isPublished(root.Table)
	case *plan.Truncate:
		return (root.Cascade || root.Spec.RestartIdentity) &&
			slices.ContainsFunc(root.Spec.Tables, func(ref catalog.TableRef) bool { return isPublished(wr.Catalog().Tables.Get(ref.ID)) })
	}
	return false
}

// publishes must be called before a write to t. It reports whether the write must pass its changes to publish.
func (wr *Writer) publishes(t *catalog.Table) bool {
	return wr.Tx != nil && wr.Purpose != stmt.TableRewrite && wr.Tx.Changes.Track(t)
}

// errPublishedMeanwhile is the error of a write that has not collected its changes, although the change list needs them.
func errPublishedMeanwhile(t *catalog.Table) error {
	return pgerror.NotSupported("publishing table %q from within a statement that writes it", t.Name)
}

func (wr *Writer) publishRows(ctx context.Context, t *catalog.Table, changes []constraint.RowChange) error {
	indexes, err := indexesWithRoutines(t)
	if err != nil {
		return err
	}
	for i, row := range changes {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		c, err := wr.Tx.Changes.Encode(t, row.Old, row.New)
		if err != nil {
			return err
		}
		for _, n := range indexes {
			if c.Values, err = wr.appendIndexValues(c.Values, n, row); err != nil {
				return err
			}
		}
		if err := wr.publish(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// indexesWithRoutines returns the indexes whose values belong in a changelist.Entry.
func indexesWithRoutines(t *catalog.Table) (list []*globalindex.Index, _ error) {
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !x.Unique || x.Deferrable || x.Routines() == nil {
			continue
		}
		n, err := globalindex.New(t, t.BareIndex(x))
		if err != nil {
			return nil, err
		}
		list = append(list, n)
	}
	return list, nil
}

// appendIndexValues appends the values that a change releases and takes in an index.
func (wr *Writer) appendIndexValues(dst []changelist.IndexValue, n *globalindex.Index, c constraint.RowChange) ([]changelist.IndexValue, error) {
	isChanged := func(column int) bool {
		return !bytes.Equal(datum.AppendDatum(nil, c.Old[column]), datum.AppendDatum(nil, c.New[column]))
	}
	if c.Old != nil && c.New != nil && !slices.ContainsFunc(n.Def.Reads, isChanged) {
		return dst, nil
	}
	for i, row := range [][]datum.Datum{c.Old, c.New} {
		id, _, err := n.Entry(&wr.Env, row)
		if err != nil {
			return nil, err
		} else if id != "" {
			dst = append(dst, changelist.IndexValue{Index: n.Def.OID, Releases: i == 0, ID: id})
		}
	}
	return dst, nil
}

func (wr *Writer) publish(ctx context.Context, c txn.RowChange) error {
	if wr.heldChanges != nil {
		*wr.heldChanges = append(*wr.heldChanges, c)
		return nil
	}
	if wr.listedAs == nil {
		wr.listedAs = new(txn.Statement)
	}
	return wr.Tx.Changes.Add(ctx, wr.listedAs, c)
}

// publishInOrder calls write, which writes one batch of rows kind by kind, and publishes them in the order of the statement instead.
// order has the kind of each row. write must not run other statements that write.
func publishInOrder[Kind comparable](ctx context.Context, wr *Writer, order []Kind, kindOf func(txn.RowChange) Kind, write func() error) error {
	var held []txn.RowChange
	outer := wr.heldChanges
	wr.heldChanges = &held
	err := write()
	wr.heldChanges = outer
	if err != nil || held == nil {
		return err
	}
	byKind := make(map[Kind][]txn.RowChange)
	for _, c := range held {
		byKind[kindOf(c)] = append(byKind[kindOf(c)], c)
	}
	left := len(held)
	for _, kind := range order {
		if next := byKind[kind]; len(next) > 0 { // ON CONFLICT may have skipped rows
			byKind[kind] = next[1:]
			left--
			if err := wr.publish(ctx, next[0]); err != nil {
				return err
			}
		}
	}
	if left > 0 {
		return pgerror.New(pgerror.InternalError, "a batch of %d rows has made %d changes", len(order), len(held))
	}
	return nil
}
