package plan

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
)

// ExecutedPlan returns the plan that actually runs: the inner plan for EXPLAIN ANALYZE, and p otherwise.
func (p *Plan) ExecutedPlan() *Plan {
	if x, ok := p.Root.(*Explain); ok && x.Analyze {
		return x.Plan
	}
	return p
}

// IsQueryOrDML reports whether a statement, or the one that it explains, only reads and writes rows.
func (p *Plan) IsQueryOrDML() bool {
	switch p.ExecutedPlan().Root.(type) {
	case *Query, *Insert, *Modify, *ModifyRows:
		return true
	}
	return false
}

// FirstScan returns the first Scan at or below a stage, or false if the stage reads no table.
func FirstScan(s Stage) (*Scan, bool) {
	for s != nil {
		if scan, ok := s.(*Scan); ok {
			return scan, true
		}
		first, second := inputs(s)
		if second != nil {
			if scan, ok := FirstScan(first); ok {
				return scan, true
			}
			first = second
		}
		s = first
	}
	return nil, false
}

// Scans returns all Scans of a query, including those in the plan's subqueries and shared queries.
func (p *Plan) Scans(query Stage) []*Scan {
	var all []*Scan
	p.eachScan(query, func(s *Scan, _ bool) { all = append(all, s) })
	return all
}

// eachScan calls visit for each Scan of a query. again is true if the Scan may run more than once.
func (p *Plan) eachScan(query Stage, visit func(s *Scan, again bool)) {
	scansOf(query, false, visit)
	for i := range p.Subqueries {
		scansOf(p.Subqueries[i].Stage, p.Subqueries[i].Outer > 0, visit)
	}
	for _, s := range p.Shared {
		scansOf(s, false, visit)
	}
}

func scansOf(s Stage, again bool, visit func(s *Scan, again bool)) {
	if scan, ok := s.(*Scan); ok {
		visit(scan, again || scan.readsRepeatedly())
	}
	first, second := inputs(s)
	if first != nil {
		scansOf(first, again, visit)
	}
	if second != nil {
		join, _ := s.(*Join)
		_, union := s.(*SetOperation)
		once := union || join != nil && join.LookupParams == nil
		scansOf(second, again || !once, visit)
	}
}

// readsRepeatedly reports whether a scan fetches batches, or looks up the rows of a pushed-down join in a global index first.
func (s *Scan) readsRepeatedly() bool {
	return s.Goal != nil || s.Joined != nil && s.Access.Entries != nil
}

// isLinear reports whether a query is a chain of stages with a single leaf that is read once.
func (p *Plan) isLinear(s Stage) bool {
	for s != nil {
		if scan, ok := s.(*Scan); ok && scan.readsRepeatedly() {
			return false
		}
		first, second := inputs(s)
		if second != nil {
			return false
		}
		s = first
	}
	return len(p.Subqueries)+len(p.Shared) == 0
}

// source returns the query whose rows the statement returns or writes, or nil if it has none. The boolean is false
// if the statement is not a query, DML or MOVE.
func (p *Plan) source() (Stage, bool) {
	switch r := p.Root.(type) {
	case *Query:
		return r.Stage, true
	case *Insert:
		return r.Source, true
	case *ModifyRows:
		return r.Source, true
	case *Modify, *Move:
		return nil, true
	}
	return nil, false
}

// WritePrograms returns the pushed-down expressions of an INSERT, UPDATE or DELETE itself, without those of its scans. The
// unused elements are nil.
func WritePrograms(root Root) [2]*PushdownExpr {
	switch r := root.(type) {
	case *Insert:
		if r.Updates != nil {
			return [2]*PushdownExpr{&r.Program, &r.Updates.Program}
		}
		return [2]*PushdownExpr{&r.Program}
	case *Modify:
		return [2]*PushdownExpr{&r.Program}
	case *ModifyRows:
		return [2]*PushdownExpr{&r.Program}
	}
	return [2]*PushdownExpr{}
}

// HasMultipleReads reports whether a statement may read tables more than once. All of its reads must then see the
// same snapshot.
func (p *Plan) HasMultipleReads() bool {
	if x, ok := p.Root.(*Explain); ok {
		if _, query := x.Plan.Root.(*Query); query || x.Analyze {
			p = x.Plan
		}
	}
	source, ok := p.source()
	if !ok || p.isLinear(source) {
		return p.SkipsChangedRows()
	}
	scans := 0
	switch p.Root.(type) {
	case *Modify, *Move:
		scans = 1
	}
	p.eachScan(source, func(_ *Scan, again bool) {
		scans++
		if again {
			scans++
		}
	})
	return scans > 1 || p.HasModifyingCTE() || p.SkipsChangedRows()
}

// SkipsChangedRows reports whether the statement is a write with Lock.SkipsChanged. It reads each row in a snapshot, and again
// under its lock.
func (p *Plan) SkipsChangedRows() bool {
	m, ok := p.ExecutedPlan().Root.(*ModifyRows)
	if !ok {
		return false
	}
	lock := p.ExecutedPlan().LockOf(m.Source)
	return lock != nil && lock.SkipsChanged
}

// ReadsAfterFirstRow reports whether a query may start a new read after it has returned its first row.
func (p *Plan) ReadsAfterFirstRow() bool {
	q, ok := p.Root.(*Query)
	if !ok {
		return false
	}
	scan, reads := FirstScan(q.Stage)
	if reads && scan.Joined != nil { // a transaction reads the tables separately; see Colocated
		return true
	}
	return !p.isLinear(q.Stage) || reads && (scan.Access.IsPointLookup() || scan.Access.Entries != nil) && !scan.Access.IsSingleKey()
}

// ReadsCatalog reports whether a query reads a relation of pg_catalog or information_schema.
func (p *Plan) ReadsCatalog() bool {
	q, ok := p.Root.(*Query)
	return ok && (readsCatalog(q.Stage) || slices.ContainsFunc(p.Shared, readsCatalog) ||
		slices.ContainsFunc(p.Subqueries, func(s Subquery) bool { return readsCatalog(s.Stage) }))
}

func readsCatalog(s Stage) bool {
	if scan, ok := s.(*VirtualScan); ok {
		return scan.Table.Kind == CatalogRelation
	}
	first, second := inputs(s)
	return first != nil && readsCatalog(first) || second != nil && readsCatalog(second)
}

// HasModifyingCTE reports whether the statement executes a data-modifying WITH query.
func (p *Plan) HasModifyingCTE() bool {
	if x, ok := p.Root.(*Explain); ok && !x.Analyze {
		return false
	}
	for _, s := range p.Shared {
		if _, ok := s.(*ModifyingCTE); ok {
			return true
		}
	}
	return false
}

// MayChange reports whether a writing statement may change rows of t. That is the case if the statement names t, or
// if t is a following table or has a foreign key with an action such as CASCADE.
func (p *Plan) MayChange(t *catalog.Table) bool {
	if t.Follows() || t.HasBound() && len(p.Watched) > 0 || slices.ContainsFunc(p.Tables, func(named *catalog.Table) bool { return named.ID == t.ID }) {
		return true
	}
	return slices.ContainsFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return max(k.OnDelete, k.OnUpdate) >= catalog.Cascade })
}

// ReadsAndWrites reports whether a statement changes or locks rows based on separate reads, such as a source query
// or subqueries. The reads and writes must then be atomic.
func (p *Plan) ReadsAndWrites() bool {
	p = p.ExecutedPlan()
	if p.HasModifyingCTE() || p.LocksRows {
		return true
	}
	switch r := p.Root.(type) {
	case *Query:
		return !p.isLinear(r.Stage) && p.LockOf(r.Stage) != nil && p.HasMultipleReads()
	case *Insert:
		_, reads := FirstScan(r.Source)
		return reads || r.Updates != nil || r.CheckOptions != nil || len(p.Subqueries)+len(p.Shared) > 0 && len(p.Scans(r.Source)) > 0
	case *ModifyRows:
		return true
	case *Modify:
		return len(p.Subqueries) > 0 && len(p.Scans(nil)) > 0
	}
	return false
}

// ByGlobalIndex reports whether a statement finds its rows only through a global index. The reads of the index
// entry and of the row must see the same snapshot.
func (p *Plan) ByGlobalIndex() bool {
	p = p.ExecutedPlan()
	switch r := p.Root.(type) {
	case *Query:
		scan, ok := FirstScan(r.Stage)
		return ok && p.isLinear(r.Stage) && scan.Access.Entries != nil
	case *Modify:
		return r.Access != nil && r.Access.Entries != nil
	}
	return false
}

// SetReadsGlobalIndex computes ReadsGlobalIndex. Call it after all stages have been built.
func (p *Plan) SetReadsGlobalIndex() {
	if source, ok := p.source(); ok {
		p.eachScan(source, func(s *Scan, _ bool) {
			p.ReadsGlobalIndex = p.ReadsGlobalIndex || (s.Access.Entries != nil || s.Access.FindsGroupByParent()) && s.Lock == nil
		})
	}
}

// LockOf returns the first row lock that any scan of the query takes, or nil if there is none.
func (p *Plan) LockOf(query Stage) *Lock {
	var lock *Lock
	p.eachScan(query, func(s *Scan, _ bool) {
		if lock == nil {
			lock = s.Lock
		}
	})
	return lock
}

// RowLock returns the row lock that a query takes on the rows it reads, or nil if it takes none.
func (p *Plan) RowLock() *Lock {
	q, ok := p.Root.(*Query)
	if !ok {
		return nil
	}
	return p.LockOf(q.Stage)
}
