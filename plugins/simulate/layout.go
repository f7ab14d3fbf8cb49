package simulate

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/observe/trace"
	"github.com/ssmr/ssmr/plugins/placement"
)

// layout describes how the rows of a table are stored, regardless of its placement policy.
type layout struct {
	group        []string // the placement group's columns; nil for a following table
	groupName    string
	follow       *trace.ForeignKey
	replicated   bool
	localToGroup bool
	// regrouped means that rows are stored under other keys than in the recording.
	regrouped bool
}

// recordedLayout returns the layout that a table had when it was recorded.
func recordedLayout(t *trace.Table) layout {
	p := &t.Placement
	l := layout{groupName: p.GroupName, follow: foreignKey(t, p.Follow), replicated: p.Replicated, localToGroup: p.LocalToGroup}
	if l.follow == nil {
		l.group = p.Group
	}
	return l
}

func foreignKey(t *trace.Table, name string) *trace.ForeignKey {
	if i := slices.IndexFunc(t.ForeignKeys, func(k trace.ForeignKey) bool { return k.Name == name }); i >= 0 {
		return &t.ForeignKeys[i]
	}
	return nil
}

// optionsFor returns the options that apply to a table. An option named "table:option" applies only to that table, and
// takes precedence. own is true if there is such an option.
func optionsFor(table string, all map[string]string) (options placement.Options, own bool) {
	options = maps.Clone(all)
	maps.DeleteFunc(options, func(name, _ string) bool { return strings.Contains(name, ":") })
	for name, value := range all {
		if name, found := strings.CutPrefix(name, table+":"); found {
			options[name], own = value, true
		}
	}
	return options, own
}

// takeLayout removes the options that a database does not pass to the policy, and applies them to the recorded layout.
func takeLayout(t *trace.Table, options placement.Options) (layout, error) {
	take := func(name string) (string, bool) {
		value, found := options[name]
		delete(options, name)
		return value, found
	}
	l := recordedLayout(t)
	list, grouped := take(catalog.GroupOption)
	name, named := take(catalog.GroupNameOption)
	key, follows := take(catalog.FollowOption)
	policy, replicated := take("placement")
	if value, found := take(catalog.LocalToGroupOption); found {
		var err error
		if l.localToGroup, err = strconv.ParseBool(value); err != nil {
			return l, &placement.OptionError{Option: catalog.LocalToGroupOption, Value: value, Allowed: "true or false"}
		}
	}
	if columns, found := options["placement.columns"]; found && !grouped { // a database turns these columns into groups
		list, grouped = columns, !containsAll(t.Key, splitNames(columns))
	}
	switch {
	case replicated && policy != "replicated":
		return l, &placement.OptionError{Option: "placement", Value: policy, Allowed: "replicated; the command's argument is the policy of the other tables"}
	case replicated:
		return layout{replicated: true}, nil
	case follows:
		k := foreignKey(t, key)
		if k == nil {
			return l, &placement.OptionError{Option: catalog.FollowOption, Value: key, Allowed: "a foreign key of the table"}
		}
		return layout{follow: k, localToGroup: l.localToGroup, regrouped: key != t.Placement.Follow}, nil
	case !grouped:
		return l, nil
	case named && name == "":
		return l, &placement.OptionError{Option: catalog.GroupNameOption, Allowed: "the name that the tables share"}
	}
	columns := splitNames(list)
	for i, c := range columns {
		if c == "" || slices.Contains(columns[:i], c) || !slices.ContainsFunc(t.Columns, func(has trace.Column) bool { return has.Name == c }) {
			return l, &placement.OptionError{Option: catalog.GroupOption, Value: list, Allowed: "distinct columns of the table"}
		}
	}
	return layout{group: columns, groupName: cmp.Or(name, t.Name), localToGroup: l.localToGroup, regrouped: !slices.Equal(columns, l.group)}, nil
}

// describe returns a table with this layout as a policy sees it.
func (l *layout) describe(t *trace.Table) placement.Table {
	out := placement.Table{Schema: t.Schema, Name: t.Name, Key: t.Key, Group: l.group, GroupName: l.groupName}
	for _, c := range t.Columns {
		out.Columns = append(out.Columns, placement.Column{Name: c.Name, Type: c.Type})
	}
	if l.regrouped {
		rest := slices.DeleteFunc(slices.Clone(primaryKey(t)), func(c string) bool { return slices.Contains(l.group, c) })
		out.Key = slices.Concat(l.group, rest)
	}
	return out
}

// primaryKey returns the columns that identify a row under any layout.
func primaryKey(t *trace.Table) []string {
	if i := slices.IndexFunc(t.Indexes, func(x trace.Index) bool { return x.Primary }); i >= 0 {
		return t.Indexes[i].Columns
	}
	return t.Key
}

// hasKeyIndex reports whether a table with this layout needs a global index to find a row by its primary key.
func (l *layout) hasKeyIndex(t *trace.Table) bool {
	key := primaryKey(t)
	if l.follow != nil {
		return !containsAll(key, l.follow.Columns)
	}
	return !containsAll(key[:min(len(key), len(l.group))], l.group)
}

func containsAll(list, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(s string) bool { return !slices.Contains(list, s) })
}

func splitNames(list string) []string {
	names := strings.Split(list, ",")
	for i := range names {
		names[i] = strings.TrimSpace(names[i])
	}
	return names
}
