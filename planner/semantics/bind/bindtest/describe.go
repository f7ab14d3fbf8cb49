package bindtest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// DescribeTable returns a heading, one line per column, and lines for the constraints, indexes and placement of t.
func DescribeTable(t *catalog.Table) []string {
	lines := []string{fmt.Sprintf("table %s %d, key %s %v", t.Name, t.ID, t.KeyName, t.PrimaryKey)}
	for i, c := range t.Columns {
		s := fmt.Sprintf("%d %s %s", i, c.Name, c.Type)
		for _, f := range []struct {
			on   bool
			name string
		}{{c.NotNull, "not null"}, {c.Serial, "serial"}, {c.Identity, "identity"}, {c.Always, "always"}, {c.Hidden, "hidden"}, {c.Dropped, "dropped"}} {
			if f.on {
				s += ", " + f.name
			}
		}
		if c.Default != nil {
			s += ", default " + c.Default.Text + " = " + formatEncoded(c.Default.Expr)
		}
		if c.Generated != nil {
			s += ", generated " + c.Generated.Text + " = " + formatEncoded(c.Generated.Expr)
		}
		if c.Domain.IsReference() {
			s += fmt.Sprintf(", domain of epoch %d", c.Domain.Epoch)
		} else if c.Domain != nil {
			s += fmt.Sprintf(", domain with %d checks", len(c.Domain.Checks))
		}
		if c.Missing != nil {
			v, _, err := datum.DecodeDatum(c.Missing)
			s += fmt.Sprintf(", missing %s %v", datum.AppendText(nil, v, c.Type, nil), err)
		}
		lines = append(lines, s)
	}
	for _, k := range t.Checks {
		lines = append(lines, DescribeCheck(k))
	}
	for _, x := range t.Indexes {
		s := fmt.Sprintf("index %s: %s, reads %v, unique %v, constraint %v, building %v", x.Name, x.Method, x.Reads, x.Unique, x.Constraint, x.Building)
		for _, k := range x.Keys {
			s += fmt.Sprintf(", (%d %s descending %v nulls first %v)", k.Column, k.Type, k.Descending, k.NullsFirst)
			if k.Value != nil {
				s += " of " + formatEncoded(k.Value.Expr)
			}
		}
		if x.Where != nil {
			s += ", where " + formatEncoded(x.Where.Expr)
		}
		lines = append(lines, s+Flags(map[string]bool{fmt.Sprint("include ", x.Include): len(x.Include) > 0, "global": x.Scope == catalog.GlobalScope,
			"primary": x.Primary, "deferrable": x.Deferrable, "deferred": x.Deferred, "nulls not distinct": x.NullsNotDistinct}))
	}
	for _, k := range t.ForeignKeys {
		lines = append(lines, fmt.Sprintf("foreign key %s: %v to %d %v, on delete %s, on update %s", k.Name, k.Columns, k.Parent, k.ParentColumns, k.OnDelete, k.OnUpdate)+
			Flags(map[string]bool{"match full": k.MatchFull, "deferrable": k.Deferrable, "deferred": k.Deferred, "not valid": k.NotValid}))
	}
	lines = append(lines, fmt.Sprintf("placement %s %v static %v columns %v", t.Placement.Policy, t.Placement.Options, t.Placement.Static, t.Placement.Columns))
	if g := t.Placement.Group; g.Columns > 0 {
		lines = append(lines, fmt.Sprintf("placement groups %s of %d key columns", g.Name, g.Columns))
	}
	if t.TriggersDisabled {
		lines = append(lines, "triggers disabled")
	}
	if r := t.Rules; len(r.Require) > 0 || r.Fallback != "" || r.Budget != (catalog.MoveBudget{}) {
		lines = append(lines, fmt.Sprintf("require %v fallback %q budget %+v", r.Require, r.Fallback, r.Budget))
	}
	if c := t.RegionColumn(); c >= 0 {
		lines = append(lines, fmt.Sprintf("region in column %d", c))
	}
	return lines
}

func formatEncoded(b []byte) string {
	e, err := expr.Decode(b)
	if err != nil {
		return err.Error()
	}
	return expr.Format(e)
}

// DescribeCheck describes a CHECK constraint, with both its text and its bound expression. A domain's NOT NULL
// constraint is a CHECK without an expression.
func DescribeCheck(k catalog.CheckConstraint) string {
	if k.Expr == nil {
		return "not null"
	}
	return "check " + k.Name + ": " + k.Text + " = " + formatEncoded(k.Expr) + Flags(map[string]bool{"not valid": k.NotValid, "no inherit": k.NoInherit})
}

// Flags returns the names of the flags that are set, in alphabetical order. A comma precedes each name.
func Flags(flags map[string]bool) (s string) {
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		if flags[name] {
			s += ", " + name
		}
	}
	return s
}

// DescribeMessage returns an error or a notice as one line.
func DescribeMessage(severity string, e *pgerror.Error) string {
	s := fmt.Sprintf("%s %s %s", severity, e.Code, e.Message)
	if e.Position > 0 {
		s += fmt.Sprintf(" (at %d)", e.Position)
	}
	if e.Detail != "" {
		s += "; detail: " + strings.ReplaceAll(e.Detail, "\n", "; ")
	}
	if e.Hint != "" {
		s += "; hint: " + e.Hint
	}
	return s
}
