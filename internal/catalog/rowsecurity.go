package catalog

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/privilege"
)

// RowSecurity is PostgreSQL's row level security of a table. (A Policy, without more, is one of
// placement.)
type RowSecurity struct {
	Enabled bool `json:"enabled,omitempty"`
	// Forced says that it holds for the table's owner, too.
	Forced   bool        `json:"forced,omitempty"`
	Policies []RowPolicy `json:"policies,omitempty"` // ascending by name
}

// RowPolicy says which rows of a table some roles may see, or write.
type RowPolicy struct {
	Name string `json:"name"`
	// Command is what it is for; 0: everything.
	Command RowCommand `json:"command,omitempty"`
	// Restrictive says that all such policies must allow a row; of the others one is enough.
	Restrictive bool `json:"restrictive,omitempty"`
	// Roles are those that it is for; privilege.Public is every role.
	Roles []object.RoleID `json:"roles"`
	// Using is the condition on rows that are there, and Check that on what is written; nil: none
	// was given.
	Using *Condition `json:"using,omitempty"`
	Check *Condition `json:"check,omitempty"`
	// Needs are the tables, sequences and types that these name: see Table.Needs.
	Needs []object.OID `json:"needs,omitempty"`
}

// Names are those of both conditions.
func (p *RowPolicy) Names() (list []NamedTable) {
	for _, c := range []*Condition{p.Using, p.Check} {
		if c != nil {
			list = append(list, c.Names...)
		}
	}
	return list
}

// Condition is a condition on a row: its text for people, its encoding (expr.Append) for the
// planner.
type Condition struct {
	Text string `json:"text"`
	Expr []byte `json:"expr,omitempty"`
	// Names is set where a policy's condition has subqueries, which have no encoding: each statement
	// binds the Text then, in which names mean what they meant when it was written.
	Names []NamedTable `json:"names,omitempty"`
	// Parts and Uses are the Text of such a one, cut as that of a View. Those of older versions have none.
	Parts []string  `json:"parts,omitempty"`
	Uses  []NameUse `json:"uses,omitempty"`
}

// Source is a condition with subqueries as the text of a view is kept.
func (c *Condition) Source() *View {
	if c.Parts == nil {
		return &View{Text: []string{c.Text}}
	}
	return &View{Text: c.Parts, Uses: c.Uses, Names: c.Names}
}

// NamedTable is a table as a Condition names it. The first one of a condition is that of its rows.
type NamedTable struct {
	Name  string     `json:"name"`
	Table object.OID `json:"table"`
	// Columns are the names of its columns, by index, and Used the indexes of those that are read.
	Columns []string `json:"columns"`
	Used    []int    `json:"used,omitempty"`
	// Keyed says that the query groups by the table's primary key, and takes other columns to follow from it.
	Keyed bool `json:"keyed,omitempty"`
}

// Reads reports whether a condition with Names depends on a column of a table; on the table at all
// where column is negative.
func (c *Condition) Reads(table object.OID, column int) bool {
	return c != nil && slices.ContainsFunc(c.Names, func(n NamedTable) bool {
		return n.Table == table && (column < 0 || slices.Contains(n.Used, column))
	})
}

// Reader is a policy with subqueries that depends on a column of a table, or on any where that is negative; nil: there is none.
func (s *RowSecurity) Reader(table object.OID, column int) *RowPolicy {
	for i := range s.Policies {
		if p := &s.Policies[i]; p.Using.Reads(table, column) || p.Check.Reads(table, column) {
			return p
		}
	}
	return nil
}

// RowCommand is what a RowPolicy is for. On disk: append only.
type RowCommand uint8

// The commands.
const (
	EveryCommand RowCommand = iota
	SelectRows
	InsertRows
	UpdateRows
	DeleteRows
)

// String names the command as CREATE POLICY does.
func (c RowCommand) String() string {
	return [...]string{"ALL", "SELECT", "INSERT", "UPDATE", "DELETE"}[min(c, DeleteRows)]
}

// Policy finds the place of a policy, or where it would be.
func (s *RowSecurity) Policy(name string) (at int, found bool) {
	return slices.BinarySearchFunc(s.Policies, name, func(p RowPolicy, name string) int { return strings.Compare(p.Name, name) })
}

// Mentions reports whether a policy is for a role.
func (s *RowSecurity) Mentions(role object.RoleID) bool {
	return slices.ContainsFunc(s.Policies, func(p RowPolicy) bool { return slices.Contains(p.Roles, role) })
}

// Secured reports whether row level security keeps rows of a table from the actor.
func (a *Actor) Secured(t *Table) bool {
	return t.Security.Enabled && !a.Superuser && !a.BypassRLS && (t.Security.Forced || !a.Has(a.in.Entry(t.OID, TableClass).Owner))
}

// RowPolicies are the policies of a table that are for the actor and a command.
func (a *Actor) RowPolicies(t *Table, c RowCommand) (permissive, restrictive []*RowPolicy) {
	for i := range t.Security.Policies {
		switch p := &t.Security.Policies[i]; {
		case p.Command != EveryCommand && p.Command != c || !a.subject(p):
		case p.Restrictive:
			restrictive = append(restrictive, p)
		default:
			permissive = append(permissive, p)
		}
	}
	return permissive, restrictive
}

// subject reports whether a policy is for the actor.
func (a *Actor) subject(p *RowPolicy) bool {
	return slices.ContainsFunc(p.Roles, func(r object.RoleID) bool { return r == privilege.Public || a.Has(r) })
}

// KeySecured is in a SecurityKey where row level security holds for a table.
const KeySecured = "+"

// SecurityKey tells apart the actors for whom row level security makes different statements of one
// over some tables: those with the same key can share a plan.
func (a *Actor) SecurityKey(tables []*Table) string {
	var key []byte
	for _, t := range tables {
		if !a.Secured(t) {
			key = append(key, '-')
			continue
		}
		key = append(key, KeySecured...)
		for i := range t.Security.Policies {
			if a.subject(&t.Security.Policies[i]) {
				key = append(key, '1')
			} else {
				key = append(key, '0')
			}
		}
	}
	return string(key)
}
