package catalog

import (
	"bytes"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
)

// Domain is what the definition of a domain says. Values of a domain are of its base type wherever they are
// computed and kept; its conditions are tested where a value becomes one of the domain.
type Domain struct {
	Base datum.Type `json:"base"`
	// Over is the domain that it was made of, whose conditions hold for it too; 0: it was made of Base.
	Over    object.OID `json:"over,omitempty"`
	Default *Default   `json:"default,omitempty"`
	// Checks are over a row of one column, VALUE. One without a name is NOT NULL.
	Checks []Check `json:"checks,omitempty"`
}

// NotNull reports whether values of the domain cannot be NULL.
func (d *Domain) NotNull() bool { return len(d.Checks) > 0 && d.Checks[0].Name == "" }

// Below is the type that the domain was made of.
func (d *Domain) Below() datum.Type {
	if d.Over != 0 {
		return datum.Type{OID: uint32(d.Over), Mod: -1}
	}
	return d.Base
}

// MaxDomainDepth bounds the domains of a DomainChain.
const MaxDomainDepth = 16

// DomainChain is a domain with those that it was made of, the lowest one first.
type DomainChain []*Definition

// ChainOf finds that of a domain; it is empty where there is no such one.
func ChainOf(id object.OID, definitions map[object.OID]*Definition) (chain DomainChain) {
	for id != 0 && len(chain) < MaxDomainDepth {
		d := definitions[id]
		if d == nil || d.Domain == nil {
			return nil
		}
		chain, id = slices.Insert(chain, 0, d), d.Domain.Over
	}
	return chain
}

// Has reports whether a domain is one of them.
func (c DomainChain) Has(id object.OID) bool {
	return slices.ContainsFunc(c, func(d *Definition) bool { return d.OID == id })
}

// Checks are the conditions of all, in the order in which they are tested.
func (c DomainChain) Checks() (all []Check) {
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

// ColumnDomain is the domain that a column was declared with. It has the domain's conditions, since
// partitions do not know definitions: who changes them changes the tables, too.
type ColumnDomain struct {
	OID    object.OID `json:"oid"`
	Checks []Check    `json:"checks,omitempty"`
	// Array says that the column has arrays of the domain: the conditions are for their elements.
	Array bool `json:"array,omitempty"`
}

// Type is the one that the column was declared with.
func (d *ColumnDomain) Type() datum.Type {
	t := datum.Type{OID: uint32(d.OID), Mod: -1}
	if d.Array {
		t, _ = t.Array()
	}
	return t
}

// ColumnOf finds a column by the numbers that clients know it by; nil if there is none.
func (s *Snapshot) ColumnOf(table object.OID, attribute int) *Column {
	if t := s.TableByOID(table); t != nil && attribute > 0 && attribute <= len(t.Columns) {
		return &t.Columns[attribute-1]
	}
	return nil
}

// DefaultOf is the default of a column, or else that of its domain; nil: NULL. Who changes the latter changes the table's version.
func (s *Snapshot) DefaultOf(c *Column) *Default {
	if c.Default != nil || c.Domain == nil || c.Domain.Array {
		return c.Default
	}
	if d := s.Definitions[c.Domain.OID]; d != nil {
		return d.Domain.Default
	}
	return nil
}

// SameConditions reports whether values satisfy both lists of conditions or none, with the same messages.
func SameConditions(a, b []Check) bool {
	return slices.EqualFunc(a, b, func(a, b Check) bool { return a.Name == b.Name && bytes.Equal(a.Expr, b.Expr) })
}

// Value makes an expression refuse what is no value of the type.
func (d *ColumnDomain) Value(x expr.Expr) (expr.Expr, error) {
	if len(d.Checks) == 0 {
		return x, nil
	}
	return d.Cast(x)
}

// Cast is Value that names the domain also where that has no conditions.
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

// CheckDomain is the error of a value that the column's domain refuses.
func (c *Column) CheckDomain(env *expr.Env, v datum.Datum) error {
	if c.Domain == nil {
		return nil
	}
	x, err := c.Domain.Value(expr.NewConst(v, c.Type))
	if err == nil {
		_, err = x.Eval(env)
	}
	return err
}
