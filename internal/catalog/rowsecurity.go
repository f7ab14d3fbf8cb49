package catalog

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// RowSecurity holds a table's row-level security settings and policies. They are unrelated to placement policies.
type RowSecurity struct {
	Enabled bool `json:"enabled,omitempty"`
	// Forced means that row security also applies to the table's owner.
	Forced   bool                `json:"forced,omitempty"`
	Policies []RowSecurityPolicy `json:"policies,omitempty"` // sorted by name
}

// RowSecurityPolicy restricts the rows of a table that certain roles can read or write.
type RowSecurityPolicy struct {
	Name string `json:"name"`
	// Command is the command that the policy applies to. The zero value means all commands.
	Command RowSecurityCommand `json:"command,omitempty"`
	// Restrictive distinguishes restrictive from permissive policies. A row must pass all restrictive policies and
	// at least one permissive policy.
	Restrictive bool `json:"restrictive,omitempty"`
	// Roles lists the roles that the policy applies to. privilege.Public stands for every role.
	Roles []object.RoleID `json:"roles"`
	// Using is the condition for existing rows, and Check is the condition for new rows. Each is nil if it was not
	// specified.
	Using *StoredExpr `json:"using,omitempty"`
	Check *StoredExpr `json:"check,omitempty"`
	// Dependencies lists the tables, sequences and types that the conditions refer to. See Table.Dependencies.
	Dependencies []object.OID `json:"needs,omitempty"`
}

// Conditions returns those of Using and Check that are set.
func (p *RowSecurityPolicy) Conditions() []*StoredExpr {
	return slices.DeleteFunc([]*StoredExpr{p.Using, p.Check}, func(c *StoredExpr) bool { return c == nil })
}

// Names returns the tables that the Using and Check conditions refer to.
func (p *RowSecurityPolicy) Names() (list []ReferencedTable) {
	for _, c := range p.Conditions() {
		list = append(list, c.Names...)
	}
	return list
}

// StoredExpr is an expression over a row, as stored in the catalog. Text is its SQL source, for display. Expr is
// its encoding (see expr.Append), for the planner.
type StoredExpr struct {
	Text string `json:"text"`
	Expr []byte `json:"expr,omitempty"`
	// The remaining fields replace Text and Expr in a row security condition with subqueries, which Expr cannot encode.
	// They are like the fields of a View, whose Text is Parts.
	Names []ReferencedTable `json:"names,omitempty"`
	Parts []string          `json:"parts,omitempty"`
	Uses  []NameReference   `json:"uses,omitempty"`
	Bound bool              `json:"bound,omitempty"`
}

// Source returns a condition with subqueries in the form of a View.
func (c *StoredExpr) Source() *View {
	return &View{Text: c.Parts, Uses: c.Uses, Names: c.Names, Bound: c.Bound}
}

// ConditionOf is the inverse of StoredExpr.Source.
func ConditionOf(v *View) *StoredExpr {
	return &StoredExpr{Parts: v.Text, Uses: v.Uses, Names: v.Names, Bound: v.Bound}
}

// ReferencedTable records a table that a StoredExpr or a View refers to. It holds the table's name and column names
// as they were when the expression or view was created. The first element of StoredExpr.Names is the table whose
// rows the expression applies to.
type ReferencedTable struct {
	Name  string     `json:"name"`
	Table object.OID `json:"table"`
	// Columns holds the table's column names by index. Used lists the indexes of the columns that are read.
	Columns []string `json:"columns"`
	Used    []int    `json:"used,omitempty"`
	// GroupedByKey means that the query groups by the table's primary key and relies on other columns being
	// functionally dependent on it.
	GroupedByKey bool `json:"keyed,omitempty"`
	// Written means that the table is the target of a statement in a StandardBody. Used then includes the columns that
	// the statement writes.
	Written bool `json:"written,omitempty"`
}

// Reads reports whether c contains subqueries and depends on the given column of a table. If column is negative, any
// dependency on the table counts. The result is always false if c is nil or has no subqueries.
func (c *StoredExpr) Reads(table object.OID, column int) bool {
	return c != nil && slices.ContainsFunc(c.Names, func(n ReferencedTable) bool {
		return n.Table == table && (column < 0 || slices.Contains(n.Used, column))
	})
}

// DependentPolicy returns a policy with subqueries that depends on the given column of a table, or nil if there is
// none. A negative column matches any use of the table.
func (s *RowSecurity) DependentPolicy(table object.OID, column int) *RowSecurityPolicy {
	for i := range s.Policies {
		if p := &s.Policies[i]; p.Using.Reads(table, column) || p.Check.Reads(table, column) {
			return p
		}
	}
	return nil
}

// RowSecurityCommand is the SQL command that a RowSecurityPolicy applies to. The values are stored on disk, so only
// append new ones.
type RowSecurityCommand uint8

// The commands that a row security policy can apply to.
const (
	EveryCommand RowSecurityCommand = iota
	SelectRows
	InsertRows
	UpdateRows
	DeleteRows
)

// String returns the command as it is spelled in CREATE POLICY.
func (c RowSecurityCommand) String() string {
	return [...]string{"ALL", "SELECT", "INSERT", "UPDATE", "DELETE"}[min(c, DeleteRows)]
}

// Policy returns the index of the named policy in Policies, or the index at which to insert it.
func (s *RowSecurity) Policy(name string) (at int, found bool) {
	return slices.BinarySearchFunc(s.Policies, name, func(p RowSecurityPolicy, name string) int { return strings.Compare(p.Name, name) })
}

// Mentions reports whether any policy lists the role.
func (s *RowSecurity) Mentions(role object.RoleID) bool {
	return slices.ContainsFunc(s.Policies, func(p RowSecurityPolicy) bool { return slices.Contains(p.Roles, role) })
}

// RowSecurityApplies reports whether the actor is subject to row-level security on t.
func (a *Actor) RowSecurityApplies(t *Table) bool {
	return t.Security.Enabled && !a.Superuser && !a.BypassRLS && (t.Security.Forced || !a.HasPrivilegesOf(a.snapshot.Entry(t.OID, TableClass).Owner))
}

// RowSecurityPolicies returns the policies of t that apply to the actor and the command c.
func (a *Actor) RowSecurityPolicies(t *Table, c RowSecurityCommand) (permissive, restrictive []*RowSecurityPolicy) {
	for i := range t.Security.Policies {
		switch p := &t.Security.Policies[i]; {
		case p.Command != EveryCommand && p.Command != c || !a.policyApplies(p):
		case p.Restrictive:
			restrictive = append(restrictive, p)
		default:
			permissive = append(permissive, p)
		}
	}
	return permissive, restrictive
}

// policyApplies reports whether p applies to the actor.
func (a *Actor) policyApplies(p *RowSecurityPolicy) bool {
	return slices.ContainsFunc(p.Roles, func(r object.RoleID) bool { return r == privilege.Public || a.HasPrivilegesOf(r) })
}

// KeySecured appears in a SecurityKey once for each table on which row-level security applies.
const KeySecured = "+"

// SecurityKey returns a string that identifies which row security policies of the tables apply to the actor. Actors
// with the same key can share a plan.
func (a *Actor) SecurityKey(tables []*Table) string {
	var key []byte
	for _, t := range tables {
		if !a.RowSecurityApplies(t) {
			key = append(key, '-')
			continue
		}
		key = append(key, KeySecured...)
		for i := range t.Security.Policies {
			if a.policyApplies(&t.Security.Policies[i]) {
				key = append(key, '1')
			} else {
				key = append(key, '0')
			}
		}
	}
	return string(key)
}
