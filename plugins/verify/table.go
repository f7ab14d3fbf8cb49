package verify

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/plugins/placement"
)

// defaultGroup is the column by which the default table is grouped if the policy needs placement groups.
const defaultGroup = "tenant"

// defaultTable returns the table to test with if the user has not listed any columns. The lists name further columns,
// which it gets with type text.
func defaultTable(lists ...string) placement.Table {
	table := placement.Table{Schema: "public", Name: "verify", Key: []string{"id"}, Columns: []placement.Column{
		{Name: "id", Type: "bigint"}, {Name: "country", Type: "text"}, {Name: defaultGroup, Type: "text"}, {Name: "amount", Type: "numeric"},
	}}
	for _, name := range splitNames(strings.Join(lists, ",")) {
		if table.Column(name) < 0 {
			table.Columns = append(table.Columns, placement.Column{Name: name, Type: "text"})
		}
	}
	return table
}

// ParseTable builds a table from three comma-separated lists, each of which may be empty.
//
// The columns list holds column definitions, such as "id bigint, total numeric(12,2)". Without it, the table has the
// default columns and those that the other lists name. The key list names the primary key columns, and defaults to the
// first column. The group list names the placement group columns. As in a database, they need not be in the primary key.
func ParseTable(columns, key, group string) (placement.Table, error) {
	table := defaultTable(key, group)
	if columns != "" {
		table.Columns = nil
		for _, column := range splitTopLevel(columns) {
			name, typ, ok := strings.Cut(strings.TrimSpace(column), " ")
			if !ok {
				return table, fmt.Errorf("column definition %q has no type", strings.TrimSpace(column))
			}
			table.Columns = append(table.Columns, placement.Column{Name: name, Type: strings.TrimSpace(typ)})
		}
	}
	table.Key = splitNames(cmp.Or(key, table.Columns[0].Name))
	if err := checkColumns(&table, "key", table.Key); err != nil || group == "" {
		return table, err
	}
	return withGroups(table, group, table.Name)
}

// withGroups returns the table with placement groups. Its key then starts with their columns.
func withGroups(table placement.Table, list, name string) (placement.Table, error) {
	group := splitNames(list)
	if err := checkColumns(&table, "placement group", group); err != nil {
		return table, err
	}
	rest := slices.DeleteFunc(slices.Clone(table.Key), func(c string) bool { return slices.Contains(group, c) })
	table.Key, table.Group, table.GroupName = slices.Concat(group, rest), group, name
	return table, nil
}

func checkColumns(table *placement.Table, what string, names []string) error {
	if len(names) == 0 {
		return fmt.Errorf("the list of %s columns is empty", what)
	}
	for i, name := range names {
		switch {
		case table.Column(name) < 0:
			return fmt.Errorf("%s column %q does not exist", what, name)
		case slices.Contains(names[:i], name):
			return fmt.Errorf("%s column %q is listed more than once", what, name)
		}
	}
	return nil
}

// resolveTable sets c.Table and applies the table options that a database does not pass to the policy.
func (c *Config) resolveTable() (err error) {
	list, grouped := c.TableOptions[catalog.GroupOption]
	name, named := c.TableOptions[catalog.GroupNameOption]
	c.TableOptions = maps.Clone(c.TableOptions)
	delete(c.TableOptions, catalog.GroupOption)
	delete(c.TableOptions, catalog.GroupNameOption)
	if c.Table.Name == "" {
		c.Table = defaultTable(list)
	}
	switch {
	case grouped && len(c.Table.Group) > 0 && !slices.Equal(c.Table.Group, splitNames(list)):
		return fmt.Errorf("--group and option %s name different columns", catalog.GroupOption)
	case grouped:
		c.Table, err = withGroups(c.Table, list, cmp.Or(name, c.Table.Name))
	case named && len(c.Table.Group) == 0:
		return fmt.Errorf("option %s requires --group", catalog.GroupNameOption)
	case named:
		c.Table.GroupName = name
	}
	return err
}

// needsGroups reports whether a policy has rejected a table because it has no placement groups.
func needsGroups(err error) bool {
	wrong, ok := errors.AsType[*placement.OptionError](err)
	return ok && wrong.Option == catalog.GroupOption && wrong.Value == ""
}

// splitNames splits a comma-separated list of names.
func splitNames(list string) (names []string) {
	for name := range strings.SplitSeq(list, ",") {
		if name = strings.TrimSpace(name); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// splitTopLevel splits s at the commas that are not inside parentheses.
func splitTopLevel(s string) []string {
	var parts []string
	depth, start := 0, 0
	for i, c := range s {
		switch {
		case c == '(':
			depth++
		case c == ')':
			depth--
		case c == ',' && depth == 0:
			parts, start = append(parts, s[start:i]), i+1
		}
	}
	return append(parts, s[start:])
}
