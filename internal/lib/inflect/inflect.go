// Package inflect recognizes the names that ORMs derive from the name of a table. It knows only regular English plurals.
package inflect

import (
	"slices"
	"strings"
)

// Fold returns a name without its case and underscores, so that account_id and accountId are equal.
func Fold(name string) string { return strings.ReplaceAll(strings.ToLower(name), "_", "") }

// Singulars returns the folded name, and the words of which it could be the plural.
func Singulars(name string) []string {
	name = Fold(name)
	forms := []string{name}
	for _, ending := range [][2]string{{"s", ""}, {"es", ""}, {"ies", "y"}, {"people", "person"}} {
		if stem, ok := strings.CutSuffix(name, ending[0]); ok {
			forms = append(forms, stem+ending[1])
		}
	}
	return forms
}

// LastWord returns a table's name without a prefix such as the name of a Django application.
func LastWord(name string) string { return name[strings.LastIndexByte(name, '_')+1:] }

// NamesKeyOf reports whether a column has the name that an ORM gives to a foreign key to a table.
func NamesKeyOf(column, table string) bool {
	stem, ok := strings.CutSuffix(Fold(column), "id")
	return ok && (slices.Contains(Singulars(table), stem) || slices.Contains(Singulars(LastWord(table)), stem))
}
