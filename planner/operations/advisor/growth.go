package advisor

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/lib/inflect"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

const (
	// tinyRows is the size up to which a table looks like an enumeration, such as one of plans or states.
	tinyRows = 25
	// maxLookupRows limits a lookup table whose keys are generated.
	maxLookupRows = 1000
)

// findLookupTables sets table.growsWithUsers. A reference table cannot grow beyond a limit, and a few minutes of samples
// cannot show that a table never will. The schema and the sizes must therefore show it. The tenant may be nil.
func (s *schema) findLookupTables(tenant *table) {
	children := make([][]*table, len(s.tables))
	for _, t := range s.tables {
		for _, parent := range t.parents() {
			children[parent.position] = append(children[parent.position], t)
		}
	}
	var grow func(*table)
	grow = func(t *table) {
		if !t.growsWithUsers {
			t.growsWithUsers = true
			for _, child := range children[t.position] {
				grow(child)
			}
			for _, r := range t.references {
				if r.oneToOne {
					grow(r.parent)
				}
			}
		}
	}
	if tenant != nil {
		grow(tenant)
	} else {
		tenant = s.likelyTenant(children)
	}
	for _, t := range s.tables {
		if t.current.method != replicate && !t.looksLikeLookup(len(children[t.position]) > 0, tenant) {
			grow(t)
		}
	}
}

// parents returns the tables to which t refers, with or without a foreign key.
func (t *table) parents() (list []*table) {
	for _, r := range t.references {
		list = append(list, r.parent)
	}
	for _, k := range t.implied {
		list = append(list, k.parent)
	}
	return list
}

// likelyTenant returns the table with the most children, apart from tiny ones. It returns nil if there is none.
func (s *schema) likelyTenant(children [][]*table) (tenant *table) {
	most := 0
	for _, t := range s.smallestFirst {
		if n := len(children[t.position]); n > most && t.size.Objects > tinyRows {
			tenant, most = t, n
		}
	}
	return tenant
}

// looksLikeLookup judges t by its own definition and size. Applications add rows to tables with timestamps or generated
// keys, but ORMs give these to lookup tables too. Such a table must therefore be filled already, and be small.
func (t *table) looksLikeLookup(referenced bool, tenant *table) bool {
	rows := t.size.Objects
	generatedKey := t.key == nil || slices.ContainsFunc(t.key, func(c int) bool {
		column := &t.Columns[c] // some ORMs generate strings as IDs
		return column.Serial || column.Type.Kind() == datum.KindUUID || column.Type.IsString() && inflect.Fold(column.Name) == "id"
	})
	switch {
	case t.holdsUserData():
		return false
	case t.hasColumnOf(datum.KindTimestamp, datum.KindTimestampTZ):
		return referenced && 0 < rows && rows <= tinyRows
	case !generatedKey:
		return true
	case rows <= tinyRows:
		return rows > 0
	}
	return referenced && rows <= maxLookupRows && tenant != nil && 2*rows <= tenant.size.Objects
}

// holdsUserData reports whether t has binary content, or names that are typical of users, their sessions and their tenants.
func (t *table) holdsUserData() bool {
	for _, word := range inflect.Singulars(inflect.LastWord(t.Name)) {
		switch word {
		case "user", "session", "token", "account", "customer", "member", "tenant", "organization", "company", "team", "workspace", "project":
			return true
		}
	}
	for i := range t.Columns {
		name := inflect.Fold(t.Columns[i].Name)
		if !t.Columns[i].Dropped && (strings.HasSuffix(name, "email") || strings.HasSuffix(name, "token") || strings.Contains(name, "password")) {
			return true
		}
	}
	return t.hasColumnOf(datum.KindBytes)
}

func (t *table) hasColumnOf(kinds ...datum.Kind) bool {
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Dropped && !c.Hidden && slices.Contains(kinds, c.Type.Kind()) {
			return true
		}
	}
	return false
}
