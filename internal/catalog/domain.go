package catalog

import (
	"bytes"
	"slices"

	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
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

// Has reports whether the chain contains the given domain.
func (c DomainChain) Has(id object.OID) bool {
	return slices.ContainsFunc(c, func(d *Definition) bool { return d.OID == id })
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

// ColumnDomain is the domain that a column was declared with. It holds a copy of the domain's constraints because
// partitions have no access to definitions. A change to a domain's constraints must therefore also update the
// tables that use the domain.
type ColumnDomain struct {
	OID    object.OID        `json:"oid"`
	Checks []CheckConstraint `json:"checks,omitempty"`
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

// DefaultOf returns the default of a column, or else the default of its domain. A nil result means NULL. A change
// to a domain's default also changes the version of the tables that use it.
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
// there are no constraints.
func (d *ColumnDomain) WithChecks(x expr.Expr) (expr.Expr, error) {
	if len(d.Checks) == 0 {
		return x, nil
	}
	return d.Cast(x)
}

// Cast is like WithChecks, but converts x to the domain type even if the domain has no constraints.
func (d *ColumnDomain) Cast(x expr.Expr) (expr.Expr, error) {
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

// CheckDomain returns an error if v violates a constraint of the column's domain.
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
