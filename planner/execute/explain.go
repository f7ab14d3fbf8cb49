package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

// explain executes EXPLAIN. With ANALYZE, it runs the statement and discards its rows. Without ANALYZE, it only
// resolves and locates the statement's keys.
func (e *Execution) explain(ctx context.Context, x *plan.Explain) error {
	e.stats.BeginExplain(e.x.deps.Clock.Now, x.Analyze)
	e.stats.Explained().Planning = e.settings.Planning
	if x.Analyze {
		e.run.Watch = func(s plan.Stage, r operator.Rows) operator.Rows {
			return &timedRows{input: r, stats: e.stats, clock: e.x.deps.Clock, stage: s}
		}
	}
	var err error
	if x.Analyze {
		err = e.analyze(ctx, x.Plan)
	} else {
		err = e.explainWithoutRunning(ctx, x.Plan.Root)
	}
	if err != nil {
		return err
	}
	stats := e.stats.Explained()
	if !e.mayExplainLocations(stats.Objects) {
		stats.OmitLocations()
	}
	e.explainConstraints(stats, x.Plan.Root)
	if sizes, err := e.x.TableSizes(ctx); err == nil { // without sizes the plan shows estimates
		stats.Sizes = make(map[object.TableID]int64, len(sizes))
		for id, size := range sizes {
			stats.Sizes[id] = size.Objects
		}
	}
	lines, err := x.TextWithLimit(stats, func(bytes int) error {
		if err := e.env.Spend(int64(bytes)); err != nil {
			return err
		}
		return e.held.Add(ctx, int64(bytes))
	})
	if e.stats.EndExplain(); err != nil {
		return err
	}
	out := make([][]datum.Datum, len(lines))
	for i, line := range lines {
		value := datum.NewText(line)
		if x.Format == plan.JSONFormat {
			value = datum.NewJSON(line)
		}
		out[i] = []datum.Datum{value}
	}
	e.rows = &operator.BufferedRows{Rows: out}
	return nil
}

// mayExplainLocations reports whether EXPLAIN may show keys and partitions. These may be derived from the stored
// rows of any table that the statement reads or writes, so the role must be allowed to read all of those tables.
func (e *Execution) mayExplainLocations(objects []plan.ExplainedObject) bool {
	actor := e.actor()
	hidden := func(t *catalog.Table) bool { return t != nil && !t.IsView() && !actor.MayRead(t, catalog.WholeTable) }
	return !slices.ContainsFunc(e.plan.Tables, hidden) && !slices.ContainsFunc(objects, func(o plan.ExplainedObject) bool {
		return hidden(e.catalog().RowTable(o.ID.Table())) // foreign keys lead to tables that the plan does not list
	})
}

// explainConstraints records the multi-row constraints that a write affects, and whether each one involves other
// partitions.
func (e *Execution) explainConstraints(f *plan.ExecStats, root plan.Root) {
	if writesReferenceTable(root) {
		f.CrossPartitionConstraints = append(f.CrossPartitionConstraints, "the copies in all partitions")
	}
	c := e.constraints.affectedByRoot(root)
	if c == nil {
		return
	}
	for _, x := range c.indexes {
		if x.InGroup || choosesLocalKeys(e.catalog(), root, x) {
			f.LocalConstraints = append(f.LocalConstraints, x.Name)
		} else {
			f.CrossPartitionConstraints = append(f.CrossPartitionConstraints, x.Name)
		}
	}
	add := func(child *catalog.Table, k *catalog.ForeignKey) {
		list := &f.CrossPartitionConstraints
		if parent := e.catalog().TableByOID(k.Parent); parent != nil && (inOneGroup(child, parent, k) || parent.Placement.Replicated && !c.table.Placement.Replicated) {
			list = &f.LocalConstraints
		}
		if !slices.Contains(*list, k.Name) {
			*list = append(*list, k.Name)
		}
	}
	for _, k := range c.keys {
		add(c.table, k)
	}
	for _, r := range c.referrers {
		add(r.Table, r.Key)
	}
}

// inOneGroup reports whether each child row is always in the same placement group as the object through which the
// foreign key finds its parent.
func inOneGroup(child, parent *catalog.Table, k *catalog.ForeignKey) bool {
	group := child.Placement.Group
	if x, _ := parent.UniqueKey(k.ParentColumns); k.OID == child.Placement.Follow && (x == nil || plan.UsesGroupHints(parent, x)) {
		return true
	}
	if x, _ := parent.UniqueKey(k.ParentColumns); x != nil && !x.InGroup || group.Columns == 0 || group != parent.Placement.Group {
		return false
	}
	for i, column := range child.PrimaryKey[:group.Columns] {
		if at := slices.Index(k.Columns, column); at < 0 || k.ParentColumns[at] != parent.PrimaryKey[i] {
			return false
		}
	}
	return true
}

// analyze executes the plan of an EXPLAIN ANALYZE.
func (e *Execution) analyze(ctx context.Context, p *plan.Plan) error {
	start := e.x.deps.Clock.Now()
	if err := e.root(ctx, p.Root); err != nil {
		return err
	}
	rows := int64(0)
	for e.rows != nil {
		_, ok, err := e.rows.Next(ctx)
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		rows++
	}
	if err := e.finishCTEs(ctx); err != nil {
		return err
	}
	e.Close()
	if _, query := p.Root.(*plan.Query); !query {
		rows = e.writer.affected
	}
	e.stats.Explained().Rows = rows
	e.stats.Explained().Executing = e.x.deps.Clock.Now().Sub(start)
	return nil
}

// explainWithoutRunning collects the keys and partitions that an execution would start with.
func (e *Execution) explainWithoutRunning(ctx context.Context, root plan.Root) error {
	switch r := root.(type) {
	case *plan.Query:
		return e.explainStage(ctx, r.Stage)
	case *plan.Modify:
		return e.explainAccess(ctx, r.Access, true, false)
	case *plan.ModifyRows:
		return e.explainStage(ctx, r.Source)
	case *plan.Insert:
		return e.explainInsert(ctx, r)
	case *plan.ChangePlacementPolicy:
		return e.explainPolicyChange(ctx, r)
	case *plan.Move:
		if r.Partition == nil {
			moves, err := e.x.moves.DryRun(ctx, e.moveStatement(), r)
			e.stats.Explained().Moves = moves
			return err
		}
		barred, err := e.x.moves.CheckDestination(e.moveStatement(), r)
		if err != nil {
			return err
		}
		if barred != nil {
			e.settings.notice(plan.Notice{Code: pgerror.Warning, Message: "the statement would fail: " + barred.Message})
		}
		return e.explainAccess(ctx, r.Access, false, false)
	}
	return nil
}

func (e *Execution) explainStage(ctx context.Context, s plan.Stage) error {
	scan, ok := plan.FirstScan(s)
	if !ok {
		return nil
	}
	return e.explainAccess(ctx, scan.Access, scan.Lock == nil, e.scanner.readsCopy(scan))
}

// explainAccess resolves and locates the keys of an access. The keys stay unresolved if a prepared EXPLAIN lacks
// parameter values. Set the argument alone if this kind of statement contacts only the home partition when its key
// ranges have one. Otherwise key ranges are reported as contacting all partitions. Set copied if it reads a copy of a
// reference table.
func (e *Execution) explainAccess(ctx context.Context, a *plan.Access, alone, copied bool) error {
	if a.Entries != nil && e.tx == nil && e.scanner.snapshot == nil && e.settings.MaxStaleness == 0 { // the statement would run in a transaction
		e.tx = e.x.Begin(TransactionOptions{Memory: e.settings.Memory, Actor: e.settings.Actor})
		defer func() {
			e.tx.Rollback()
			e.tx = nil
		}()
	}
	if a.ByHintedKey() || a.ParentKeys != nil {
		e.scanner.attempt = localAttempt{access: a} // show the guess that an execution would start with
	}
	objects, err := e.scanner.objects(a, false)
	if err != nil {
		if p := pgerror.As(err); p != nil && p.Code == pgerror.UndefinedParameter {
			return nil
		}
		return err
	}
	e.stats.Resolved(len(objects.IDs), len(objects.Spans))
	t := a.Table
	if copied {
		t, objects = e.scanner.inLocalCopy(t, objects)
	}
	if objects.Spans != nil {
		if home := e.scanner.home(ctx, t, &objects); alone && home != 0 {
			e.stats.RecordHomeOnly(home)
			return nil
		}
		_, err := e.scanner.readable(t)
		return err
	}
	if len(objects.IDs) == 0 {
		return nil
	}
	return e.explainLocations(ctx, t, objects.IDs)
}

func (e *Execution) explainLocations(ctx context.Context, t *catalog.Table, ids []object.ID) error {
	var tr routing.Tracker
	if err := tr.Begin(ctx, e.x.router, e.stats, e.tx.writes(), t, ids); err != nil {
		return err
	}
	if err := tr.Locate(ctx); err != nil {
		return err
	}
	batches, err := tr.Batches(ctx, nil, len(ids))
	e.stats.RecordRound(t, tr.Items, batches)
	return err
}

// explainInsert computes and locates the rows of INSERT ... VALUES, unless that would consume sequence values.
func (e *Execution) explainInsert(ctx context.Context, n *plan.Insert) error {
	if n.Source != nil {
		return e.explainStage(ctx, n.Source)
	}
	if n.Table.IsView() || n.Table.HasRowTriggers(catalog.BeforeTrigger, catalog.InsertEvent) { // only the triggers know the keys
		return nil
	}
	var ids []object.ID
	noSerial := func(int) (int64, error) { return 0, internalError("sequences are not advanced by EXPLAIN") }
	for i := range min(len(n.Rows), plan.MaxExplainedObjects) {
		c, err := n.Build(&e.env, i, nil, nil, noSerial)
		if err != nil {
			ids = nil
			break
		}
		ids = append(ids, c.ID)
	}
	e.stats.Resolved(len(n.Rows), 0)
	if len(ids) == 0 {
		return nil
	}
	return e.explainLocations(ctx, n.Table, ids)
}

// timedRows records a stage's row count and time for EXPLAIN ANALYZE.
type timedRows struct {
	input operator.Rows
	stats *routing.Stats
	clock Clock
	stage plan.Stage
}

func (r *timedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	start := r.clock.Now()
	row, ok, err := r.input.Next(ctx)
	r.stats.RecordStage(r.stage, ok, r.clock.Now().Sub(start))
	return row, ok, err
}

func (r *timedRows) Close() {
	r.input.Close()
	if m, ok := r.input.(operator.UsageReporter); ok {
		r.stats.RecordUsage(r.stage, m.Used())
	}
}
