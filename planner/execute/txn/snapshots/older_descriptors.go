package snapshots

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// A schema change that does not wait for readers can commit after a transaction has taken its snapshot. Statements are planned
// with the new descriptor, so that writes maintain the new indexes and fire the new triggers. This file lets those plans read
// the snapshot, which has the old descriptor.

// MayLackIndex reports whether index x of t may have been incomplete when a transaction took the snapshot. s may be
// nil. For a local index without value columns, partitions decide this themselves.
func (s *Snapshot) MayLackIndex(t *catalog.Table, x *catalog.Index) bool {
	if s == nil || s.PerStatement {
		return false
	}
	old := s.earlier.Tables.Get(t.ID)
	isComplete := func(o catalog.Index) bool {
		return o.OID == x.OID && o.Entries == x.Entries && !o.Building && slices.Equal(o.ValueColumns(), x.ValueColumns())
	}
	return old == nil || !slices.ContainsFunc(old.Indexes, isComplete)
}

// Predates reports whether a transaction may have taken the snapshot before the commit of a change that keeps plans with t from
// reading older rows. The partitions cannot tell, because they get the descriptors of a change before it commits.
func (s *Snapshot) Predates(t *catalog.Table) bool {
	if s.PerStatement {
		return false
	}
	old := s.earlier.TableByOID(t.OID)
	if old == nil {
		return false
	}
	return old.ID < t.ID.Original() || old.Version < t.Version && t.Allows(old.Version) == catalog.NoAccess
}

// ForTable returns the snapshot for reads that were planned with t.
func (s *Snapshot) ForTable(t *catalog.Table) routing.Snapshot {
	if s.PerStatement || t.Compatible.Reads == 0 && !s.Predates(t) {
		return s
	}
	return tableSnapshot{s, t}
}

// tableSnapshot is a snapshot whose partitions may have older descriptors of a table.
type tableSnapshot struct {
	*Snapshot
	table *catalog.Table
}

// beforeMoves returns the descriptor that t had when a transaction took the snapshot, if moves have since changed the list of its
// partitions. Otherwise it returns nil.
func (s *Snapshot) beforeMoves(t *catalog.Table) *catalog.Table {
	if s.PerStatement || t.Compatible.Ranges == 0 {
		return nil
	}
	if old := s.earlier.Tables.Get(t.ID); old != nil && old.Version < t.Compatible.Ranges && t.Allows(old.Version) != catalog.NoAccess {
		return old
	}
	return nil
}

// Read repeats a rejected read with an older version, if the partition's descriptor is equivalent for readers.
func (s tableSnapshot) Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	t := s.table
	if s.Predates(t) {
		return &command.ReadChunk{Rejection: &command.Rejection{Reason: command.SchemaNew}}, nil
	}
	if old := s.beforeMoves(t); old != nil {
		return s.readAs(ctx, p, r, old.Version, old.Compatible.Ranges)
	}
	chunk, err := s.Snapshot.Read(ctx, p, r)
	if err != nil || chunk.Rejection == nil || chunk.Rejection.Reason != command.SchemaNew || t.Allows(chunk.Rejection.Schema) == catalog.NoAccess {
		return chunk, err
	}
	return s.readAs(ctx, p, r, chunk.Rejection.Schema, t.Compatible.Ranges)
}

// readAs adapts a read to an older version of the table. ranges is the Compatibility.Ranges of the descriptor from which the
// partitions were listed. A partition rejects the read if it has another list.
func (s tableSnapshot) readAs(ctx context.Context, p object.PartitionID, r *command.Read, version, ranges object.SchemaVersion) (*command.ReadChunk, error) {
	t := s.table
	older, columns := *r, t.ColumnsAt(version)
	older.Schema = max(oldestVersionWith(t, columns), ranges) // version itself may belong to a change that was rolled back
	if columns < len(t.Columns) {
		program, _, err := command.DecodePushdownExprContext(ctx, r.PushdownExpr)
		if err != nil {
			return nil, err
		}
		if len(program.Joins) > 0 { // this makes the caller read the tables separately
			return &command.ReadChunk{Rejection: &command.Rejection{Reason: command.GroupsMoving}}, nil
		}
		if err := removeColumns(program, columns, len(t.Columns)); err != nil {
			return nil, err
		}
		older.PushdownExpr = command.EncodePushdownExpr(program)
	}
	again, err := s.Snapshot.Read(ctx, p, &older)
	if err == nil && again.Rejection != nil && again.Rejection.Reason == command.SchemaOld { // planning again would not help
		return &command.ReadChunk{Rejection: &command.Rejection{Reason: command.SchemaNew}}, nil
	}
	return again, err
}

// oldestVersionWith returns the oldest version that can read t and has the given number of columns.
func oldestVersionWith(t *catalog.Table, columns int) object.SchemaVersion {
	version := t.Compatible.Reads
	for _, w := range t.Compatible.Widenings {
		if w.ColumnsBefore < columns {
			version = w.Version
		}
	}
	return version
}

// removeColumns adapts a read without joins to rows that lack the columns from start up to end. Those columns become NULL.
func removeColumns(p *command.PushdownExpr, start, end int) (err error) {
	renumber := func(e expr.Expr) (expr.Expr, error) {
		switch c, ok := e.(*expr.Column); {
		case !ok || c.Index < start:
			return e, nil
		case c.Index < end:
			return expr.NewConst(datum.Null, c.Type()), nil
		default:
			return c.At(c.Index - (end - start)), nil
		}
	}
	adapt := func(list ...expr.Expr) []expr.Expr {
		for i, e := range list {
			if e != nil && err == nil {
				list[i], err = expr.Rewrite(e, renumber)
			}
		}
		return list
	}
	p.Filter, p.Project, p.GroupBy = adapt(p.Filter)[0], adapt(p.Project...), adapt(p.GroupBy...)
	for i, a := range p.Aggregates {
		p.Aggregates[i] = a.WithExprs(adapt(a.Exprs()...))
	}
	return err
}
