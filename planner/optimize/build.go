package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// build creates the stages for the join tree n of query q. The output includes the columns that identify the rows
// of the locked tables.
func (j *joining) build(n node, q *logical.Select, locked []*leaf) (*part, error) {
	j.needed, j.scans = map[logical.ColumnID]*expr.Column{}, map[*logical.Table][]*plan.Scan{}
	j.wantsFirst = q.Limit != nil && !q.Grouped && len(q.Order) == 0
	for _, l := range locked {
		for _, c := range identifying(l.rel.(*logical.Table)) {
			j.need(c)
		}
	}
	if _, err := q.Rewrite(func(x expr.Expr) (expr.Expr, error) { j.need(x); return x, nil }); err != nil {
		return nil, err
	}
	j.needAll(n)
	return j.part(n)
}

// markNeeded records the columns of an expression that the coordinator evaluates.
func (j *joining) need(x expr.Expr) {
	_ = expr.WalkWithin(j.planner.Folder.Interrupt, x, func(e expr.Expr) bool { // if cancelled, the next planning step fails
		if c, ok := e.(*expr.Column); ok {
			j.needed[c.Index] = c
		}
		return expr.HasColumns(e)
	})
}

func (j *joining) needAll(n node) {
	conds := func(list []condition) {
		for _, c := range list {
			j.need(c.Expr)
		}
	}
	switch n := n.(type) {
	case *leaf:
		for _, w := range n.waiting {
			j.need(w.value.Expr)
		}
		_, table := n.rel.(*logical.Table)
		for _, c := range n.conds {
			if !table || !Remote(c.Expr) {
				j.need(c.Expr)
			}
		}
	case *group:
		conds(n.conds)
		for _, item := range n.items {
			j.needAll(item)
		}
	case *outerJoin:
		conds(n.on)
		j.needAll(n.left)
		j.needAll(n.right)
	}
}

func (j *joining) part(n node) (*part, error) {
	if err := j.planner.step(); err != nil {
		return nil, err
	}
	switch n := n.(type) {
	case *leaf:
		return j.leafPart(n, nil)
	case *group:
		return j.groupPart(n)
	case *outerJoin:
		if found, err := j.lookUpLeft(n); found != nil || err != nil {
			return found, err
		}
		left, err := j.part(n.left)
		if err != nil {
			return nil, err
		}
		return j.joined(n.kind, left, n.right, n.on)
	}
	return nil, nil
}

// planLeaf creates the stages for one relation. more holds conditions to apply in addition to the relation's own.
func (j *joining) leafPart(l *leaf, more []condition) (*part, error) {
	p := &part{planner: j.planner, of: l.self, waiting: slices.Clone(l.waiting)}
	conds := append(l.conds[:len(l.conds):len(l.conds)], more...)
	if t, ok := l.rel.(*logical.Table); ok {
		p.rows = j.size(l) * selectivity(more)
		err := j.tablePart(p, t, conds)
		if l.first != nil && err == nil {
			p.readFirst(l.first)
		} else if scan := scanBelow(p.stage); scan != nil && scan.Lock == nil {
			p.sources = []source{{scan, t.Base, -1, l.self, p.rows}}
		}
		j.planner.expect(p.stage, p.rows)
		return p, err
	}
	var err error
	p.rows = j.size(l) * selectivity(more)
	switch r := l.rel.(type) {
	case *logical.Rows:
		p.stage = r.Stage
		p.own(r.Base, p.stage.Width(), j)
	case *logical.Subquery:
		if p.stage, conds, err = j.planner.within(r, conds); err != nil {
			return nil, err
		}
		p.own(r.Base, len(r.Query.Output), j)
		if !volatile(r.Query) {
			p.sources = j.sourcesOf(p.stage, r.Base, l.self)
		}
	case *logical.SetOperation:
		if p.stage, err = j.planner.setOperation(r); err != nil {
			return nil, err
		}
		p.own(r.Base, p.stage.Width(), j)
	case *logical.Windows:
		if p.stage, conds, err = j.planner.windows(r, conds); err != nil {
			return nil, err
		}
		p.own(r.Base, p.stage.Width(), j)
	case *logical.Reference:
		if p.stage, err = j.planner.reference(r); err != nil {
			return nil, err
		}
		p.own(r.Base, p.stage.Width(), j)
	default:
		return nil, errRelation(r)
	}
	p.bindConstants()
	return p, p.filter(conds)
}

// setAllColumns assigns column ids, starting at base, to a stage that outputs every column of its relation.
func (p *part) own(base logical.ColumnID, width int, j *joining) {
	p.columns = make([]*expr.Column, width)
	for i := range p.columns {
		if p.columns[i] = j.needed[base+i]; p.columns[i] == nil {
			p.columns[i] = &expr.Column{Index: base + i}
		}
	}
}

// planTable scans the needed columns of a table. Conditions are pushed down if possible.
func (j *joining) tablePart(p *part, t *logical.Table, conds []condition) error {
	var here, there []condition
	for _, c := range conds {
		if Remote(c.Expr) {
			there = append(there, c)
		} else {
			here = append(here, c)
		}
	}
	where, err := j.planner.allOf(there)
	if err != nil {
		return err
	}
	scan, err := j.scanOf(t, where)
	if err != nil {
		return err
	}
	return j.read(p, t, scan, here)
}

// scanOf returns a scan of the rows of t that satisfy where. The condition refers to columns by id.
func (j *joining) scanOf(t *logical.Table, where expr.Expr) (*plan.Scan, error) {
	if where != nil && t.Base != 0 {
		var err error
		if where, err = expr.MapColumnsWithin(j.planner.Folder.Interrupt, where, func(id logical.ColumnID) int { return id - t.Base }); err != nil {
			return nil, err
		}
	}
	scan, err := j.planner.scan(t, where)
	if j.scans != nil {
		j.scans[t] = append(j.scans[t], scan)
	}
	return scan, err
}

// projectScan makes a scan return the needed columns, and applies the conditions in here on the coordinator.
func (j *joining) read(p *part, t *logical.Table, scan *plan.Scan, here []condition) error {
	for i := range len(t.Table.Columns) + len(catalog.SystemColumns) {
		if c := j.needed[t.Base+i]; c != nil {
			p.columns = append(p.columns, c)
			scan.Program.Project = append(scan.Program.Project, c.At(i))
		}
	}
	if len(p.columns) == 0 { // only the existence of a row matters
		p.columns = []*expr.Column{{Index: -1}}
		scan.Program.Project = []expr.Expr{expr.NewBool(true)}
	}
	scan.Columns = len(p.columns)
	p.stage = scan
	j.planner.Programs = append(j.planner.Programs, &scan.Program)
	return p.filter(here)
}
