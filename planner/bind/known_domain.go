package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plan"
)

// A value that already has a domain must not be checked again: a role that only copies the value would run the
// functions of the domain's owner with its own privileges. Bound expressions have base types, so the binder follows such
// values from the table columns that store them. Any value that it cannot follow is checked.
//
// Only constraints that call user-defined functions are skipped. The others are harmless, and partitions repeat them.

// knownDomain says that a value has passed the constraints of a domain. The zero value says nothing.
type knownDomain struct {
	domain *catalog.ColumnDomain
	// nullExtended means that a NULL may come from an outer join or a grouping set, and has then not been checked.
	nullExtended bool
}

// storedDomain returns the knownDomain of the values that are stored in c.
func storedDomain(c *catalog.Column) knownDomain {
	if !domainCallsRoutines(c.Domain) {
		return knownDomain{}
	}
	return knownDomain{domain: c.Domain}
}

func domainCallsRoutines(d *catalog.ColumnDomain) bool {
	return d != nil && catalog.CheckRoutines(d.Checks) != nil
}

func (k knownDomain) is(d *catalog.ColumnDomain) bool {
	return k.domain != nil && d != nil && k.domain.Type() == d.Type() && catalog.SameChecks(k.domain.Checks, d.Checks)
}

// either returns the knownDomain of a value that comes from one of two sources.
func (k knownDomain) either(other knownDomain) knownDomain {
	if !k.is(other.domain) {
		return knownDomain{}
	}
	return knownDomain{k.domain, k.nullExtended || other.nullExtended}
}

// remainingChecks returns d with only the constraints that the value must still pass.
func (k knownDomain) remainingChecks(d *catalog.ColumnDomain, t datum.Type) (*catalog.ColumnDomain, error) {
	if !k.is(d) {
		return d, nil
	}
	rest := &catalog.ColumnDomain{OID: d.OID, Array: d.Array}
	for _, check := range d.Checks {
		if expr.StoredRoutines(check.Expr) != nil {
			if !k.nullExtended || d.Array { // a NULL array has no elements to check
				continue
			}
			var err error
			if check.Expr, err = checkOnlyNull(check.Expr, t); err != nil {
				return nil, err
			}
		}
		rest.Checks = append(rest.Checks, check)
	}
	return rest, nil
}

// checkOnlyNull changes an encoded constraint of a domain over t, so that it is evaluated only for NULL.
func checkOnlyNull(encoded []byte, t datum.Type) ([]byte, error) {
	cond, err := expr.Decode(encoded)
	if err != nil {
		return nil, err
	}
	cond, err = ifNullValue(expr.NewColumn(0, t, expr.DomainValue), cond, expr.NewConst(datum.NewBool(true), datum.Bool))
	if err != nil {
		return nil, err
	}
	return EncodeStoredExpr(cond)
}

// ifNullValue is like ifNull, but a row whose fields are all NULL does not count as NULL.
func ifNullValue(x, then, otherwise expr.Expr) (expr.Expr, error) {
	nulls, err := expr.NewFunction("num_nulls", x)
	if err != nil {
		return nil, err
	}
	return expr.NewCase(nulls, []expr.When{{Cond: expr.NewConst(datum.NewInt(1), datum.Int4), Then: then}}, otherwise)
}

// noteDomain records the knownDomain of x. The record belongs to that node, so no expression over x inherits it.
func (b *columnBinder) noteDomain(x expr.Expr, k knownDomain) {
	if k.domain == nil || b.bindings != nil { // a query that is bound for display keeps its casts
		return
	}
	if b.domains == nil {
		b.domains = make(map[expr.Expr]knownDomain)
	}
	b.domains[x] = k
}

// noteCheckedRows records that the rows of r have passed the domain constraints of its table. It does nothing for a
// view, whose declared domains are not enforced.
func (r *scopeRelation) noteCheckedRows() {
	if r.table == nil || r.table.IsView() {
		return
	}
	for i := range r.columns {
		if c := &r.columns[i]; c.table == r.table.OID && c.attr > 0 && c.x == nil && !c.hidden {
			c.known = storedDomain(&r.table.Columns[c.attr-1])
		}
	}
}

func noteNullExtended(relations []*scopeRelation) {
	for _, r := range relations {
		for i := range r.columns {
			r.columns[i].known.nullExtended = true
		}
	}
}

func (q *boundQuery) domainAt(column int) knownDomain {
	if column >= len(q.domains) {
		return knownDomain{}
	}
	return q.domains[column]
}

// remainingDomains returns the domain constraints that a write must check in the new rows of t. The callback describes
// the new value of a column.
func remainingDomains(t *catalog.Table, event catalog.TriggerEvents, known func(column int) knownDomain) (rest plan.RemainingDomains, err error) {
	if t.HasRowTriggers(catalog.BeforeTrigger, event) { // a trigger assigns to NEW without checks
		return nil, nil
	}
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Generated != nil || c.Hidden || !domainCallsRoutines(c.Domain) {
			continue
		}
		if rest == nil {
			rest = make(plan.RemainingDomains)
		}
		if rest[i], err = known(i).remainingChecks(c.Domain, c.Type); err != nil {
			return nil, err
		}
	}
	return rest, nil
}

// decodeRules calls DecodeRules for an INSERT whose rows have been bound.
func (n *insertBinder) decodeRules(p *plan.Insert) (err error) {
	if len(p.Rows) == 1 {
		p.Domains, err = remainingDomains(n.table, catalog.InsertEvent, func(column int) knownDomain {
			return n.binder.exprs.columns.domains[p.Rows[0][column]]
		})
	}
	return firstError(err, p.DecodeRules())
}

// decodeRules calls DecodeRules for the write that applies the assignments.
func (a *setClauseBinder) decodeRules(m *plan.ModifyRows) (err error) {
	m.Domains, err = remainingDomains(a.table, catalog.UpdateEvent, func(column int) knownDomain {
		if at := slices.IndexFunc(a.set, func(s boundAssignment) bool { return s.Column == column }); at >= 0 {
			return a.binder.exprs.columns.domains[a.set[at].Value]
		}
		return storedDomain(&a.table.Columns[column])
	})
	return firstError(err, m.DecodeRules())
}
