package advisor

import (
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// prerequisite is a change without which a table cannot follow a foreign key. It can break an application.
type prerequisite struct {
	action   string // of ALTER TABLE
	obstacle string // completes "the key is"
}

// followPrerequisites returns the changes that t needs before it can follow a valid foreign key. It must agree with
// planner/define, and is the advisor's only copy of these rules.
func (t *table) followPrerequisites(k *catalog.ForeignKey) (list []prerequisite) {
	for _, c := range k.Columns {
		if !t.Columns[c].NotNull {
			list = append(list, prerequisite{t.setNotNull(c), "nullable"})
		}
	}
	if k.Deferrable {
		list = append(list, prerequisite{fmt.Sprintf("ALTER CONSTRAINT %s NOT DEFERRABLE", expr.QuoteIdent(k.Name)), "deferrable"})
	}
	return list
}

// followable reports whether the foreign key can be followed as it is.
func (r *reference) followable() bool { return len(r.prerequisites) == 0 }

// mayBecomeFollowable reports whether the samples allow the prerequisites of the foreign key.
func (r *reference) mayBecomeFollowable() bool {
	return r.followable() || !r.needsDeferral && !r.hasNulls
}

// hasPrerequisites reports whether prerequisites would let a table follow another foreign key.
func (s *schema) hasPrerequisites() bool {
	return slices.ContainsFunc(s.tables, func(t *table) bool {
		return t.changeable() && slices.ContainsFunc(t.references, func(r *reference) bool { return !r.followable() && r.mayBecomeFollowable() })
	})
}

// prerequisitesOf returns the statements that allow the foreign keys of a layout to be followed.
func prerequisitesOf(s *schema, l layout) (statements []string) {
	for _, t := range s.tables {
		if c := &l[t.position]; c.method == follow {
			for _, p := range c.via.prerequisites {
				statements = append(statements, t.alter(p.action))
			}
		}
	}
	return statements
}

// obstacle returns a sentence, with a leading space, if the declaration of a foreign key keeps the rows of t from
// following their parents. Otherwise it returns "".
func (t *table) obstacle() string {
	if !t.changeable() || len(t.references) == 0 || slices.ContainsFunc(t.references, (*reference).followable) {
		return ""
	}
	for _, r := range t.references {
		if r.needsDeferral {
			return fmt.Sprintf(" The table cannot follow foreign key %q, because transactions rely on its deferred check.", r.Name)
		}
	}
	r := t.references[0]
	return fmt.Sprintf(" The table cannot follow foreign key %q, which is %s.", r.Name, r.prerequisites[0].obstacle)
}

// alter returns an ALTER TABLE statement for t.
func (t *table) alter(action string) string {
	return "ALTER TABLE " + t.qualify(t.Name) + " " + action + ";"
}

func (t *table) setNotNull(column int) string {
	return "ALTER COLUMN " + expr.QuoteIdent(t.Columns[column].Name) + " SET NOT NULL"
}
