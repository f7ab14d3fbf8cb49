package globalindex

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Index computes the entries of one global index. The entries are objects of a hidden table.
type Index struct {
	Table      *catalog.Table // the indexed table
	Def        *catalog.Index
	EntryTable *catalog.Table // the hidden table that stores the entries
	keys       []expr.Expr    // key expressions, one for each of catalog.Table.EntryColumns
	where      expr.Expr      // predicate of a partial index; nil if all rows are indexed
}

// New prepares the global index or the exclusion constraint x of t. It fails if a stored expression cannot be decoded.
func New(t *catalog.Table, x *catalog.Index) (*Index, error) {
	columns := t.EntryColumns(x)
	n := &Index{Table: t, Def: x, EntryTable: t.EntryTable(x), keys: make([]expr.Expr, len(columns))}
	for i, k := range columns {
		if k.Column >= 0 {
			n.keys[i] = expr.NewColumn(k.Column, k.Type, t.Columns[k.Column].Name)
			continue
		}
		var err error
		if n.keys[i], err = expr.Decode(k.Value.Expr); err != nil {
			return nil, err
		}
	}
	if x.Where == nil {
		return n, nil
	}
	var err error
	n.where, err = expr.Decode(x.Where.Expr)
	return n, err
}

// Any reports whether a table has a global index.
func Any(t *catalog.Table) bool {
	for i := range t.Indexes {
		if t.Indexes[i].HasGlobalEntries() {
			return true
		}
	}
	return false
}

// HasClaims returns catalog.Table.HasClaims.
func (n *Index) HasClaims() bool { return n.Table.HasClaims(n.Def) }

// Entry returns the id and values of a row's index entry. The id is empty if the row has no entry, because it is
// outside a partial index or because a key is NULL and NULLs are distinct. For an exclusion constraint, the id is that
// of the row's guard.
func (n *Index) Entry(env *expr.Env, row []datum.Datum) (id object.ID, values []datum.Datum, err error) {
	if row == nil {
		return "", nil, nil
	}
	outer := env.Row
	defer func() { env.Row = outer }()
	env.Row = row
	if n.where != nil {
		if ok, _, err := expr.EvalBoolOfTable(uint32(n.Table.OID), n.where, env); err != nil || !ok {
			return "", nil, err
		}
	}
	for i, k := range n.keys {
		v, err := expr.EvalOfTable(uint32(n.Table.OID), k, env)
		if err != nil || v.IsNull() && (n.Def.IsExclusion() || n.EntryTable.Columns[i].NotNull) {
			return "", nil, err
		}
		values = append(values, v)
	}
	for _, k := range n.Table.PrimaryKey {
		values = append(values, row[k])
	}
	if n.Def.IsExclusion() {
		id, err = n.guard(env, values)
		return id, values, err
	}
	if id, err = plan.KeyOf(n.EntryTable, values); err == nil {
		err = plan.CheckKeyLength(id, n.Def.Name)
	}
	return id, values, err
}

// Duplicate returns the unique violation error for an entry.
func (n *Index) Duplicate(values []datum.Datum, f *datum.Format) *pgerror.Error {
	return command.DuplicateEntry(n.Table, n.Def.Name, n.Key(values, f))
}

// Key formats an entry's key for error messages.
func (n *Index) Key(values []datum.Datum, f *datum.Format) string {
	names, texts := make([]string, len(n.Def.Keys)), make([]string, len(n.Def.Keys))
	for i, at := range n.Table.EntryKeys(n.Def) {
		i += len(n.keys) - len(n.Def.Keys) // skip the hidden group columns
		if names[at], texts[at] = expr.Format(n.keys[i]), "null"; !values[i].IsNull() {
			texts[at] = datum.TextOf(values[i], n.EntryTable.Columns[i].Type, f)
		}
		if expr.HasRoutine(n.keys[i]) { // the encoding has no function names
			names[at] = n.Def.Keys[at].Value.Text
		}
	}
	return command.KeyText(names, texts)
}

// EntryIn returns the id that a bare entry has in a placement group. See catalog.Table.BareIndex.
func EntryIn(group, bare object.ID) object.ID {
	return object.NewID(bare.Table(), []byte(group.Key()+bare.Key()))
}

// RowOf returns the id of the row that an entry points to.
func (n *Index) RowOf(values []datum.Datum) (object.ID, error) {
	return plan.KeyOf(n.Table, values[len(n.keys):])
}

// SameRow reports whether two entries point to the same row.
func (n *Index) SameRow(a, b []datum.Datum) bool {
	return slices.EqualFunc(a[len(n.keys):], b[len(n.keys):], datum.Equal)
}

// RowColumns returns the entry columns that hold the row's primary key, or nil if they are part of the entry's own
// key.
func (n *Index) RowColumns() []int {
	if !n.Def.Unique {
		return nil
	}
	list := make([]int, len(n.Table.PrimaryKey))
	for i := range list {
		list[i] = len(n.keys) + i
	}
	return list
}
