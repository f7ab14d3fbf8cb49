package tables

import (
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// extractPlacementGroup returns the placement group that options specify, and the remaining options. If options
// specify none, it returns the table's current placement group.
func extractPlacementGroup(t *catalog.Table, options map[string]string) (catalog.PlacementGroup, map[string]string, error) {
	columns, grouped := options[catalog.GroupOption]
	name, named := options[catalog.GroupNameOption]
	switch {
	case named && !grouped:
		return catalog.PlacementGroup{}, nil, pgerror.New(pgerror.InvalidParameterValue, "option %q requires option %q", catalog.GroupNameOption, catalog.GroupOption)
	case !grouped:
		return t.Placement.Group, options, nil
	case !named:
		name = t.Name
	}
	options = maps.Clone(options)
	delete(options, catalog.GroupOption)
	delete(options, catalog.GroupNameOption)
	if len(options) == 0 {
		options = nil
	}
	if name == "" || len(name) > maxName {
		return catalog.PlacementGroup{}, nil, pgerror.New(pgerror.InvalidParameterValue, "invalid value for option %q: %s", catalog.GroupNameOption, name)
	}
	n, err := countGroupColumns(t, columns)
	return catalog.PlacementGroup{Name: name, Columns: n}, options, err
}

// countGroupColumns returns the number of columns in list. They must be a prefix of the storage key (see
// prefixKeyWithGroup).
func countGroupColumns(t *catalog.Table, list string) (int, error) {
	columns, err := parseGroupColumns(t, list)
	if err != nil {
		return 0, err
	}
	if !beginsWith(t.PrimaryKey, columns) {
		return 0, pgerror.New(pgerror.InternalError, "key of table %q does not begin with its placement group columns", t.Name)
	}
	return len(columns), nil
}

// parseGroupColumns resolves the column list of the option placement.group.
func parseGroupColumns(t *catalog.Table, list string) (columns []int, err error) {
	invalid := func(detail string, args ...any) error {
		return pgerror.New(pgerror.InvalidParameterValue, "invalid value for option %q: %s", catalog.GroupOption, list).
			WithDetail(detail, args...).WithHint("Specify a comma-separated list of the table's columns.")
	}
	for name := range strings.SplitSeq(list, ",") {
		name = strings.TrimSpace(name)
		i := slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return c.Name == name && !c.Dropped && !c.Hidden })
		if i < 0 {
			return nil, invalid("The table has no column %q.", name)
		}
		if slices.Contains(columns, i) {
			return nil, invalid("Column %q is listed more than once.", name)
		}
		columns = append(columns, i)
	}
	return columns, nil
}

// checkGroupColumnName fails if the option placement.group lists a column, and could not list it under a new name.
// A dump of the table could not be restored.
func checkGroupColumnName(t *catalog.Table, column int, name string) error {
	listed := t.FollowOptionValue() == "" && slices.Contains(t.PrimaryKey[:t.Placement.Group.Columns], column)
	if !listed || !strings.Contains(name, ",") && strings.TrimSpace(name) == name {
		return nil
	}
	return pgerror.New(pgerror.InvalidTableDefinition, "column name %q cannot be used in option %q", name, catalog.GroupOption).
		WithHint("Choose a name without commas and without leading or trailing white space.")
}

// beginsWith reports whether key begins with the given columns, in any order.
func beginsWith(key, columns []int) bool {
	return len(columns) <= len(key) && !slices.ContainsFunc(key[:len(columns)], func(c int) bool { return !slices.Contains(columns, c) })
}

// prefixKeyWithGroup makes the storage key begin with the placement group columns. If the declared primary key does
// not begin with those columns, the primary key is enforced by a unique index instead. The entries of that index
// identify each row's placement group.
func (d *Builder) prefixKeyWithGroup(options map[string]string) error {
	t := d.Table
	list, grouped := options[catalog.GroupOption]
	if !grouped {
		return nil
	}
	columns, err := parseGroupColumns(t, list)
	if err != nil || beginsWith(t.PrimaryKey, columns) {
		return err
	}
	for _, i := range columns {
		c := &t.Columns[i]
		if err := checkStorageKeyType(c.Type); err != nil {
			return err
		}
		if !c.NotNull {
			return pgerror.New(pgerror.InvalidTableDefinition, "nullable column %q cannot be used in option %q", c.Name, catalog.GroupOption).
				WithHint("Every row must belong to a placement group. Declare the column NOT NULL.")
		}
	}
	return d.prefixKey(columns)
}

// prefixKey puts columns at the front of the storage key, and adds an index for the declared primary key.
func (d *Builder) prefixKey(columns []int) error {
	t := d.Table
	declared, name, hidden := t.PrimaryKey, t.KeyName, t.HiddenKey()
	t.PrimaryKey = columns
	for _, i := range declared {
		if !slices.Contains(columns, i) {
			t.PrimaryKey = append(t.PrimaryKey, i)
		}
	}
	if len(t.PrimaryKey) > maxKeyColumns {
		return pgerror.New(pgerror.TooManyColumns, "cannot use more than %d columns in an index", maxKeyColumns)
	}
	t.KeyName = MakeObjectName(t.Name, "", "group")
	if hidden {
		return nil
	}
	key := &ast.Constraint{Kind: ast.PrimaryKeyConstraint, Name: name, Options: parsedOptions(t.KeyOptions)}
	t.KeyOptions = nil
	return d.addUniqueConstraint(key, declared)
}

// joinPlacementGroups checks that t may share the placement groups called g.Name, if other tables already use them.
// It returns g with the ID of those groups. The oracle rejects the change if the name has come to refer to other
// groups in the meantime. The last argument is true if the client chose g.Name, and false if the name defaulted to
// the table's own name.
//
// Every table that shares placement groups constrains how they are placed and moved. The current role must therefore
// own, or have the MOVE privilege on, each table that already uses the groups.
func joinPlacementGroups(b *core.Binder, t *catalog.Table, g catalog.PlacementGroup, named bool) (catalog.PlacementGroup, error) {
	if g.Columns == 0 || g.ID != 0 {
		return g, nil
	}
	snap := b.Config.Catalog
	actor, owner := b.Actor(), b.Config.Role
	if t.OID != 0 {
		owner = snap.Entry(t.OID, catalog.TableClass).Owner
	}
	for _, member := range snap.TablesByGroupName(t.Schema, g.Name, t.ID) {
		e := snap.Entry(member.OID, catalog.TableClass)
		if !named && e.Owner != owner { // another role could have taken the name to attach its table to this one
			return g, pgerror.New(pgerror.DuplicateObject, "placement groups %q already exist", g.Name).
				WithDetail("They are used by table %q, which belongs to another role.", member.Name).
				WithHint("Set option %q to share these groups or to choose another name.", catalog.GroupNameOption)
		}
		if !actor.Owns(e) {
			b.Privileges.RequireTable(member.OID, privilege.Move)
		}
		g.ID = member.Placement.Group.ID
	}
	return g, nil
}

// setPlacementGroup assigns g to a table whose placement policy has already accepted the table.
func setPlacementGroup(t *catalog.Table, g catalog.PlacementGroup) error {
	if g.Columns == 0 {
		return nil
	}
	p := &t.Placement
	if p.Static && len(p.Columns) > 0 && slices.Max(p.Columns) >= g.Columns {
		return pgerror.New(pgerror.InvalidParameterValue, "placement %q would split the placement groups of table %q", p.Policy, t.Name).
			WithDetail("The placement depends on primary key columns that are not in option %q.", catalog.GroupOption)
	}
	p.Group, p.Columns = g, make([]int, g.Columns)
	for i := range p.Columns {
		p.Columns[i] = i
	}
	return nil
}

// regroup changes the storage key if the new placement options add, change or remove the table's placement groups.
// If the groups stay the same, it removes the group options from o.
func (a *Alterer) regroup(o *PlacementOptions) error {
	t := a.Table
	g := t.Placement.Group
	list, grouped := o.options[catalog.GroupOption]
	if grouped && g.Columns > 0 {
		columns, err := parseGroupColumns(t, list)
		if err != nil {
			return err
		}
		if name := o.options[catalog.GroupNameOption]; len(columns) == g.Columns && beginsWith(t.PrimaryKey, columns) && name == g.Name {
			o.options = maps.Clone(o.options)
			delete(o.options, catalog.GroupOption)
			delete(o.options, catalog.GroupNameOption)
			return nil
		}
	}
	if g.Columns == 0 && !grouped {
		return nil
	}
	a.ScheduleReinsert()
	a.ungroup()
	return a.prefixKeyWithGroup(o.options)
}

// ungroup restores the storage key that the table would have without placement groups.
func (a *Alterer) ungroup() {
	t := a.Table
	if t.Placement.Group.Columns == 0 {
		return
	}
	t.Placement.Group = catalog.PlacementGroup{}
	if last := t.PrimaryKey[len(t.PrimaryKey)-1]; t.Columns[last].Hidden {
		t.PrimaryKey, t.KeyName = []int{last}, MakeObjectName(t.Name, "", "pkey")
		return
	}
	if i := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool { return x.Primary }); i >= 0 {
		a.promoteIndexToKey(i)
	}
}
