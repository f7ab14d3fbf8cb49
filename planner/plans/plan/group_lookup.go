package plan

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// JoinedGroup is a placement group that a table inherits from another table of a join. The join discards the table's rows in
// other placement groups anyway, so a scan may ignore the JoinedGroup. It must do so if rows can be apart from their parents.
type JoinedGroup struct {
	// Anchor is an access to the other table, which is never executed. It has either one value for each placement group
	// column, or one value of the followed key in ParentKeys.
	Anchor *Access
	// ColocatedKey is the foreign key of the inheriting table on whose mark the join relies, or 0.
	ColocatedKey object.OID
}

// InOneGroup reports whether the access normally reads a single placement group of a table with placement group columns. Unlike
// SinglePartition, it includes placement groups that are determined during execution, which may fail.
func (a *Access) InOneGroup() bool {
	return a.Table.Placement.Group.Columns > 0 && (a.SinglePartition() || a.JoinedGroup != nil || a.ParentKeys != nil && a.ParentKeys.IsSingleKey())
}

// FindsGroupByParent reports whether the access may read parent rows to determine its placement group.
func (a *Access) FindsGroupByParent() bool {
	return a.ParentKeys != nil || a.JoinedGroup != nil && a.JoinedGroup.Anchor.ParentKeys != nil
}

// ResolveInGroup is like Resolve, for an access whose objects have turned out to be in the placement group with the given
// directory ID. It leaves errors in expressions to the filter.
func (a *Access) ResolveInGroup(env *expr.Env, group object.ID) ResolvedKeys {
	whole := command.GroupSpan(a.Table.ID, group)
	spans := []command.Span{whole}
	if a.KeysInGroup != nil {
		if keys, err := a.KeysInGroup.Resolve(env); err == nil {
			table := string(object.NewID(a.Table.ID, nil))
			inGroup := func(id object.ID) object.ID {
				if key, ok := strings.CutPrefix(string(id), table); ok {
					return whole.Start + object.ID(key)
				}
				return whole.End
			}
			spans = keys.AsSpans()
			for i, s := range spans {
				spans[i] = command.Span{Start: inGroup(s.Start), End: inGroup(s.End)}
			}
		}
	}
	spans = a.narrow(env, spans)
	return ResolvedKeys{Spans: spans, Home: len(spans) > 0}
}

// ResolveInGroups is like ResolveInGroup for several placement groups in ascending order. It ignores KeysInGroup.
func (a *Access) ResolveInGroups(env *expr.Env, groups []object.ID) ResolvedKeys {
	spans := make([]command.Span, len(groups))
	for i, group := range groups {
		spans[i] = command.GroupSpan(a.Table.ID, group)
	}
	return ResolvedKeys{Spans: a.narrow(env, spans)}
}

// UsesGroupHints reports whether a row can be found without the global index x if its placement group is known. That
// is the case if x enforces the declared primary key at all times, and the storage key consists of the placement group
// columns followed by the keys of x. x may be nil.
func UsesGroupHints(t *catalog.Table, x *catalog.Index) bool {
	if x == nil || !x.Primary || x.Building || x.Deferrable || x.InGroup || !t.Grouped() {
		return false
	}
	return slices.EqualFunc(t.PrimaryKey[t.Placement.Group.Columns:], x.Keys, func(column int, k catalog.IndexKey) bool { return column == k.Column })
}

// ReferencesSameTypes reports whether the columns of the foreign key k of t have the types of the referenced columns, apart from
// the sizes of integers. Otherwise equal values may reference different parents.
func ReferencesSameTypes(t *catalog.Table, k *catalog.ForeignKey, parent *catalog.Table) bool {
	return slices.EqualFunc(k.Columns, k.ParentColumns, func(a, b int) bool {
		from, to := t.Columns[a].Type, parent.Columns[b].Type
		return from.OID == to.OID || from.IsInteger() && to.IsInteger()
	})
}

// ByHintedKey reports whether the access selects rows only by a declared primary key for which UsesGroupHints is true.
func (a *Access) ByHintedKey() bool {
	return a.Entries != nil && len(a.Or) == 0 && UsesGroupHints(a.Table, a.Index)
}

// IsSecondaryKey reports whether x is not the primary key of t, is unique at all times, and can be computed without user code.
func IsSecondaryKey(t *catalog.Table, x *catalog.Index) bool {
	return x.Unique && !x.Primary && !x.Building && !x.Deferrable && t.IndexRoutines() == nil
}

// BySecondaryKey reports whether the access selects one value of a secondary key whose index entries are placed apart from their rows.
func (a *Access) BySecondaryKey() bool {
	return a.Entries != nil && len(a.Or) == 0 && !a.Index.InGroup && !a.Table.Placement.IsAuto() && !a.Table.Placement.Replicated &&
		a.Entries.IsSingleKey() && IsSecondaryKey(a.Table, a.Index)
}

// Accesses returns the access paths of all tables that a statement reads, locks, updates or deletes from.
func (p *Plan) Accesses() (all []*Access) {
	p = p.ExecutedPlan()
	if m, ok := p.Root.(*Modify); ok {
		all = append(all, m.Access)
	}
	if source, ok := p.source(); ok {
		p.eachScan(source, func(s *Scan, _ bool) { all = append(all, s.Access) })
	}
	return all
}

// OnlyAccess returns the access path of a statement that reads a single table once, or nil for any other statement.
// locks is true if the statement locks or writes the rows that it finds. filter is the rest of its condition.
func (p *Plan) OnlyAccess() (a *Access, locks bool, filter expr.Expr) {
	p = p.ExecutedPlan()
	source, ok := p.source()
	if !ok || p.LocksRows || !p.isLinear(source) {
		return nil, false, nil
	}
	switch r := p.Root.(type) {
	case *Modify:
		return r.Access, true, r.Program.Filter
	case *Query, *ModifyRows:
		if s, ok := FirstScan(source); ok && s.Joined == nil {
			return s.Access, s.Lock != nil, s.Program.Filter
		}
	}
	return nil, false, nil
}

// SingleKeyScan returns the scan of a query that reads one row by a unique key and has no side effect other than its row lock.
// It returns nil for any other statement.
func (p *Plan) SingleKeyScan() *Scan {
	query, ok := p.Root.(*Query)
	if !ok || p.CallsVolatile || p.Routines.Any() || len(p.Subqueries)+len(p.Shared) > 0 {
		return nil
	}
	for stage := query.Stage; ; stage, _ = inputs(stage) {
		switch s := stage.(type) {
		case *Limit, *Sort, *Project, *TrimColumns:
		case *Scan:
			aggregates := len(s.Program.Aggregates)+len(s.Program.GroupBy) > 0
			if aggregates || s.Joined != nil || s.Program.Volatile || !s.Access.byOneUniqueKey() {
				return nil
			}
			return s
		default:
			return nil
		}
	}
}

// byOneUniqueKey reports whether the access selects one value of the storage key, or of an index that is unique at all times.
func (a *Access) byOneUniqueKey() bool {
	switch {
	case a.ColocatedKey != 0 || a.ParentKeys != nil || len(a.Or) > 0:
		return false
	case a.Entries == nil:
		return a.IsSingleKey()
	}
	return a.Entries.IsSingleKey() && (a.ByHintedKey() || IsSecondaryKey(a.Table, a.Index))
}
