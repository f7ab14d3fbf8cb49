package catalog

import (
	"bytes"
	"slices"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Domain is the definition of a domain type. Values of a domain are computed and stored as values of its base type.
// Its constraints are checked whenever a value is converted to the domain.
type Domain struct {
	Base datum.Type `json:"base"`
	// Parent is the domain that this domain is based on. The parent's constraints also apply. Parent is 0 if the
	// domain is based directly on the type in Base.
	Parent  object.OID   `json:"over,omitempty"`
	Default *DefaultExpr `json:"default,omitempty"`
	// Checks are evaluated over a row with the single column VALUE. A check without a name is the NOT NULL
	// constraint.
	Checks []CheckConstraint `json:"checks,omitempty"`
	// Validations counts the changes that have tested the stored values against a constraint. It needs format.DomainReferences.
	Validations uint64 `json:"validations,omitempty"`
}

// NotNull reports whether the domain has a NOT NULL constraint.
func (d *Domain) NotNull() bool { return len(d.Checks) > 0 && d.Checks[0].Name == "" }

// UnderlyingType returns the type that the domain was defined over, which may be another domain.
func (d *Domain) UnderlyingType() datum.Type {
	if d.Parent != 0 {
		return datum.Type{OID: uint32(d.Parent), Mod: -1}
	}
	return d.Base
}

// MaxDomainDepth is the maximum length of a DomainChain.
const MaxDomainDepth = 16

// DomainChain lists a domain together with its ancestors (see Domain.Parent). The ancestor closest to the base type
// comes first, and the domain itself comes last.
type DomainChain []*Definition

// ChainOf returns the DomainChain of a domain. The result is empty if the domain does not exist.
func ChainOf(id object.OID, definitions persistent.Map[object.OID, *Definition]) (chain DomainChain) {
	for id != 0 && len(chain) < MaxDomainDepth {
		d := definitions.Get(id)
		if d == nil || d.Domain == nil {
			return nil
		}
		chain, id = slices.Insert(chain, 0, d), d.Domain.Parent
	}
	return chain
}

// DomainFamily returns the OIDs of a domain and of all domains that are based on it.
func (o *Objects) DomainFamily(id object.OID) []object.OID {
	family := []object.OID{id}
	for i := 0; i < len(family); i++ {
		for _, d := range o.DefinitionsUsing(family[i]) {
			if d.Domain != nil && d.Domain.Parent == family[i] {
				family = append(family, d.OID)
			}
		}
	}
	return family
}

// TablesChangingWith returns the tables that may need a new descriptor if the domain old is replaced by next, sorted by OID.
// A validation concerns all tables that use the domain's family. Any other change concerns only those that copy its constraints.
func (o *Objects) TablesChangingWith(old, next *Definition) (tables []*Table) {
	kind := copiesChecks
	if next.Domain.Validations != old.Domain.Validations {
		kind = uses
	}
	for _, id := range o.DomainFamily(old.OID) {
		tables = append(tables, o.tablesWith(term{kind: kind, oid: id})...)
	}
	slices.SortFunc(tables, compareTables)
	return slices.Compact(tables)
}

// epoch returns a positive number that grows with each validation of a domain in the chain.
func (c DomainChain) epoch() uint64 {
	n := uint64(1)
	for _, d := range c {
		n += d.Domain.Validations
	}
	return n
}

// Checks returns the constraints of all domains in the chain, in evaluation order.
func (c DomainChain) Checks() (all []CheckConstraint) {
	for _, d := range c {
		for _, check := range d.Domain.Checks {
			if check.Name != "" {
				all = append(all, check)
			} else if len(all) == 0 || all[0].Name != "" {
				all = slices.Insert(all, 0, check)
			}
		}
	}
	return all
}

// ColumnDomain is the domain that a column was declared with. It has two forms.
//
// A reference has an Epoch and no Checks. Nodes look up the constraints with Snapshot.ResolveDomain, and send them to partitions
// with each update. A copy has the Checks, which partitions enforce. Descriptors from before format.DomainReferences hold copies,
// and must change with their domains.
type ColumnDomain struct {
	OID    object.OID        `json:"oid"`
	Checks []CheckConstraint `json:"checks,omitempty"`
	// Epoch identifies the last validation that has covered the column. It lets the oracle detect a column that was added
	// concurrently with a validation.
	Epoch uint64 `json:"epoch,omitempty"`
	// Array means that the column's type is an array of the domain. The constraints then apply to the elements.
	Array bool `json:"array,omitempty"`
	// Copied means that a query has defined the column, and that the domain rejects NULL. The column may hold the NULLs of an outer
	// join all the same, so no constraint is repeated for a value that has the domain. It needs format.CopiedDomains.
	Copied bool `json:"copied,omitempty"`
}

// Type returns the declared type of the column.
func (d *ColumnDomain) Type() datum.Type {
	t := datum.Type{OID: uint32(d.OID), Mod: -1}
	if d.Array {
		t, _ = t.Array()
	}
	return t
}

// IsReference reports whether the constraints of d must be looked up. d may be nil.
func (d *ColumnDomain) IsReference() bool { return d != nil && d.Epoch != 0 }

// IsCurrent reports whether a descriptor can hold d while its domain has the given chain.
func (d *ColumnDomain) IsCurrent(chain DomainChain) bool {
	if d.IsReference() {
		return d.Epoch == chain.epoch()
	}
	return SameChecks(d.Checks, chain.Checks())
}

// StoredDomain returns the form of d that belongs in a new column. d may be nil.
func (s *Snapshot) StoredDomain(d *ColumnDomain) *ColumnDomain {
	if d == nil {
		return nil
	}
	stored, chain := &ColumnDomain{OID: d.OID, Array: d.Array, Copied: d.Copied}, ChainOf(d.OID, s.Definitions)
	if s.Cluster.Has(format.DomainReferences) {
		stored.Epoch = chain.epoch()
	} else {
		stored.Checks = chain.Checks()
	}
	return stored
}

// ResolveDomain returns d with its constraints. d may be nil.
func (s *Snapshot) ResolveDomain(d *ColumnDomain) *ColumnDomain {
	if !d.IsReference() {
		return d
	}
	return &ColumnDomain{OID: d.OID, Checks: ChainOf(d.OID, s.Definitions).Checks(), Array: d.Array, Copied: d.Copied}
}

// ResolveDomains applies ResolveDomain to the columns of t, and leaves t unchanged. The result must not be sent to a partition,
// which would keep enforcing the present constraints.
func (s *Snapshot) ResolveDomains(t *Table) *Table {
	resolved := t
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Dropped || !c.Domain.IsReference() {
			continue
		}
		if resolved == t {
			resolved = new(*t)
			resolved.Columns = slices.Clone(t.Columns)
		}
		resolved.Columns[i].Domain = s.ResolveDomain(c.Domain)
	}
	return resolved
}

// CheckedOnce reports whether a domain's constraint must not be repeated for a value that has the domain. It would run the
// functions of the domain's owner, or reject a value that is older than the constraint.
func (c CheckConstraint) CheckedOnce() bool { return c.Untested || expr.StoredRoutines(c.Expr) != nil }

// CheckedOnce reports whether CheckConstraint.CheckedOnce is true for one of the constraints, or d is Copied. d may be nil.
func (d *ColumnDomain) CheckedOnce() bool {
	return d != nil && (d.Copied || slices.ContainsFunc(d.Checks, CheckConstraint.CheckedOnce))
}

// ColumnOf returns the column of a table at a position, which is its index plus one. It returns nil if there is none.
func (s *Snapshot) ColumnOf(table object.OID, position int) *Column {
	if t := s.TableByOID(table); t != nil && position > 0 && position <= len(t.Columns) {
		return &t.Columns[position-1]
	}
	return nil
}

// DefaultOf returns the default of a column, or else the default of its domain. A nil result means NULL.
func (s *Snapshot) DefaultOf(c *Column) *DefaultExpr {
	if c.Default != nil || c.Domain == nil || c.Domain.Array {
		return c.Default
	}
	if d := s.Definitions.Get(c.Domain.OID); d != nil {
		return d.Domain.Default
	}
	return nil
}

// SameChecks reports whether two lists of constraints accept the same values and report the same errors.
func SameChecks(a, b []CheckConstraint) bool {
	return slices.EqualFunc(a, b, func(a, b CheckConstraint) bool { return a.Name == b.Name && bytes.Equal(a.Expr, b.Expr) })
}

// WithChecks wraps x so that it fails for values that violate the domain's constraints. It returns x itself if
// there are no constraints. It fails if d is a reference.
func (d *ColumnDomain) WithChecks(x expr.Expr) (expr.Expr, error) {
	if len(d.Checks) == 0 && !d.IsReference() {
		return x, nil
	}
	return d.Cast(x)
}

// Cast is like WithChecks, but converts x to the domain type even if the domain has no constraints.
func (d *ColumnDomain) Cast(x expr.Expr) (expr.Expr, error) {
	if d.IsReference() {
		return nil, pgerror.New(pgerror.InternalError, "the constraints of domain %s were not resolved", d.Type())
	}
	checks := d.Checks
	list := make([]expr.DomainCheck, len(checks))
	for i, c := range checks {
		list[i].Name = c.Name
		if c.Name == "" {
			continue
		}
		var err error
		if list[i].Cond, err = expr.Decode(c.Expr); err != nil {
			return nil, err
		}
	}
	return expr.NewDomain(x, d.Type().OID, list)
}

// CheckDomain returns an error if v violates a constraint of the column's domain, which must not be a reference.
func (c *Column) CheckDomain(env *expr.Env, v datum.Datum) error {
	if c.Domain == nil {
		return nil
	}
	x, err := c.Domain.WithChecks(expr.NewConst(v, c.Type))
	if err == nil {
		_, err = x.Eval(env)
	}
	return err
}
