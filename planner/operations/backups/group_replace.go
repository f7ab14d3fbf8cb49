package backups

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/queue"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// maxReplaceAttempts limits the transactions of a restore in place.
const maxReplaceAttempts = 10

// replaceGroup restores a placement group in place. Its error is suitable for the client.
func (r *restoreRun) replaceGroup(ctx context.Context, req *GroupRequest) error {
	if err := r.readGroup(ctx, req); err != nil {
		return clientError(ctx, "RESTORE", err)
	}
	var delay backoff.Exponential
	for attempt := 1; ; attempt++ {
		err := (&replacement{restoreRun: r}).run(ctx, req)
		if err == nil || pgerror.HasCode(err, pgerror.StatementCompletionUnknown) {
			return err
		}
		transient := routing.Interrupted(err) || pgerror.HasCode(err, pgerror.DeadlockDetected)
		if !transient || attempt == maxReplaceAttempts || !backoff.Sleep(ctx, delay.Next(10*time.Millisecond, time.Second)) {
			return clientError(ctx, "RESTORE", err)
		}
	}
}

// readGroup fills the excerpt. It precedes the locks, because reading a large backup takes a long time.
func (r *restoreRun) readGroup(ctx context.Context, req *GroupRequest) error {
	restored, err := r.restoredGroup(req)
	if err != nil {
		return err
	}
	if r.excerpt, err = r.newExcerpt(ctx, restored, r.session.Settings); err != nil {
		return err
	}
	if err := (&replacement{restoreRun: r}).resolve(ctx, req); err != nil { // reject a changed schema early
		return err
	}
	for _, t := range restored.tables {
		r.tables = append(r.tables, newRestoredTable(t, nil))
	}
	err = r.fillExcerpt(ctx)
	r.loadedRows = r.excerpt.groupRows
	return err
}

// replacement is one attempt to replace the rows of a placement group by those of the excerpt. DESIGN.md explains its steps.
type replacement struct {
	*restoreRun
	current *group
	matches []tableMatch
	wr      *dml.Writer
	changes []*queue.Queue[constraint.RowChange] // for each of matches

	inserted, updated, deleted int64
}

// resolve finds the group and its tables in the latest catalog.
func (p *replacement) resolve(ctx context.Context, req *GroupRequest) (err error) {
	if err := p.deps.Oracle.Refresh(ctx); err != nil {
		return err
	}
	snap := p.deps.Oracle.Catalog()
	if p.current, err = p.currentGroup(snap, req); err != nil {
		return err
	}
	p.matches, err = p.matchTables(snap, p.current, p.excerpt.group)
	return err
}

func (p *replacement) run(ctx context.Context, req *GroupRequest) error {
	if err := p.resolve(ctx, req); err != nil {
		return err
	}
	tx := p.session.Begin()
	defer tx.Rollback()
	p.wr = p.deps.Executor.DML().Open(ctx, stmt.Spec{Settings: p.session.Settings, Tx: tx, Role: stmt.AsTableOwner})
	defer p.wr.Close()
	for _, step := range []func(context.Context) error{p.lock, p.compare, p.write} {
		if err := step(ctx); err != nil {
			return p.wr.ToClient(err)
		}
	}
	notices, err := p.sequenceWarnings(ctx)
	if err != nil {
		return err
	}
	p.progress.begin("committing", "", 0)
	if err := tx.Commit(ctx); err != nil {
		return err
	}
	for _, n := range append(notices, p.summary()) {
		p.session.Settings.Notify(n)
	}
	return nil
}

func (p *replacement) currentTables() (tables []*catalog.Table) {
	for _, m := range p.matches {
		tables = append(tables, m.Table)
	}
	return tables
}

// lock excludes the group's writers, including those of rows that do not exist yet.
func (p *replacement) lock(ctx context.Context) error {
	p.progress.begin("waiting for transactions", "", 0)
	tx := p.wr.Tx
	if err := tx.BeginStatement(ctx, p.wr.Plan, p.session.Settings.LockTimeout); err != nil {
		return err
	}
	var spans []command.Span
	for _, m := range p.matches {
		if err := tx.Tables().UseRelatedTable(ctx, m.Table, lockmode.RowExclusive); err != nil {
			return err
		}
		spans = append(spans, p.current.span(m.Table))
	}
	return tx.Locks.LockEverywhere(ctx, spans, command.ForUpdate, p.currentTables()...)
}

// compare fills p.changes. The locks keep its snapshot current.
func (p *replacement) compare(ctx context.Context) error {
	p.progress.begin("comparing rows", "rows", 0)
	export, err := p.deps.Executor.Scans().BeginExport(ctx, p.currentTables()...)
	if err != nil {
		return err
	}
	defer export.Close()
	settings := p.session.Settings
	sorter := extsort.New(settings.Memory, settings.Disk, settings.WorkMemBytes())
	defer sorter.Close()
	for i := range p.matches {
		m := &p.matches[i]
		if err := p.sortVersions(ctx, m, export, sorter); err != nil {
			return err
		}
		changes, err := p.collectChanges(ctx, m, sorter)
		if err != nil {
			return err
		}
		p.changes = append(p.changes, changes)
	}
	return nil
}

// These are the first bytes of the sorter's values.
const (
	currentVersion byte = iota
	restoredVersion
)

// sortVersions adds the current and the restored rows of a table to the sorter, with their IDs as keys.
func (p *replacement) sortVersions(ctx context.Context, m *tableMatch, export *scans.Export, sorter *extsort.Sorter) error {
	var value []byte
	adder := func(version byte) useRecord {
		return func(_ object.PartitionID, tuple []byte) error {
			row, err := datum.DecodeTuple(tuple, nil)
			if err != nil {
				return err
			}
			if version == restoredVersion {
				row = m.convert(row)
			}
			if err := p.wr.Catalog().ExtendRow(m.Table, row); err != nil {
				return err
			}
			id, err := plan.IDOf(m.Table, row)
			if err != nil {
				return err
			}
			if value = datum.AppendTuple(append(value[:0], version), row); sorter.Add([]byte(id), value) {
				return nil
			}
			return sorter.Spill(ctx)
		}
	}
	if err := p.excerpt.rows(ctx, m.restored.OID, adder(restoredVersion)); err != nil {
		return err
	}
	partitions := p.deps.Oracle.Catalog().Partitions // not older than the snapshot
	return scanRows(ctx, export, m.Table, p.current.span(m.Table), partitions, adder(currentVersion), p.progress.add)
}

// collectChanges drains the sorter, and returns the rows whose versions differ.
func (p *replacement) collectChanges(ctx context.Context, m *tableMatch, sorter *extsort.Sorter) (*queue.Queue[constraint.RowChange], error) {
	generated, err := plan.ImmutableGeneratedValues(m.Table)
	if err != nil {
		return nil, err
	}
	changes := queue.New(p.wr.Queues(), changeCodec{})
	var id string
	var change constraint.RowChange
	finishRow := func() error {
		c := change
		change = constraint.RowChange{}
		switch {
		case c.Old == nil && c.New == nil, c.Keeps(m.columns):
			return nil
		case c.New == nil:
			p.deleted++
			return changes.Add(ctx, c)
		case c.Old == nil:
			p.inserted++
			p.wr.RenewHiddenKey(m.Table, c.New)
		default:
			p.updated++
		}
		p.session.Settings.Values.Release()
		if _, err := generated.Compute(&p.wr.Env, m.Table, c.New); err != nil {
			return err
		}
		return changes.Add(ctx, c)
	}
	err = sorter.Drain(ctx, func(key, value []byte) (err error) {
		if string(key) != id {
			if err := finishRow(); err != nil {
				return err
			}
			id = string(key)
		}
		switch {
		case value[0] == currentVersion:
			change.Old, err = datum.DecodeTuple(value[1:], nil)
		case change.New == nil:
			change.New, err = datum.DecodeTuple(value[1:], nil)
		default:
			err = p.source.errInvalid(rowsFile(m.restored.OID), "two rows of table \"%s\" have the same key", m.Name)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return changes, finishRow()
}

type changeCodec struct{}

func (changeCodec) Bytes(c constraint.RowChange) int64 {
	return operator.RowBytes(c.Old) + operator.RowBytes(c.New)
}

func (changeCodec) Encode(e *queue.Encoder, c constraint.RowChange) {
	e.Row(c.Old)
	e.Row(c.New)
}

func (changeCodec) Decode(d *queue.Decoder) constraint.RowChange {
	return constraint.RowChange{Old: d.Row(), New: d.Row()}
}

// changePass processes a batch of the changes of a table.
type changePass func(context.Context, *catalog.Table, []constraint.RowChange) error

// write applies p.changes to the transaction.
func (p *replacement) write(ctx context.Context) error {
	for _, pass := range []struct {
		phase string
		apply changePass
	}{
		{"deleting rows", p.wr.DeleteOldVersions},
		{"loading rows", p.wr.CreateNewVersions},
		{"checking foreign keys", p.wr.Constraints.CheckReplaced},
	} {
		p.progress.begin(pass.phase, "rows", p.inserted+p.updated+p.deleted)
		for i, m := range p.matches {
			if err := p.inBatches(ctx, m.Table, p.changes[i], pass.apply); err != nil {
				return p.wr.NoteError(m.Table, err)
			}
		}
	}
	return nil
}

// inBatches applies a pass to the changes of a table. The transaction may spill after each batch.
func (p *replacement) inBatches(ctx context.Context, t *catalog.Table, changes *queue.Queue[constraint.RowChange], apply changePass) error {
	var batch []constraint.RowChange
	var bytes int64
	flush := func() error {
		if batch == nil {
			return nil
		}
		err := p.wr.Constraints.InBatch(ctx, func() error {
			if err := p.wr.Held.Add(ctx, bytes); err != nil {
				return err
			}
			return apply(ctx, t, batch)
		})
		p.progress.add(len(batch))
		batch, bytes = nil, 0
		return err
	}
	err := changes.Each(ctx, func(c constraint.RowChange) error {
		batch = append(batch, c)
		bytes += changeCodec{}.Bytes(c)
		if len(batch) < scans.RowsPerBatch(t) && bytes < scans.BatchBytes {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}

// sequenceWarnings reports the sequences that have not reached the values of the written rows yet. It changes no sequence, because
// other placement groups are using them.
func (p *replacement) sequenceWarnings(ctx context.Context) (warnings []plan.Notice, _ error) {
	for i, m := range p.matches {
		for column, c := range m.Columns {
			d := p.wr.Catalog().SequenceOf(&c)
			if d == nil || !c.Type.IsInteger() || d.Sequence.Cycle || p.changes[i].Len() == 0 {
				continue
			}
			at, err := p.deps.Oracle.SequencePosition(ctx, d.OID)
			if err != nil {
				return nil, err
			}
			ahead := false
			err = p.changes[i].Each(ctx, func(change constraint.RowChange) error {
				if change.New != nil && !change.New[column].IsNull() {
					order := cmp.Compare(change.New[column].Int(), at.Last)
					ahead = ahead || order == cmp.Compare(d.Sequence.Increment, 0) || order == 0 && !at.Called
				}
				return nil
			})
			if err != nil {
				return nil, err
			}
			if ahead {
				warnings = append(warnings, plan.Notice{
					Code: pgerror.Warning, Message: fmt.Sprintf("sequence \"%s\" has not reached the restored values of column \"%s\" of table \"%s\"", d.Name, c.Name, m.Name),
					Hint: "Advance it with setval, or it will repeat them.",
				})
			}
		}
	}
	return warnings, nil
}

// summary counts the changes, and lists the tables that the restore has left alone. It omits other schemas that are placement groups.
func (p *replacement) summary() plan.Notice {
	g := p.current
	n := plan.Notice{
		Code:    pgerror.SuccessfulCompletion,
		Message: fmt.Sprintf("restored %s: %d rows inserted, %d updated, %d deleted", g.label, p.inserted, p.updated, p.deleted),
	}
	var outside []string
	for _, t := range g.img.Tables {
		if otherSchemaGroup := t.InSchemaGroup() && t.Placement.Group.ID != g.id.Table(); !t.IsView() && !g.has(t) && !otherSchemaGroup {
			outside = append(outside, g.img.tableName(t))
		}
	}
	if outside != nil {
		n.Detail = "These tables are outside the placement group, and were not restored: " + listNames(outside) + "."
	}
	return n
}
