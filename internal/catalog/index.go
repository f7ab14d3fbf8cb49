package catalog

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
)

// Index is an index of a table beside its primary key, or what keeps a UNIQUE constraint. It is its
// table's owner's.
//
// A global one has an entry for each row that it is about, unless a key of the row is NULL and these are distinct. Entries
// are objects of a table of their own (EntryTable), which no statement can name. They name rows by
// their primary keys, so that they stay as they are when rows move; but see InGroup. All others are local: package index has their entries.
type Index struct {
	OID    object.OID `json:"oid"`
	Name   string     `json:"name"`
	Method string     `json:"method"` // as it was asked for: "btree", "gin"
	Keys   []IndexKey `json:"keys"`
	// Include are columns that the index was asked to hold beside its keys.
	Include []int `json:"include,omitempty"`
	// Where is the condition of a partial index.
	Where *Condition `json:"where,omitempty"`
	// Reads are the columns that keys and condition read, ascending.
	Reads []int `json:"reads"`
	// Unique says that no two rows may have the same keys, Constraint that a UNIQUE constraint of the
	// index's name says so.
	Unique     bool `json:"unique,omitempty"`
	Constraint bool `json:"constraint,omitempty"`
	// Deferrable and Deferred are those of the constraint; see ForeignKey.
	Deferrable bool `json:"deferrable,omitempty"`
	Deferred   bool `json:"deferred,omitempty"`
	// NullsNotDistinct says that a NULL equals another one.
	NullsNotDistinct bool `json:"nullsNotDistinct,omitempty"`
	// Scope is what was asked for; see Global.
	Scope IndexScope `json:"scope,omitempty"`
	// Primary says that the constraint is the table's primary key, and not what objects are named by: the table
	// was given it later, or its groups are by other columns.
	Primary bool `json:"primary,omitempty"`
	// Entries is where the entries of a global index are; 0 for others, and where it has none yet.
	Entries object.TableID `json:"entries,omitempty"`
	// InGroup says that the keys include the columns of the table's groups, and that each entry lives in the group of its row.
	InGroup bool `json:"inGroup,omitempty"`
	// Ordered says that a global index has local entries, too, by which ranges and orders are found.
	Ordered bool `json:"ordered,omitempty"`
	// Costly says that a local index has no entries, since they would take too long to compute; see index.MaxNodes.
	Costly bool `json:"costly,omitempty"`
	// Building says that rows which were there before the index may lack their entries.
	Building bool `json:"building,omitempty"`
}

// IndexScope says how the entries of an index are kept.
type IndexScope string

// GlobalScope is that of an index whose entries are found where their values say. Unique ones need not say so.
const GlobalScope IndexScope = "global"

// Global reports whether the entries are found where their values say, and not where the rows are.
func (x *Index) Global() bool { return x.Unique || x.Scope == GlobalScope }

// IndexKey is a column of an index: a column of the table, or an expression over its row.
type IndexKey struct {
	Column     int        `json:"column"` // -1: Value
	Value      *Condition `json:"value,omitempty"`
	Type       datum.Type `json:"type"`
	Operators  string     `json:"operators,omitempty"` // an operator class that was named
	Descending bool       `json:"descending,omitempty"`
	NullsFirst bool       `json:"nullsFirst,omitempty"`
}

// Columns are those that the index has as its keys; nil where a key is an expression.
func (x *Index) Columns() []int {
	list := make([]int, len(x.Keys))
	for i := range x.Keys {
		if x.Keys[i].Column < 0 {
			return nil
		}
		list[i] = x.Keys[i].Column
	}
	return list
}

// Expressions are the keys that are no columns, and the condition.
func (x *Index) Expressions() (list []*Condition) {
	for i := range x.Keys {
		if v := x.Keys[i].Value; v != nil {
			list = append(list, v)
		}
	}
	if x.Where != nil {
		list = append(list, x.Where)
	}
	return list
}

// GroupEntries has the entries of those unique indexes live in the table's groups that can, and have none yet.
func (t *Table) GroupEntries() {
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Entries == 0 {
			x.InGroup = x.Unique && t.FixesGroup(x)
		}
	}
}

// FixesGroup reports whether the table has groups, and an index has all their columns among its keys.
func (t *Table) FixesGroup(x *Index) bool {
	keys := t.groupKeys(x)
	return len(keys) > 0 && !slices.Contains(keys, -1)
}

// groupKeys are the positions of the group's columns among the keys of an index; -1 where it lacks one.
func (t *Table) groupKeys(x *Index) (keys []int) {
	for _, column := range t.PrimaryKey[:t.Placement.Group.Columns] {
		keys = append(keys, slices.IndexFunc(x.Keys, func(k IndexKey) bool { return k.Column == column }))
	}
	return keys
}

// EntryKeys are the positions of an index's keys, in the order in which its entries have them: those of the group come first.
func (t *Table) EntryKeys(x *Index) []int {
	keys := make([]int, 0, len(x.Keys))
	if x.InGroup {
		keys = append(keys, t.groupKeys(x)...)
	}
	for i := range x.Keys {
		if !slices.Contains(keys, i) {
			keys = append(keys, i)
		}
	}
	return keys
}

// EntryTable describes the table of an index's entries. Their columns are the index's keys (EntryKeys), and then the primary key of the
// row. The keys are their primary key where they are unique; else all columns are, and those with the same keys live
// together. It follows from the index, and what partitions use of it never changes.
func (t *Table) EntryTable(x *Index) *Table {
	e := &Table{
		ID: x.Entries, OID: object.OID(x.Entries), Schema: t.Schema, Version: 1, IndexEntries: true,
		Name: "index entries " + strconv.Itoa(int(x.Entries)), Placement: Placement{Policy: "hash", Static: true},
	}
	e.KeyName = e.Name
	if x.InGroup {
		e.Placement, e.Rules = t.Placement, t.Rules
	}
	for i, k := range t.EntryKeys(x) {
		e.PrimaryKey = append(e.PrimaryKey, i)
		e.Columns = append(e.Columns, Column{Name: "key" + strconv.Itoa(i+1), Type: x.Keys[k].Type, NotNull: !x.NullsNotDistinct})
	}
	for i, k := range t.PrimaryKey {
		if !x.Unique {
			e.PrimaryKey = append(e.PrimaryKey, len(e.Columns))
		}
		e.Columns = append(e.Columns, Column{Name: "row" + strconv.Itoa(i+1), Type: t.Columns[k].Type, NotNull: true})
	}
	if !x.Unique {
		e.Placement.Columns = slices.Clone(e.PrimaryKey[:len(x.Keys)])
	}
	return e
}

// RowTable returns the table with the given id. For the id of a global index's entry table it returns the indexed table.
// It returns nil if there is neither.
func (s *Snapshot) RowTable(id object.TableID) *Table {
	if t := s.Tables[id]; t != nil {
		return t
	}
	for _, t := range s.Tables {
		if slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Entries == id }) {
			return t
		}
	}
	return nil
}

// EntryTables are those of all indexes that have entries, but for those which another descriptor of the
// table has too; nil: none is left out.
func (t *Table) EntryTables(but *Table) (list []*Table) {
	for i := range t.Indexes {
		x := &t.Indexes[i]
		kept := but != nil && slices.ContainsFunc(but.Indexes, func(o Index) bool { return o.Entries == x.Entries })
		if x.Entries != 0 && !kept {
			list = append(list, t.EntryTable(x))
		}
	}
	return list
}

// EntryTablesInGroups are those of the indexes whose entries live in the table's groups.
func (t *Table) EntryTablesInGroups() (list []*Table) {
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.InGroup && x.Entries != 0 {
			list = append(list, t.EntryTable(x))
		}
	}
	return list
}

// IndexNamed finds an index, and its table; nil: there is none. That of a primary key is no Index.
func (s *Snapshot) IndexNamed(n Name) (*Table, *Index) {
	for _, t := range s.Tables {
		if t.Schema != n.Schema || !t.HasIndex(n.Name) {
			continue
		}
		for i := range t.Indexes {
			if t.Indexes[i].Name == n.Name {
				return t, &t.Indexes[i]
			}
		}
		return t, nil
	}
	return nil, nil
}

// HasIndex reports whether the table has an index of the name, that of its primary key among them.
func (t *Table) HasIndex(name string) bool {
	return t.KeyName == name && !t.HiddenKey() || slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Name == name })
}

// ForeignKey is a FOREIGN KEY constraint: rows whose Columns are not NULL need a row of the table Parent
// that has the same values in ParentColumns. It ends with that table.
type ForeignKey struct {
	OID      object.OID        `json:"oid"`
	Name     string            `json:"name"`
	Columns  []int             `json:"columns"`
	Parent   object.OID        `json:"parent"` // 0: the table itself, which is being made
	To       []int             `json:"to"`     // columns of Parent
	OnDelete ReferentialAction `json:"onDelete,omitempty"`
	OnUpdate ReferentialAction `json:"onUpdate,omitempty"`
	// Sets are those of Columns that OnDelete sets; nil: all.
	Sets []int `json:"sets,omitempty"`
	// MatchFull says that either all Columns are NULL or none.
	MatchFull bool `json:"matchFull,omitempty"`
	// Deferrable says that SET CONSTRAINTS can have it checked at COMMIT, Deferred that it is so from
	// the start.
	Deferrable bool `json:"deferrable,omitempty"`
	Deferred   bool `json:"deferred,omitempty"`
	// Building says that it is being looked whether the rows which were there before it have their parents.
	Building bool `json:"building,omitempty"`
	// NotValid says that nobody looks (NOT VALID), until VALIDATE CONSTRAINT does.
	NotValid bool `json:"notValid,omitempty"`
}

// Valid reports whether all rows are known to have their parents.
func (k *ForeignKey) Valid() bool { return !k.Building && !k.NotValid }

// ReferentialAction is what becomes of rows whose parent is deleted, or gets another key. On disk:
// append only.
type ReferentialAction uint8

// The actions.
const (
	NoAction ReferentialAction = iota // the statement fails
	Restrict                          // so it does
	Cascade
	SetNull
	SetDefault
)

// String is the action as SQL has it.
func (a ReferentialAction) String() string {
	return [...]string{"NO ACTION", "RESTRICT", "CASCADE", "SET NULL", "SET DEFAULT"}[a]
}

// Unfinished are the unique indexes and foreign keys that are being built.
func (t *Table) Unfinished() (list []object.OID) {
	for i := range t.Indexes {
		if t.Indexes[i].Building {
			list = append(list, t.Indexes[i].OID)
		}
	}
	for i := range t.ForeignKeys {
		if t.ForeignKeys[i].Building {
			list = append(list, t.ForeignKeys[i].OID)
		}
	}
	return list
}

// Referrer is a foreign key of another table, or of the same.
type Referrer struct {
	Table *Table
	Key   *ForeignKey
}

// Referrers are the foreign keys that refer to a table.
func (s *Snapshot) Referrers(t *Table) (list []Referrer) {
	for _, id := range t.Referrers {
		child := s.TableByOID(id)
		if child == nil {
			continue
		}
		for i := range child.ForeignKeys {
			if child.ForeignKeys[i].Parent == t.OID {
				list = append(list, Referrer{child, &child.ForeignKeys[i]})
			}
		}
	}
	return list
}

// HiddenKey reports whether users do not know of the key that objects are named by: the table was made without a
// primary key, or with one that does not begin with the columns of its group.
func (t *Table) HiddenKey() bool {
	return len(t.PrimaryKey) > 0 && (t.Columns[t.PrimaryKey[len(t.PrimaryKey)-1]].Hidden || t.AddedKey() != nil)
}

// AddedKey is the index that keeps the primary key where objects are named by another one; nil: there is none.
func (t *Table) AddedKey() *Index {
	for i := range t.Indexes {
		if t.Indexes[i].Primary {
			return &t.Indexes[i]
		}
	}
	return nil
}

// DeclaredKey returns the columns of the primary key that users know of; nil if there is none, or if it is
// still being built.
func (t *Table) DeclaredKey() []int {
	if !t.HiddenKey() {
		return t.PrimaryKey
	}
	if x := t.AddedKey(); x != nil && !x.Building {
		return x.Columns()
	}
	return nil
}

// NamedKey is the primary key, or else what objects are named by, as errors show it.
func (t *Table) NamedKey() (constraint string, columns []int) {
	if x := t.AddedKey(); x != nil {
		return x.Name, x.Columns()
	}
	return t.KeyName, t.PrimaryKey
}

// UniqueKey finds what says that no two rows have the same values in some columns, whatever their order:
// a unique index, or nil for the primary key. One that is being built, is partial, or may be broken until COMMIT does
// not count.
func (t *Table) UniqueKey(columns []int) (x *Index, ok bool) {
	if sameColumns(t.PrimaryKey, columns) {
		return nil, true
	}
	x = t.UniqueIndex(columns)
	return x, x != nil
}

// UniqueIndex is UniqueKey of the indexes alone; nil: there is none.
func (t *Table) UniqueIndex(columns []int) *Index {
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Unique && !x.Building && !x.Deferrable && x.Where == nil && sameColumns(x.Columns(), columns) {
			return x
		}
	}
	return nil
}

func sameColumns(key, columns []int) bool {
	return len(key) == len(columns) && !slices.ContainsFunc(key, func(c int) bool { return !slices.Contains(columns, c) })
}

// DeferrableKey is a deferrable constraint that says that no two rows have the same values in some columns, where nothing
// else does; nil: there is none.
func (t *Table) DeferrableKey(columns []int) *Index {
	if _, ok := t.UniqueKey(columns); ok {
		return nil
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if x.Deferrable && sameColumns(x.Columns(), columns) {
			return x
		}
	}
	return nil
}
