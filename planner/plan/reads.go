package plan

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
)

// Executed is the plan whose root is carried out: that of the statement behind EXPLAIN ANALYZE, and else p.
func (p *Plan) Executed() *Plan {
	if x, ok := p.Root.(*Explain); ok && x.Analyze {
		return x.Plan
	}
	return p
}

// ScanOf is the first Scan that a stage reads from; false where it reads no table.
func ScanOf(s Stage) (*Scan, bool) {
	for s != nil {
		if scan, ok := s.(*Scan); ok {
			return scan, true
		}
		first, second := inputs(s)
		if second != nil {
			if scan, ok := ScanOf(first); ok {
				return scan, true
			}
			first = second
		}
		s = first
	}
	return nil, false
}

// Scans are all Scans of a query: also those of its subqueries, and of what it shares.
func (p *Plan) Scans(query Stage) []*Scan {
	var all []*Scan
	p.eachScan(query, func(s *Scan, _ bool) { all = append(all, s) })
	return all
}

// eachScan calls visit for each Scan of a query, and says whether it may be run several times.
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
		visit(scan, again || scan.joinsFound())
	}
	first, second := inputs(s)
	if first != nil {
		scansOf(first, again, visit)
	}
	if second != nil {
		join, _ := s.(*Join)
		_, union := s.(*SetOperation)
		once := union || join != nil && join.Arrays == nil
		scansOf(second, again || !once, visit)
	}
}

// joinsFound reports whether a scan first looks for what partitions are to join, by a global index.
func (s *Scan) joinsFound() bool { return s.Joined != nil && s.Access.Entries != nil }

// simple reports whether a query is a chain of stages, with one leaf that is read once.
func (p *Plan) simple(s Stage) bool {
	for s != nil {
		if scan, ok := s.(*Scan); ok && scan.joinsFound() {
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

// source is the query that a statement returns or writes by; nil where it has none. It returns false for a statement that
// is neither a query nor a write or move of rows.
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

// ReadsSeveral reports whether a statement reads tables more than once, or may do so: all that it
// reads has to be of one instant.
func (p *Plan) ReadsSeveral() bool {
	if x, ok := p.Root.(*Explain); ok {
		if _, query := x.Plan.Root.(*Query); query || x.Analyze {
			p = x.Plan
		}
	}
	source, ok := p.source()
	if !ok || p.simple(source) {
		return false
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
	return scans > 1 || p.Changes()
}

// ReadsLate reports whether a query may begin to read something after it has given its first row.
func (p *Plan) ReadsLate() bool {
	q, ok := p.Root.(*Query)
	if !ok {
		return false
	}
	scan, reads := ScanOf(q.Stage)
	if reads && scan.Joined != nil { // a transaction reads the tables one by one: see Colocated
		return true
	}
	return !p.simple(q.Stage) || reads && (scan.Access.Keys() || scan.Access.Entries != nil) && !scan.Access.Single()
}

// Changes reports whether there are statements of WITH that change data.
func (p *Plan) Changes() bool {
	if x, ok := p.Root.(*Explain); ok && !x.Analyze {
		return false
	}
	for _, s := range p.Shared {
		if _, ok := s.(*Changed); ok {
			return true
		}
	}
	return false
}

// MayChange reports whether a statement that changes something may change rows of a table: it names it, or a foreign key may
// lead there.
func (p *Plan) MayChange(t *catalog.Table) bool {
	if slices.ContainsFunc(p.Tables, func(named *catalog.Table) bool { return named.ID == t.ID }) {
		return true
	}
	return slices.ContainsFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return max(k.OnDelete, k.OnUpdate) >= catalog.Cascade })
}

// ReadsAndWrites reports whether a statement changes or locks something by what it reads beside
// that: rows of a query, or subqueries. Both have to be of one instant.
func (p *Plan) ReadsAndWrites() bool {
	p = p.Executed()
	if p.Changes() || p.LocksRows {
		return true
	}
	switch r := p.Root.(type) {
	case *Query:
		return !p.simple(r.Stage) && p.LockOf(r.Stage) != nil && p.ReadsSeveral()
	case *Insert:
		_, reads := ScanOf(r.Source)
		return reads || r.Updates != nil || len(p.Subqueries)+len(p.Shared) > 0 && len(p.Scans(r.Source)) > 0
	case *ModifyRows:
		return true
	case *Modify:
		return len(p.Subqueries) > 0 && len(p.Scans(nil)) > 0
	}
	return false
}

// ByGlobalIndex reports whether a statement finds what it is about by a global index alone: the entry, and
// then the row, which have to be of one instant.
func (p *Plan) ByGlobalIndex() bool {
	p = p.Executed()
	switch r := p.Root.(type) {
	case *Query:
		scan, ok := ScanOf(r.Stage)
		return ok && p.simple(r.Stage) && scan.Access.Entries != nil
	case *Modify:
		return r.Access != nil && r.Access.Entries != nil
	}
	return false
}

// NoteEntries sets ReadsEntries, when all stages are there.
func (p *Plan) NoteEntries() {
	if source, ok := p.source(); ok {
		p.eachScan(source, func(s *Scan, _ bool) {
			p.ReadsEntries = p.ReadsEntries || s.Access.Entries != nil && s.Lock == nil
		})
	}
}

// LockOf is how a query locks what it reads; nil: not at all.
func (p *Plan) LockOf(query Stage) *Lock {
	var lock *Lock
	p.eachScan(query, func(s *Scan, _ bool) {
		if lock == nil {
			lock = s.Lock
		}
	})
	return lock
}
