package execute

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// explain executes EXPLAIN. With ANALYZE, it runs the statement and discards its rows. Without ANALYZE, it only
// resolves and locates the statement's keys.
func (e *Execution) explain(ctx context.Context, x *plan.Explain) error {
	e.facts.details = newDetails(e.x.deps.Clock, x.Analyze)
	e.facts.f.Planning = e.settings.Planning
	if x.Analyze {
		facts := e.facts
		e.run.Watch = func(s plan.Stage, r operator.Rows) operator.Rows { return &timedRows{input: r, f: facts, stage: s} }
	}
	var err error
	if x.Analyze {
		err = e.analyze(ctx, x.Plan)
	} else {
		err = e.prepareFacts(ctx, x.Plan.Root)
	}
	if err != nil {
		return err
	}
	facts := e.facts.done()
	if !e.mayExplainLocations(facts.Objects) {
		facts.OmitLocations()
	}
	e.constraintFacts(facts, x.Plan.Root)
	if sizes, err := e.x.TableSizes(ctx); err == nil { // without sizes the plan shows estimates
		facts.Sizes = make(map[object.TableID]int64, len(sizes))
		for id, size := range sizes {
			facts.Sizes[id] = size.Objects
		}
	}
	lines, err := x.TextWithin(facts, func(bytes int) error {
		if err := e.env.Spend(int64(bytes)); err != nil {
			return err
		}
		return e.held.Add(ctx, int64(bytes))
	})
	if e.facts.details = nil; err != nil {
		return err
	}
	out := make([][]datum.Datum, len(lines))
	for i, line := range lines {
		out[i] = []datum.Datum{datum.NewText(line)}
	}
	e.rows = &operator.Kept{Rows: out}
	return nil
}

// mayExplainLocations reports whether EXPLAIN may show keys and partitions. They can come from stored rows of any table
// that the statement reads or writes, so the role must be able to read all of those tables.
func (e *Execution) mayExplainLocations(objects []plan.FactObject) bool {
	actor := e.actor()
	hidden := func(t *catalog.Table) bool { return t != nil && !t.IsView() && !actor.MayRead(t, catalog.WholeTable) }
	return !slices.ContainsFunc(e.plan.Tables, hidden) && !slices.ContainsFunc(objects, func(o plan.FactObject) bool {
		return hidden(e.catalog().RowTable(o.ID.Table())) // foreign keys lead to tables that the plan does not list
	})
}

// explainConstraints records the multi-row constraints that a write affects, and whether each one involves other
// partitions.
func (e *Execution) constraintFacts(f *plan.Facts, root plan.Root) {
	c := e.constraintsOfRoot(root)
	if c == nil {
		return
	}
	for _, x := range c.indexes {
		if x.InGroup {
			f.Together = append(f.Together, x.Name)
		} else {
			f.Apart = append(f.Apart, x.Name)
		}
	}
	add := func(child *catalog.Table, k *catalog.ForeignKey) {
		list := &f.Apart
		if parent := e.catalog().TableByOID(k.Parent); parent != nil && inOneGroup(child, parent, k) {
			list = &f.Together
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
	if x, _ := parent.UniqueKey(k.To); x != nil && !x.InGroup || group.Columns == 0 || group != parent.Placement.Group {
		return false
	}
	for i, column := range child.PrimaryKey[:group.Columns] {
		if at := slices.Index(k.Columns, column); at < 0 || k.To[at] != parent.PrimaryKey[i] {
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
	if err := e.finishChanges(ctx); err != nil {
		return err
	}
	e.Close()
	if _, query := p.Root.(*plan.Query); !query {
		rows = e.affected
	}
	e.facts.f.Rows = rows
	e.facts.f.Executing = e.x.deps.Clock.Now().Sub(start)
	return nil
}

// explainWithoutRunning collects the keys and partitions that an execution would start with.
func (e *Execution) prepareFacts(ctx context.Context, root plan.Root) error {
	switch r := root.(type) {
	case *plan.Query:
		return e.stageFacts(ctx, r.Stage)
	case *plan.Modify:
		return e.accessFacts(ctx, r.Access, true)
	case *plan.ModifyRows:
		return e.stageFacts(ctx, r.Source)
	case *plan.Insert:
		return e.insertFacts(ctx, r)
	case *plan.Move:
		if r.Partition == nil {
			return e.dryRun(ctx, r)
		}
		s, err := e.newMoveSearch(r)
		if err != nil {
			return err
		}
		if barred := pgerror.As(s.allowed(s.to, nil)); barred != nil {
			e.settings.notice(plan.Notice{Code: pgerror.Warning, Message: "the statement would fail: " + barred.Message})
		}
		return e.accessFacts(ctx, r.Access, false)
	}
	return nil
}

func (e *Execution) stageFacts(ctx context.Context, s plan.Stage) error {
	scan, ok := plan.ScanOf(s)
	if !ok {
		return nil
	}
	return e.accessFacts(ctx, scan.Access, scan.Lock == nil)
}

// explainAccess resolves and locates the keys of an access. The keys stay unresolved if a prepared EXPLAIN lacks
// parameter values. alone is true if the statement would ask only the home partition when all objects share one.
func (e *Execution) accessFacts(ctx context.Context, a *plan.Access, alone bool) error {
	if a.Entries != nil && e.tx == nil && e.snapshot == nil && e.settings.MaxStaleness == 0 { // the statement would run in a transaction
		e.tx = e.x.Begin(TransactionOptions{Memory: e.settings.Memory, Actor: e.settings.Actor})
		defer func() {
			e.tx.Rollback()
			e.tx = nil
		}()
	}
	objects, err := e.objects(a, false)
	if err != nil {
		if p := pgerror.As(err); p != nil && p.Code == pgerror.UndefinedParameter {
			return nil
		}
		return err
	}
	e.facts.resolved(len(objects.IDs), len(objects.Spans))
	if objects.Spans != nil {
		if home := e.home(ctx, a.Table, &objects); alone && home != 0 {
			e.facts.prefix(home)
			return nil
		}
		_, err := e.readable(a.Table)
		return err
	}
	if len(objects.IDs) == 0 {
		return nil
	}
	return e.locateFacts(ctx, a.Table, objects.IDs)
}

func (e *Execution) locateFacts(ctx context.Context, t *catalog.Table, ids []object.ID) error {
	var j job
	if err := j.begin(ctx, e.x, e.facts, e.tx, t, ids); err != nil {
		return err
	}
	if err := j.locate(ctx); err != nil {
		return err
	}
	groups, err := j.groups(ctx, nil, len(ids))
	e.facts.asked(t, j.items, groups)
	return err
}

// explainInsert computes and locates the rows of INSERT ... VALUES, unless that would consume sequence values.
func (e *Execution) insertFacts(ctx context.Context, n *plan.Insert) error {
	if n.Source != nil {
		return e.stageFacts(ctx, n.Source)
	}
	var ids []object.ID
	noSerial := func(int) (int64, error) { return 0, internalError("sequences are not advanced by EXPLAIN") }
	for i := range min(len(n.Rows), plan.MaxFactObjects) {
		c, err := n.Build(&e.env, i, nil, nil, noSerial)
		if err != nil {
			ids = nil
			break
		}
		ids = append(ids, c.ID)
	}
	e.facts.resolved(len(n.Rows), 0)
	if len(ids) == 0 {
		return nil
	}
	return e.locateFacts(ctx, n.Table, ids)
}

// dryRun counts the objects that MOVE ... TO POLICY would move.
func (e *Execution) dryRun(ctx context.Context, m *plan.Move) error {
	s, err := e.newMoveSearch(m)
	if err != nil {
		return err
	}
	defer s.memory.Release()
	moves := newDryRun(s)
	objects, _, err := s.resolve(ctx)
	if err != nil {
		return err
	}
	if err := s.search(ctx, objects); err != nil {
		return err
	}
	for _, r := range slices.SortedFunc(maps.Keys(moves), func(a, b route) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to))
	}) {
		e.facts.f.Moves = append(e.facts.f.Moves, *moves[r])
	}
	return nil
}
