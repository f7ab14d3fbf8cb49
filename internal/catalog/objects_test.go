package catalog

import (
	"slices"
	"testing"
)

// TestIndexesFollowChanges checks the indexes of Objects, and that changing a copy leaves the original alone.
func TestIndexesFollowChanges(t *testing.T) {
	const schema, sequence = 100, 200
	a := &Table{ID: 1, OID: 1, Schema: schema, Name: "a", Columns: []Column{{Serial: true, Sequence: sequence}}, Indexes: []Index{{Name: "x", Entries: 9}}}
	b := &Table{ID: 2, OID: 2, Schema: schema, Name: "b"}
	var old Snapshot
	old.PutTable(a)
	old.PutTable(b)
	old.PutDefinition(&Definition{OID: sequence, Schema: schema, Name: "s", Sequence: &Sequence{Owner: ColumnRef{Table: 1, Column: 1}}})
	old.PutEntry(&Entry{OID: 1, Comments: []Comment{{Text: "comment"}}})

	now := old
	swappedA, swappedB := &Table{ID: 3, OID: 1, Schema: schema, Name: "b"}, &Table{ID: 2, OID: 2, Schema: schema, Name: "a", Fenced: true}
	now.PutTable(swappedA)
	now.PutTable(swappedB)
	name := func(n string) QualifiedName { return QualifiedName{Schema: schema, Name: n} }
	for what, c := range map[string][2][]*Table{
		"old schema":  {old.TablesIn(schema), {a, b}},
		"new schema":  {now.TablesIn(schema), {swappedA, swappedB}},
		"old users":   {old.TablesUsing(sequence), {a}},
		"new users":   {now.TablesUsing(sequence), nil},
		"old index":   {old.TablesWithIndex(name("x")), {a}},
		"new index":   {now.TablesWithIndex(name("x")), nil},
		"entry table": {{old.RowTable(9), now.RowTable(9)}, {a, nil}},
		"names":       {{old.TablesByName.Get(name("a")), now.TablesByName.Get(name("a")), now.TablesByName.Get(name("b"))}, {a, swappedB, swappedA}},
		"fenced":      {slices.Collect(now.FencedTables.Values()), {swappedB}},
	} {
		if !slices.Equal(c[0], c[1]) {
			t.Errorf("%s: got %v, want %v", what, c[0], c[1])
		}
	}
	if len(now.Sequences(swappedA)) != 1 || len(now.Sequences(swappedB)) != 0 {
		t.Error("the sequence has another owner")
	}

	now.SetTables(nil)
	now.RemoveDefinition(sequence)
	now.RemoveEntry(1)
	if now.Objects != (Objects{}) || old.Entries.Len() == 0 {
		t.Errorf("an emptied catalog holds %+v", now.Objects)
	}
}
