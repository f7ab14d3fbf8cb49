package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// lookUp is a join that reads its right side by keys of the left one, and the parameters that
// hold arrays of these.
type lookUp struct {
	stage  *plan.Join
	arrays []*expr.Param
}

// lookUpKey is a column of a table's key that equals a value of the left side.
type lookUpKey struct {
	cond        condition
	left, right expr.Expr   // of one type
	value       *expr.Param // stands for the value while the keys are looked for
}

// lookUpJoin reads a table by the keys that follow from the left side, some hundred rows at a time.
// It returns nil where the keys do not, or where reading the whole table is likely to be cheaper.
func (j *joining) lookUpJoin(kind plan.JoinKind, left *part, l *leaf, on []condition) (*part, error) {
	t, ok := l.rel.(*logical.Table)
	if !ok || len(l.waiting) > 0 {
		return nil, nil
	}
	keys, rest := j.lookUpKeys(t, left, l, on)
	for len(keys) > 0 {
		scan, err := j.keyScan(t, l, keys)
		if scan == nil || err != nil {
			return nil, err
		}
		used := keys[:0:0]
		for _, k := range keys {
			if k.place(scan.Access) >= 0 {
				used = append(used, k)
			} else { // it finds no object, and is compared
				rest = append(rest, k.cond)
			}
		}
		if len(used) < len(keys) {
			keys = used
			continue
		}
		if !j.worthLookUp(left, t, scan.Access) || !arrays(scan.Access, keys) {
			return nil, nil
		}
		return j.lookedUp(kind, left, l, keys, rest, scan)
	}
	return nil, nil
}

// lookUpKeys takes those of a join's conditions that say what a column of the table's key is.
func (j *joining) lookUpKeys(t *logical.Table, left *part, l *leaf, on []condition) (keys []lookUpKey, rest []condition) {
	known := map[int]bool{}
	for _, c := range on {
		if j.planner.alive() != nil {
			return nil, on
		}
		lx, rx := j.equalSides(c, left.of, l.self)
		if rx != nil {
			if own, err := expr.MapColumnsWithin(j.planner.Folder.Interrupt, rx, func(id logical.ColumnID) int { return id - t.Base }); err == nil {
				if column, ok := keyColumn(t.Table, own); ok && !known[column] {
					known[column] = true
					keys = append(keys, lookUpKey{c, lx, rx, expr.NewParam(2*outerBase+len(keys), rx.Type())})
					continue
				}
			}
		}
		rest = append(rest, c)
	}
	return keys, rest
}

// keyScan finds the objects that one left row means; nil where that is no single list of keys.
func (j *joining) keyScan(t *logical.Table, l *leaf, keys []lookUpKey) (*plan.Scan, error) {
	var conds []condition
	for _, c := range l.conds {
		if Remote(c.Expr) {
			conds = append(conds, c)
		}
	}
	for _, k := range keys {
		x, err := expr.NewOperator("=", k.right, k.value)
		if err != nil {
			return nil, nil
		}
		conds = append(conds, j.condition(x))
	}
	where, err := j.planner.allOf(conds)
	if err != nil {
		return nil, err
	}
	scan, err := j.scanOf(t, where)
	if err != nil || scan.Access.All || len(scan.Access.Alternatives) != 1 {
		return nil, err
	}
	return scan, nil
}

// place is the column of the key that an access finds by the value; -1: none.
func (k *lookUpKey) place(a *plan.Access) int {
	for i, v := range a.Alternatives[0].Prefix {
		if len(v.Exprs) != 1 {
			continue
		}
		if p, ok := v.Exprs[0].(*expr.Param); ok && p.Index == k.value.Index {
			return i
		}
	}
	return -1
}

// arrays reports whether an access can be by arrays of values: with several, all else has one value.
func arrays(a *plan.Access, keys []lookUpKey) bool {
	for _, v := range a.Alternatives[0].Prefix {
		if len(keys) > 1 && (v.Array != nil || len(v.Exprs) != 1) {
			return false
		}
	}
	for _, k := range keys {
		if _, ok := k.value.Type().Array(); !ok {
			return false
		}
	}
	return true
}

// worthLookUp reports whether there are few enough rows on the left to ask for each.
func (j *joining) worthLookUp(left *part, t *logical.Table, a *plan.Access) bool {
	cost := left.rows * j.planner.prefixLookUpCost(t)
	if a.Keys() {
		cost = left.rows * lookUpCost
	}
	for _, v := range a.Alternatives[0].Prefix { // each with all other values that the key may have
		cost *= float64(max(len(v.Exprs), 1))
	}
	return j.planner.pays(cost, j.planner.readingAll(t))
}

// pays reports whether look-ups are to be preferred to reading all rows, at these costs.
func (p *Planner) pays(lookUps, all float64) bool { return lookUps < all || p.Disabled.onlyLoops() }

func (j *joining) lookedUp(kind plan.JoinKind, left *part, l *leaf, keys []lookUpKey, on []condition, scan *plan.Scan) (*part, error) {
	a := scan.Access
	a.Optional = nil // they name the values that the arrays replace
	arrays := make([]*expr.Param, len(keys))
	a.Alternatives[0].Paired = len(keys) > 1
	for i, k := range keys {
		t, _ := k.value.Type().Array()
		arrays[i] = j.planner.Outer(t)
		v := &a.Alternatives[0].Prefix[k.place(a)]
		v.Exprs, v.Array = nil, arrays[i]
	}
	return j.joinFound(kind, left, l, keys, arrays, on, scan)
}

// joinFound joins the left side with a scan that finds objects by arrays of keys.
func (j *joining) joinFound(kind plan.JoinKind, left *part, l *leaf, keys []lookUpKey, arrays []*expr.Param, on []condition, scan *plan.Scan) (*part, error) {
	right := &part{planner: j.planner, of: l.self}
	var here []condition
	for _, c := range l.conds {
		if !Remote(c.Expr) {
			here = append(here, c)
		}
	}
	t := l.rel.(*logical.Table)
	if err := j.read(right, t, scan, here); err != nil {
		return nil, err
	}
	return j.joinBatches(kind, left, right, l, t, keys, arrays, on)
}

// joinBatches joins the left side with one that is read anew for some hundred of its rows at a time, by arrays of
// their keys. That is the relation l, which reads t.
func (j *joining) joinBatches(kind plan.JoinKind, left, right *part, l *leaf, t *logical.Table, keys []lookUpKey, arrays []*expr.Param, on []condition) (*part, error) {
	s := &plan.Join{Kind: kind, Left: left.stage, Right: right.stage, Arrays: []int{}} // see Number
	both := j.both(kind, left, right, on)
	both.stage = s
	var err error
	if s.Cond, err = both.cond(on); err != nil {
		return nil, err
	}
	for _, k := range keys {
		lx, err := left.over(k.left)
		if err != nil {
			return nil, err
		}
		rx, err := right.over(k.right)
		if err != nil {
			return nil, err
		}
		s.LeftKeys, s.RightKeys = append(s.LeftKeys, lx), append(s.RightKeys, rx)
	}
	if s.Whole, err = j.wholeSide(l, t); err != nil {
		return nil, err
	}
	j.planner.lookUps = append(j.planner.lookUps, lookUp{stage: s, arrays: arrays})
	if kind.LeftOnly() {
		both.columns, both.at = left.columns, nil
	}
	return both, nil
}

// wholeSide is what a look-up join reads of a relation over a table where it meets far more rows than expected; nil where it
// has to go on as it has begun.
func (j *joining) wholeSide(l *leaf, t *logical.Table) (*plan.WholeSide, error) {
	if t.Lock != nil || j.planner.Disabled.HashJoin {
		return nil, nil
	}
	all := *l
	all.first = nil // rows that were looked up may lie behind the first ones
	whole, err := j.leafPart(&all, nil)
	if err != nil {
		return nil, err
	}
	return &plan.WholeSide{Stage: whole.stage, Table: t.Table, KeyCost: lookUpCost}, nil
}

// indexJoin is lookUpJoin by an index: the rows are asked for that have one of some hundred values of the left side
// in a column.
func (j *joining) indexJoin(kind plan.JoinKind, left *part, l *leaf, on []condition) (*part, error) {
	t, ok := l.rel.(*logical.Table)
	if !ok || len(l.waiting) > 0 || len(t.Table.Indexes) == 0 || !j.planner.pays(left.rows*indexLookUpCost, j.planner.readingAll(t)) {
		return nil, nil
	}
	for i, c := range on {
		lx, rx := j.equalSides(c, left.of, l.self)
		if rx == nil {
			continue
		}
		list, ok := rx.Type().Array()
		if !ok {
			continue
		}
		array := j.planner.Outer(list)
		among, err := expr.NewAnyAll(rx, "=", array, false)
		if err != nil {
			continue
		}
		conds := []condition{{Expr: among}}
		for _, c := range l.conds {
			if Remote(c.Expr) {
				conds = append(conds, c)
			}
		}
		where, err := j.planner.allOf(conds)
		if err != nil {
			return nil, err
		}
		scan, err := j.scanOf(t, where)
		if err != nil {
			return nil, err
		}
		if !finds(scan.Access, array) { // there are few keys, whatever other conditions find
			among, err := expr.MapColumnsWithin(j.planner.Folder.Interrupt, among, func(id logical.ColumnID) int { return id - t.Base })
			if err != nil {
				return nil, err
			}
			scan.Access.Lookup = j.planner.findLookup(scan.Access, []expr.Expr{among})
		}
		if finds(scan.Access, array) {
			rest := append(on[:i:i], on[i+1:]...)
			return j.joinFound(kind, left, l, []lookUpKey{{cond: c, left: lx, right: rx}}, []*expr.Param{array}, rest, scan)
		}
	}
	return nil, nil
}

// finds reports whether an access looks rows up by the elements of an array, in whatever index.
func finds(a *plan.Access, array *expr.Param) bool {
	keys := a.Entries
	if a.Lookup != nil {
		keys = a.Lookup.Keys
	}
	return keys != nil && slices.ContainsFunc(keys.Alternatives, func(a plan.Alternative) bool {
		return slices.ContainsFunc(a.Prefix, func(v plan.KeyValues) bool { return v.Array == expr.Expr(array) })
	})
}
