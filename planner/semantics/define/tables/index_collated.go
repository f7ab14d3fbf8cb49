package tables

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// needsCompanion reports whether x should have a companion (see catalog.Index.IsCompanion).
func needsCompanion(snap *catalog.Snapshot, t *catalog.Table, x *catalog.Index) bool {
	if x.IsCompanion() || x.Primary || x.IsExclusion() || x.Method != "btree" || x.Global() && !x.Unique || x.TooCostly || !index.MayHaveEntries(x) {
		return false
	}
	return slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return keyLocale(snap, t, &k) != "" })
}

// keyLocale returns the locale that orders an index key, or "" if it is ordered by bytes.
func keyLocale(snap *catalog.Snapshot, t *catalog.Table, k *catalog.IndexKey) string {
	if !k.Type.IsString() || strings.HasSuffix(k.Operators, "_pattern_ops") {
		return ""
	}
	value, err := keyExpr(t, k)
	if err != nil {
		return ""
	}
	explicit, implicit := resolve.CollationRef{Name: k.Collation, OID: k.UserCollation}, resolve.CollationRef{}
	expr.Walk(value, func(x expr.Expr) bool {
		if c, ok := expr.OfCollateClause(x); ok {
			explicit = cmp.Or(explicit, resolve.CollationRef{Name: c.Name, OID: object.OID(c.OID)})
		}
		if c, ok := x.(*expr.Column); ok && c.Index < len(t.Columns) {
			implicit = cmp.Or(implicit, resolve.CollationRef{Name: t.Columns[c.Index].Collation, OID: t.Columns[c.Index].UserCollation})
			if c.Typ.Is(datum.Name) {
				implicit = cmp.Or(implicit, resolve.CollationRef{Name: "C"})
			}
		}
		return x.Type().IsCollatable()
	})
	if explicit.Name == "default" {
		return snap.DefaultCollation().Tag
	}
	return cmp.Or(explicit, implicit).In(snap).Tag
}

// keyExpr returns the value of an index key. A varchar column is read as text, so that the result does not depend on its
// maximum length.
func keyExpr(t *catalog.Table, k *catalog.IndexKey) (expr.Expr, error) {
	switch {
	case k.Column < 0:
		return expr.Decode(k.Value.Expr)
	case k.Type.Is(datum.Varchar):
		return expr.NewColumn(k.Column, datum.Text, t.Columns[k.Column].Name), nil
	}
	return expr.NewColumn(k.Column, k.Type, t.Columns[k.Column].Name), nil
}

// addCompanions adds the companions of the new indexes, and of the indexes with the given OIDs. An index gets none if the
// table has no capacity for it.
func (d *Builder) addCompanions(reset []object.OID) error {
	t := d.Table
	t.DropUnusedIndexStorage()
	for i, x := range t.Indexes {
		if x.OID != 0 && !slices.Contains(reset, x.OID) || !needsCompanion(d.Binder.Config.Catalog, t, &x) || t.Companion(x.Name) != nil ||
			len(t.Indexes) >= maxIndexes || len(t.Columns)+len(x.Keys) >= MaxColumns {
			continue
		}
		keys, version := frozenCompanionKeys(d.Binder.Config.Catalog, t, &x), collatefn.FrozenVersion
		if keys == nil {
			var err error
			version = collatefn.PackedVersion()
			if keys, err = companionKeys(d.Binder.Config.Catalog, t, &x, version); err != nil {
				return err
			}
		}
		t.Indexes = append(t.Indexes, catalog.Index{Name: x.Name, Method: x.Method, Keys: keys, Where: x.Where, Reads: x.Reads,
			CollationVersion: version})
		companion := &t.Indexes[len(t.Indexes)-1]
		if err := d.chooseIndexStorage(companion); err != nil {
			return err
		}
		if x.OID == 0 && companion.Building { // a failed build must remove both
			t.Indexes[i].Building = true
		}
	}
	return nil
}

// frozenCompanionKeys returns the keys of a new companion of x, if the partitions can compute them all. It returns nil if the keys need
// value columns.
func frozenCompanionKeys(snap *catalog.Snapshot, t *catalog.Table, x *catalog.Index) []catalog.IndexKey {
	keys, err := companionKeys(snap, t, x, collatefn.FrozenVersion)
	if err != nil || !snap.Cluster.Has(format.FrozenSortKeys) || slices.ContainsFunc(keys, func(k catalog.IndexKey) bool { return k.SortKey && needsColumn(k) }) {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(t.Indexes), func(other catalog.Index) bool { return other.IsCompanion() && other.Name == x.Name })
	if n := index.New(t, &catalog.Index{Method: x.Method, Keys: keys}); n != nil && indexCost(t, others)+n.Nodes > index.MaxNodes {
		return nil
	}
	return keys
}

// hasCurrentCompanion reports whether REINDEX would derive the same companion of x again.
func hasCurrentCompanion(snap *catalog.Snapshot, t *catalog.Table, x *catalog.Index) bool {
	c := t.Companion(x.Name)
	if c == nil || c.Building {
		return false
	}
	return c.CollationVersion == collatefn.FrozenVersion || c.CollationVersion == collatefn.PackedVersion() && frozenCompanionKeys(snap, t, x) == nil
}

// companionKeys returns the keys of x, with sort keys in place of the collated strings.
func companionKeys(snap *catalog.Snapshot, t *catalog.Table, x *catalog.Index, version string) ([]catalog.IndexKey, error) {
	keys := make([]catalog.IndexKey, len(x.Keys))
	for i, k := range x.Keys {
		locale := keyLocale(snap, t, &k)
		if locale == "" {
			keys[i] = catalog.IndexKey{Column: k.Column, Value: k.Value, Type: k.Type}
			continue
		}
		value, err := keyExpr(t, &k)
		if err == nil {
			value, err = expr.WithoutCollateClauses(value)
		}
		if err == nil {
			value, err = expr.CollatedText{Text: value, Locale: locale}.IndexKey(version)
		}
		if err != nil {
			return nil, err
		}
		keys[i] = catalog.IndexKey{Column: -1, Value: &catalog.StoredExpr{Expr: expr.Append(nil, value)}, Type: datum.Bytea, SortKey: true}
	}
	return keys, nil
}

// resetCompanions drops the companions of the selected indexes, and makes finish derive them again. The new companions have
// new OIDs, so a transaction with an older snapshot does not use them.
func (a *Alterer) resetCompanions(selected func(*catalog.Index) bool) {
	for _, x := range slices.Clone(a.Table.Indexes) {
		if !x.IsCompanion() && selected(&x) {
			a.Table.Indexes = slices.DeleteFunc(a.Table.Indexes, func(c catalog.Index) bool { return c.IsCompanion() && c.Name == x.Name })
			a.recollated, a.Changed = append(a.recollated, x.OID), true
		}
	}
}

// setKeyCollation records the COLLATE clause of an index key whose column and type are set.
func (d *Builder) setKeyCollation(k *catalog.IndexKey, name *ast.TableName) error {
	if name == nil {
		return nil
	}
	var c catalog.Column
	if err := d.Binder.SetCollation(&c, name, k.Type); err != nil {
		return resolve.WithoutPosition(err)
	}
	k.Collation, k.UserCollation = c.Collation, c.UserCollation
	if c.Collation == "" && c.UserCollation == 0 {
		k.Collation = "default"
	}
	return nil
}
