package execute

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/plan"
)

// modify executes UPDATE and DELETE.
func (wr *writer) modify(ctx context.Context, m *plan.Modify) error {
	if m.TriggersInlined {
		return wr.modifyPushedDown(ctx, m, nil)
	}
	return wr.withTriggers(ctx, m.Table, plan.TriggerEventOf(m.Kind), m.Assigned, func(triggers *trigger.Write) error {
		return wr.modifyPushedDown(ctx, m, afterRowSink(triggers))
	})
}

// modifyPushedDown lets the partitions find and change the rows. sink may be nil.
func (wr *writer) modifyPushedDown(ctx context.Context, m *plan.Modify, sink rowSink) error {
	objects, err := wr.e.scanner.objects(m.Access, true)
	matched := wr.e.scanner.snapshotOf(m.Table) != nil
	if err == nil && matched {
		objects, err = wr.matchInSnapshot(ctx, m, objects)
	}
	if err != nil {
		return err
	}
	if err = wr.modifyObjects(ctx, m, objects, matched, sink); !errors.Is(err, errMoreRows) {
		return err
	}
	if objects, err = wr.matchInSnapshot(ctx, m, objects); err != nil {
		return err
	}
	return wr.modifyObjects(ctx, m, objects, true, sink)
}

// modifyObjects updates or deletes objects. matched is true if they are the result of matchInSnapshot.
func (wr *writer) modifyObjects(ctx context.Context, m *plan.Modify, objects plan.ResolvedKeys, matched bool, sink rowSink) error {
	e := wr.e
	w := &writeOperation{ranges: keyRanges{spans: objects.Spans}}
	w.evaluation.failsOnMoreRows = e.tx != nil && e.tx.opts.ReadCommitted && !e.constraints.inReferentialAction // a referential action must reach all rows
	w.evaluation.restartsIfAbsent = matched && e.watchesRegrouping(m.Table)
	if err := w.prepare(ctx, e, m.Table, m.Kind, &m.Program, objects.IDs); err != nil {
		return err
	}
	w.updates.enabled = m.Kind == command.Update && e.x.moves.TriggersRelocation(m.Table, m.Program.Set)
	if e.tx == nil && returnsKeys(m, &objects, w.updates.enabled) {
		w.cmd.PushdownExpr, w.output.keyColumns = returnKeys(m.Program.PushdownExpr, m.Table), len(m.Table.PrimaryKey)
	}
	c := e.constraints.affectedBy(m.Table, m.Kind, m.Program.Set).withSink(m.Table, sink)
	if c != nil {
		c.requestColumns(w, m.Program.PushdownExpr)
	}
	w.output.wanted = m.Returning || c != nil
	e.locality().noteKeys(m.Table, &objects)
	e.stats.Resolved(len(objects.IDs), len(objects.Spans))
	e.x.traffic.Record(m.Table, &objects)
	if len(objects.IDs) == 0 && len(objects.Spans) == 0 {
		return e.scanner.attempt.check(m.Access, 0)
	}
	if len(objects.Spans) > 0 {
		w.cmd.Lookup = e.resolveLookup(m.Access)
	}
	if w.ranges.home = e.scanner.home(ctx, m.Table, &objects); w.ranges.home != 0 {
		w.cmd.Home = true
		e.stats.RecordHomeOnly(w.ranges.home)
	}
	if err := w.run(ctx); err != nil {
		return err
	}
	if err := e.scanner.attempt.check(m.Access, max(w.affected, w.existing)); err != nil {
		return err
	}
	if err := w.finish(ctx, e, c, nil); err != nil {
		return err
	}
	if m.Returning {
		e.rows = w.output.returning(len(m.Program.Project))
	}
	return nil
}

// matchInSnapshot returns the ids of the objects in o that match a READ COMMITTED statement's filter. It reads the
// snapshot that the statement's subqueries use, or the latest state if the statement has no snapshot. The filter is
// evaluated again once the objects are locked.
func (wr *writer) matchInSnapshot(ctx context.Context, m *plan.Modify, o plan.ResolvedKeys) (found plan.ResolvedKeys, err error) {
	e := wr.e
	if o = e.scanner.idsAsRanges(m.Table, o); len(o.Spans) == 0 {
		return found, nil
	}
	program := projectKeyAndColumns(m.Table, nil)
	if program.Filter, err = withoutVolatile(m.Program.Filter); err != nil {
		return found, err
	}
	read := command.Read{
		Table: m.Table.ID, Schema: m.Table.Version, Spans: o.Spans, Lookup: e.resolveLookup(m.Access),
		PushdownExpr: command.EncodePushdownExpr(&program), Context: e.context(&m.Program), Limit: -1, ChunkBytes: e.x.cfg.ChunkBytes,
	}
	scan, err := e.scanner.scanHome(m.Table, read, len(program.Project), nil, &o)
	if err != nil {
		return found, err
	}
	defer scan.Close()
	scan.useSnapshot(e.scanner.snapshot)
	for {
		row, ok, err := scan.Next(ctx)
		if err != nil {
			return found, err
		}
		if !ok {
			found.IDs, err = interrupt.Sorted(ctx, slices.Values(found.IDs), cmp.Compare[object.ID])
			return found, err
		}
		id, err := plan.KeyOf(m.Table, row)
		if err != nil {
			return found, err
		}
		if err := e.held.Add(ctx, insertRowOverhead+int64(len(id))); err != nil {
			return found, err
		}
		found.IDs = append(found.IDs, id)
	}
}

// returnsKeys reports whether partitions must return the keys of the objects that they delete or update, so that
// the ids can be released or relocated.
func returnsKeys(m *plan.Modify, objects *plan.ResolvedKeys, replaces bool) bool {
	if m.Table.Placement.Static {
		return false
	}
	return m.Kind == command.Delete && objects.Spans != nil && !m.Table.Grouped() || replaces && (objects.Spans != nil || m.Program.Filter != nil)
}

// returnKeys encodes a write's pushed-down expression with the primary key appended to its projection.
func returnKeys(p command.PushdownExpr, t *catalog.Table) []byte {
	p.Project = withKey(p.Project, t)
	return command.EncodePushdownExpr(&p)
}
