package execute

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// explain executes EXPLAIN. With ANALYZE, it runs the statement and discards its rows. Without ANALYZE, it only
// resolves and locates the statement's keys.
func (e *Execution) explain(ctx context.Context, x *plan.Explain) error {
	e.st.Stats.BeginExplain(e.x.deps.Clock.Now, x.Analyze)
	e.st.Stats.Explained().Planning = e.st.Settings.Planning
	if x.Analyze {
		e.st.Run.Watch = func(s plan.Stage, r operator.Rows) operator.Rows {
			return &timedRows{input: r, stats: e.st.Stats, clock: e.x.deps.Clock, stage: s}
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
	stats := e.st.Stats.Explained()
	if !e.mayExplainLocations(stats.Objects) {
		stats.OmitLocations()
		stats.Node = ""
		if x.PassesHiddenRows {
			stats.OmitRowCounts()
		}
	}
	stored := slices.DeleteFunc(slices.Clone(e.st.Plan.Tables), (*catalog.Table).IsView)
	stats.TablesTogether = len(e.st.Catalog().PartitionsOf(stored...)) == 1
	e.explainConstraints(stats, x.Plan.Root)
	if len(stored) > 0 {
		uncounted := waits.CountRoundTrips(ctx, 0)                        // these calls must not make a delegated statement seem misplaced
		sizes, _ := e.x.TableSizes(uncounted, status.TableIDs(stored)...) // without sizes the plan shows estimates
		stats.Sizes = make(map[object.TableID]int64, len(sizes))
		for id, size := range sizes {
			stats.Sizes[id] = size.Objects
		}
	}
	lines, err := x.TextWithLimit(stats, func(bytes int) error {
		if err := e.st.Env.Spend(int64(bytes)); err != nil {
			return err
		}
		return e.st.Held.Add(ctx, int64(bytes))
	})
	if e.st.Stats.EndExplain(); err != nil {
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
	e.st.Rows = &operator.BufferedRows{Rows: out}
	return nil
}

// mayExplainLocations reports whether EXPLAIN may show keys and partitions. These may be derived from the stored
// rows of any table that the statement reads or writes, so the role must be allowed to read all of those tables.
func (e *Execution) mayExplainLocations(objects []plan.ExplainedObject) bool {
	actor := e.st.Actor()
	hidden := func(t *catalog.Table) bool { return t != nil && !t.IsView() && !actor.MayRead(t, catalog.WholeTable) }
	return !slices.ContainsFunc(e.st.Plan.Tables, hidden) && !slices.ContainsFunc(objects, func(o plan.ExplainedObject) bool {
		return hidden(e.st.Catalog().RowTable(o.ID.Table())) // foreign keys lead to tables that the plan does not list
	})
}

// explainConstraints records the multi-row constraints that a write affects, and whether each one involves other
// partitions.
func (e *Execution) explainConstraints(f *plan.ExecStats, root plan.Root) {
	if writesReferenceTable(root) {
		f.CrossPartitionConstraints = append(f.CrossPartitionConstraints, "the copies in all partitions")
	}
	c := e.writer.Constraints.AffectedByRoot(root)
	if c == nil {
		return
	}
	together := func(a, b *catalog.Table) bool {
		return a.Placement.IsAuto() && len(e.st.Catalog().PartitionsOf(a, b)) == 1
	}
	for _, x := range c.Indexes {
		if x.InGroup || together(c.Table, c.Table) || dml.ChoosesLocalKeys(e.st.Catalog(), root, x) {
			f.LocalConstraints = append(f.LocalConstraints, x.Name)
		} else {
			f.CrossPartitionConstraints = append(f.CrossPartitionConstraints, x.Name)
		}
	}
	add := func(child *catalog.Table, k *catalog.ForeignKey) {
		list := &f.CrossPartitionConstraints
		if parent := e.st.Catalog().TableByOID(k.Parent); parent != nil &&
			(together(child, parent) || inOneGroup(child, parent, k) || parent.Placement.Replicated && !c.Table.Placement.Replicated) {
			list = &f.LocalConstraints
		}
		if !slices.Contains(*list, k.Name) {
			*list = append(*list, k.Name)
		}
	}
	for _, k := range c.Keys {
		add(c.Table, k)
	}
	for _, r := range c.Referrers {
		add(r.Table, r.Key)
	}
}

// inOneGroup reports whether each child row is always in the same placement group as the object through which the
// foreign key finds its parent.
func inOneGroup(child, parent *catalog.Table, k *catalog.ForeignKey) bool {
	group := child.Placement.Group
	if x, _ := parent.UniqueKey(k.ParentColumns); (k.OID == child.Placement.Follow || k.RoutesSearches()) && (x == nil || parent.PlacedByParent(x) || plan.UsesGroupHints(parent, x)) {
		return true
	}
	if x, _ := parent.UniqueKey(k.ParentColumns); x != nil && !x.InGroup || !child.Grouped() || group != parent.Placement.Group {
		return false
	}
	return child.EquatesGroups(k, parent)
}

// analyze executes the plan of an EXPLAIN ANALYZE.
func (e *Execution) analyze(ctx context.Context, p *plan.Plan) error {
	start := e.x.deps.Clock.Now()
	if err := e.root(ctx, p.Root); err != nil {
		return err
	}
	e.committed = e.TookEffect()
	rows := int64(0)
	for e.st.Rows != nil {
		_, ok, err := e.st.Rows.Next(ctx)
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		rows++
	}
	if err := e.writer.Finish(ctx); err != nil {
		return err
	}
	e.Close()
	if _, query := p.Root.(*plan.Query); !query {
		rows = e.st.Affected
	}
	e.st.Stats.Explained().Rows = rows
	if ds := e.x.deps.Delegations; ds != nil && len(e.startCatalog.Cluster.Nodes) > 1 {
		stats := e.st.Stats.Explained()
		stats.Node, stats.NetworkRounds = ds.Self(), waits.RoundTripsOf(ctx).Count()
	}
	e.st.Stats.Explained().Executing = e.x.deps.Clock.Now().Sub(start)
	return nil
}

// errAfterExplainedWrite converts an error that follows the commit of EXPLAIN ANALYZE. Any SQLSTATE other than 40003 would
// claim that the statement had no effect.
func errAfterExplainedWrite(ctx context.Context, err error) error {
	cause := pgerror.From(interrupt.Cause(ctx, err))
	return pgerror.New(pgerror.StatementCompletionUnknown, "could not return the plan of the statement: %s", cause.Message).
		WithDetail("The statement's writes have taken effect.")
}

// explainWithoutRunning collects the keys and partitions that an execution would start with. It runs no subquery and no
// routine, and omits the keys that depend on one. Only the dry run of a MOVE reads rows, if that has no effect.
func (e *Execution) explainWithoutRunning(ctx context.Context, root plan.Root) error {
	_, moves := root.(*plan.Move)
	if p := e.st.Plan; !moves || p.CallsVolatile || p.Routines.MayWrite() || p.Root.(*plan.Explain).Plan.LockOf(nil) != nil {
		e.st.DisableCalls()
	}
	if err := e.resolveForExplain(ctx, root); !errors.Is(err, stmt.ErrCallsDisabled) {
		return err
	}
	e.st.Stats.Explained().KeysUnknown = true
	return nil
}

func (e *Execution) resolveForExplain(ctx context.Context, root plan.Root) error {
	switch r := root.(type) {
	case *plan.Query:
		return e.writer.Scanner.ExplainStage(ctx, r.Stage)
	case *plan.Modify:
		return e.writer.Scanner.ExplainAccess(ctx, r.Access, true, false)
	case *plan.ModifyRows:
		return e.writer.Scanner.ExplainStage(ctx, r.Source)
	case *plan.Insert:
		return e.explainInsert(ctx, r)
	case *plan.ChangePlacementPolicy:
		return e.explainPolicyChange(ctx, r)
	case *plan.Move:
		if r.Node != "" {
			return e.writer.Scanner.ExplainAccess(ctx, r.Access, false, false)
		}
		if r.Partition == nil {
			moves, err := e.x.moves.DryRun(ctx, moveStatement(&e.writer.Scanner), r)
			e.st.Stats.Explained().Moves = moves
			return err
		}
		barred, err := e.x.moves.CheckDestination(moveStatement(&e.writer.Scanner), r)
		if err != nil {
			return err
		}
		if barred != nil {
			e.st.Settings.Notify(plan.Notice{Code: pgerror.Warning, Message: "the statement would fail: " + barred.Message})
		}
		return e.writer.Scanner.ExplainAccess(ctx, r.Access, false, false)
	}
	return nil
}

// explainInsert computes and locates the rows of INSERT ... VALUES, unless that would have an effect, such as consuming
// sequence values.
func (e *Execution) explainInsert(ctx context.Context, n *plan.Insert) error {
	if n.Source != nil {
		return e.writer.Scanner.ExplainStage(ctx, n.Source)
	}
	if n.Table.IsView() || n.Table.HasRowTriggers(catalog.BeforeTrigger, catalog.InsertEvent) { // only the triggers know the keys
		return nil
	}
	var ids []object.ID
	noSerial := func(int) (int64, error) { return 0, errors.New("execute: sequences are not advanced by EXPLAIN") }
	for i := range min(len(n.Rows), plan.MaxExplainedObjects) {
		if slices.ContainsFunc(n.Rows[i], expr.HasVolatileSessionCall) {
			ids = nil
			break
		}
		c, err := n.Build(&e.st.Env, i, nil, nil, noSerial)
		if err != nil {
			ids = nil
			break
		}
		ids = append(ids, c.ID)
	}
	e.st.Stats.Resolved(len(n.Rows), 0)
	if len(ids) == 0 {
		return nil
	}
	return e.writer.Scanner.ExplainLocations(ctx, n.Table, ids)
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

// explainPolicyChange tries the new version of a placement policy for EXPLAIN.
func (e *Execution) explainPolicyChange(ctx context.Context, c *plan.ChangePlacementPolicy) (err error) {
	if e.x.deps.TryPolicy == nil {
		return pgerror.NotSupported("EXPLAIN of ALTER PLACEMENT POLICY")
	}
	if e.st.Stats.Explained().Trial, err = e.x.deps.TryPolicy(ctx, c.Change.Policy, e.writer.Scanner.NewRowSampler()); err != nil {
		return interrupt.Cause(ctx, err)
	}
	return nil
}
