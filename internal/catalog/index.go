package catalog

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Index describes a secondary index, including one that enforces a UNIQUE constraint. It belongs to the owner of its
// table.
//
// A global index has one entry per indexed row. A row with a NULL key has no entry, unless the index is NULLS NOT
// DISTINCT. The entries are rows of a hidden table (see Table.EntryTable). An entry refers to its row by primary
// key, so it is not affected when the row moves. If InGroup is set, however, the entry moves with the row.
//
// All other indexes are local: their entries are stored in the same partition as the rows. Package index computes
// these entries.
type Index struct {
	OID    object.OID `json:"oid"`
	Name   string     `json:"name"`
	Method string     `json:"method"` // access method as declared, such as "btree" or "gin"
	Keys   []IndexKey `json:"keys"`
	// Include lists the non-key columns of the INCLUDE clause.
	Include []int `json:"include,omitempty"`
	// Where is the predicate of a partial index.
	Where *StoredExpr `json:"where,omitempty"`
	// Reads lists the columns that the keys and the predicate refer to, in ascending order.
	Reads []int `json:"reads"`
	// Unique means that no two rows may have equal keys. Constraint means that the index backs a UNIQUE or EXCLUDE
	// constraint with the same name.
	Unique     bool `json:"unique,omitempty"`
	Constraint bool `json:"constraint,omitempty"`
	// Deferrable and Deferred apply to the constraint and mean the same as in ForeignKey.
	Deferrable bool `json:"deferrable,omitempty"`
	Deferred   bool `json:"deferred,omitempty"`
	// NullsNotDistinct means that NULL keys are considered equal.
	NullsNotDistinct bool `json:"nullsNotDistinct,omitempty"`
	// Scope is the scope as declared. Use Global to get the effective scope.
	Scope IndexScope `json:"scope,omitempty"`
	// Primary means that the index enforces the table's declared primary key, while rows are stored under a
	// different key. This happens if the primary key was added later, or if the placement groups use other columns.
	Primary bool `json:"primary,omitempty"`
	// Entries is the ID of the hidden table that holds the entries of a global index. It is 0 for a local index,
	// and before that table is created. See also IsExclusion.
	Entries object.TableID `json:"entries,omitempty"`
	// EntriesRevision counts the changes of that table's descriptor. See EntryTable.
	EntriesRevision object.SchemaVersion `json:"entries_revision,omitempty"`
	// InGroup means that each index entry is stored in the placement group of its row. The keys then include the
	// table's placement group columns, or its followed key (see Table.PlacedByParent).
	InGroup bool `json:"inGroup,omitempty"`
	// Ordered means that a global index also has local entries, which serve range scans and ordered scans.
	Ordered bool `json:"ordered,omitempty"`
	// TooCostly means that a local index has no entries because they would be too expensive to compute. See
	// index.MaxNodes.
	TooCostly bool `json:"costly,omitempty"`
	// Building means that rows that existed before the index may not have global entries or value columns yet.
	Building bool `json:"building,omitempty"`
	// Inverted means that a local index has one entry for each term of a row. A gin index that was created before format
	// version 9 is not inverted, and has no entries.
	Inverted bool `json:"inverted,omitempty"`
	// WhereColumn is the value column that holds the result of Where, or 0. See Index.ValueColumns.
	WhereColumn int `json:"where_column,omitempty"`
	// EntrySlot is the hash slot of all entries if the table had AutoPolicy earlier. See Table.KeepEntrySlots.
	EntrySlot *object.HashSlot `json:"entry_slot,omitempty"`
	// ReplicaIdentity marks the index of IndexIdentity. It has no meaning while the table has another replica identity.
	ReplicaIdentity bool `json:"replica_identity,omitempty"`
	// CollationVersion is the collatefn.Version, PackedVersion or FrozenVersion of the sort keys in a companion. It is empty for a
	// declared index.
	CollationVersion string `json:"collation_version,omitempty"`
	// Phase is set for a global index that is being created or dropped concurrently. It has no meaning without Building.
	Phase IndexPhase `json:"phase,omitempty"`
	// CompatibleRevision is the last EntriesRevision that still accepts the plans of the revision before it, or 0.
	CompatibleRevision object.SchemaVersion `json:"compatible_revision,omitempty"`
	// HashedKeys lists the positions of the keys whose values alone decide the hash slot of an entry of a unique index. Equal
	// values then have the same slot in all such indexes. If it is empty, the whole ID of the entry is hashed.
	HashedKeys []int `json:"hashed_keys,omitempty"`
	// Options holds the storage parameters other than scope, as name=value. They have no effect.
	Options []string `json:"options,omitempty"`
}

// IndexPhase says how writers treat the entries of a global index that queries do not use. Writers of two adjacent phases can run
// together. See Rae et al., "Online, Asynchronous Schema Change in F1" (VLDB 2013).
type IndexPhase string

// The phases, in the order of a drop. A new index begins as DeleteOnly, and is backfilled once it has no phase. The values are
// stored.
const (
	WriteOnly    IndexPhase = "write_only"   // writers keep the entries complete, because older plans read them
	DeleteOnly   IndexPhase = "delete_only"  // writers delete entries, but create none
	Unmaintained IndexPhase = "unmaintained" // writers ignore the index, so it can never become valid
)

// IsIn reports whether x is in the given phase.
func (x *Index) IsIn(phase IndexPhase) bool { return x.Building && x.Phase == phase }

// DeletesEntries reports whether writers must delete the global entries of the rows that they replace.
func (x *Index) DeletesEntries() bool { return x.HasGlobalEntries() && !x.IsIn(Unmaintained) }

// CreatesEntries reports whether writers must create global entries for new rows.
func (x *Index) CreatesEntries() bool { return x.DeletesEntries() && !x.IsIn(DeleteOnly) }

// IndexScope specifies where the entries of an index are stored.
type IndexScope string

// GlobalScope is the scope of an index whose entries are placed by their key values. Unique indexes are global even
// without it.
const GlobalScope IndexScope = "global"

// Global reports whether the index entries are placed by their key values instead of being stored with their rows.
func (x *Index) Global() bool { return x.Unique || x.Scope == GlobalScope }

// IndexKey is one key of an index: a table column or an expression over the row.
type IndexKey struct {
	Column     int         `json:"column"` // -1 if the key is the expression in Value
	Value      *StoredExpr `json:"value,omitempty"`
	Type       datum.Type  `json:"type"`
	Operators  string      `json:"operators,omitempty"` // operator class, if one was specified
	Descending bool        `json:"descending,omitempty"`
	NullsFirst bool        `json:"nullsFirst,omitempty"`
	// Collation and UserCollation are set as in Column if the key has a COLLATE clause. They select the order of the
	// index's companion.
	Collation     string     `json:"collation,omitempty"`
	UserCollation object.OID `json:"user_collation,omitempty"`
	// ValueColumn is the value column that holds the result of Value, or 0. See Index.ValueColumns.
	ValueColumn int `json:"value_column,omitempty"`
	// SortKey means that Value is the sort key of a string. Only a companion has such keys.
	SortKey bool `json:"sort_key,omitempty"`
	// FoldsUnicode applies to a citext key, and to a call of lower() or upper() that has no value column. It means that partitions
	// convert the case of all characters. Otherwise a row with a non-ASCII key has the local entry index.Unknown.
	FoldsUnicode bool `json:"folds_unicode,omitempty"`
	// Excludes is the operator by which an exclusion constraint compares the key. See Index.IsExclusion.
	Excludes string `json:"excludes,omitempty"`
}

// Columns returns the key columns of the index, or nil if any key is an expression.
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

// Expressions returns the expression keys of the index, followed by its predicate.
func (x *Index) Expressions() (list []*StoredExpr) {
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

// ColocateIndexEntries sets InGroup on every unique index that contains the placement group columns and has no
// entry table yet. In a schema group, it does so for every global index.
func (t *Table) ColocateIndexEntries() {
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Entries == 0 {
			x.InGroup, x.EntrySlot = t.InSchemaGroup() && x.Global() || x.Unique && t.HasGroupColumns(x), nil
		}
	}
}

// HasGroupColumns reports whether the table has placement groups and the keys of x include all of the group
// columns.
func (t *Table) HasGroupColumns(x *Index) bool {
	keys := t.groupKeys(x)
	return t.InSchemaGroup() || len(keys) > 0 && !slices.Contains(keys, -1)
}

// groupKeys returns the position of each placement group column among the keys of x, or -1 for a column that is not
// a key.
func (t *Table) groupKeys(x *Index) (keys []int) {
	for _, column := range t.PrimaryKey[:t.Placement.Group.Columns] {
		keys = append(keys, slices.IndexFunc(x.Keys, func(k IndexKey) bool { return k.Column == column }))
	}
	return keys
}

// EntryKeys returns the positions of the keys of x, in the order in which index entries store them. If x.InGroup is
// set, the keys that are placement group columns come first.
func (t *Table) EntryKeys(x *Index) []int {
	keys := make([]int, 0, len(x.Keys))
	if x.InGroup && !t.Follows() {
		keys = append(keys, t.groupKeys(x)...)
	}
	for i := range x.Keys {
		if !slices.Contains(keys, i) {
			keys = append(keys, i)
		}
	}
	return keys
}

// EntryColumns returns the leading columns of the entries of x. These are the keys in EntryKeys order. If x is PlacedByParent,
// the table's hidden group columns precede them.
func (t *Table) EntryColumns(x *Index) []IndexKey {
	columns := make([]IndexKey, 0, len(x.Keys))
	if t.PlacedByParent(x) {
		for _, c := range t.PrimaryKey[:t.Placement.Group.Columns] {
			columns = append(columns, IndexKey{Column: c, Type: t.Columns[c].Type})
		}
	}
	for _, k := range t.EntryKeys(x) {
		columns = append(columns, x.Keys[k])
	}
	return columns
}

// EntryTable returns the descriptor of the hidden table that holds the entries of the global index x. Its columns
// are the EntryColumns, followed by the primary key of the indexed row.
//
// For a unique index, the hidden table's primary key consists of the EntryColumns. For a non-unique index, it consists
// of all columns, and entries with equal index keys are placed in the same partition.
//
// The descriptor is derived from x on each call. The fields that partitions use change only if the entries are stored
// in placement groups that stop being static. The oracle then increments x.EntriesRevision. So does a concurrent drop.
func (t *Table) EntryTable(x *Index) *Table {
	e := &Table{
		ID: x.Entries, OID: object.OID(x.Entries), Schema: t.Schema, Version: 1 + x.EntriesRevision, IndexEntries: true,
		Name: "index entries " + strconv.Itoa(int(x.Entries)), Placement: t.entryPlacement(x), Database: t.Database,
	}
	if x.CompatibleRevision == x.EntriesRevision {
		e.Compatible = Compatibility{Reads: x.EntriesRevision, Writes: x.EntriesRevision}
	}
	if e.KeyName = e.Name; x.InGroup {
		e.Rules = t.Rules
	}
	if x.IsExclusion() {
		e.Columns, e.PrimaryKey = []Column{{Name: "guard", Type: datum.Int8, NotNull: true}}, []int{0}
		return e
	}
	for i, k := range t.EntryColumns(x) {
		nullable := x.NullsNotDistinct || k.Column >= 0 && t.Columns[k.Column].GroupCopy
		e.PrimaryKey = append(e.PrimaryKey, i)
		e.Columns = append(e.Columns, Column{Name: "key" + strconv.Itoa(i+1), Type: k.Type, NotNull: !nullable})
	}
	for i, k := range t.PrimaryKey {
		if !x.Unique {
			e.PrimaryKey = append(e.PrimaryKey, len(e.Columns))
		}
		e.Columns = append(e.Columns, Column{Name: "row" + strconv.Itoa(i+1), Type: t.Columns[k].Type, NotNull: !t.Columns[k].GroupCopy})
	}
	if !x.Unique && !e.Placement.IsAuto() && !e.InSchemaGroup() {
		e.Placement.Columns = slices.Clone(e.PrimaryKey[:len(x.Keys)])
	} else if len(x.HashedKeys) > 0 {
		e.Placement.Columns = x.HashedKeys
	}
	return e
}

// RowTable returns the table with the given id. For the id of a global index's entry table it returns the indexed table,
// and for that of a copy table the reference table. It returns nil for other ids.
func (s *Snapshot) RowTable(id object.TableID) *Table {
	id = id.Original()
	if t := s.Tables.Get(id); t != nil {
		return t
	}
	if owners := s.tablesWith(term{kind: hasEntryTable, oid: object.OID(id)}); len(owners) > 0 {
		return owners[0]
	}
	return nil
}

// EntryTables returns the entry tables of the global indexes of t. The argument is nil or another table descriptor.
// Entry tables that this other descriptor also uses are omitted.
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

// EntryTablesInGroups returns the entry tables of the indexes whose entries are stored in the table's placement
// groups.
func (t *Table) EntryTablesInGroups() (list []*Table) {
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.InGroup && x.Entries != 0 {
			list = append(list, t.EntryTable(x))
		}
	}
	return list
}

// IndexNamed returns the named index and its table, or two nils if there is none. For the implicit index of a
// primary key it returns the table and a nil Index.
func (s *Snapshot) IndexNamed(n QualifiedName) (*Table, *Index) {
	tables := s.TablesWithIndex(n)
	if len(tables) == 0 {
		return nil, nil
	}
	t := tables[0]
	for i := range t.Indexes {
		if t.Indexes[i].Name == n.Name {
			return t, &t.Indexes[i]
		}
	}
	return t, nil
}

// HasIndex reports whether the table has an index with the given name, including the implicit index of its primary
// key.
func (t *Table) HasIndex(name string) bool {
	return t.KeyName == name && !t.HiddenKey() || slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Name == name })
}

// ForeignKey is a FOREIGN KEY constraint. Each row whose Columns are not NULL must match a row of the Parent table
// in ParentColumns. The constraint is dropped together with the parent table.
type ForeignKey struct {
	OID           object.OID        `json:"oid"`
	Name          string            `json:"name"`
	Columns       []int             `json:"columns"`
	Parent        object.OID        `json:"parent"` // 0 for a self-reference during CREATE TABLE
	ParentColumns []int             `json:"to"`     // referenced columns of Parent
	OnDelete      ReferentialAction `json:"onDelete,omitempty"`
	OnUpdate      ReferentialAction `json:"onUpdate,omitempty"`
	// SetColumns is the subset of Columns that ON DELETE SET NULL or SET DEFAULT changes. If it is nil, all are
	// changed.
	SetColumns []int `json:"sets,omitempty"`
	// MatchFull requires that either all or none of Columns are NULL.
	MatchFull bool `json:"matchFull,omitempty"`
	// Deferrable means that SET CONSTRAINTS can defer the check until COMMIT. Deferred means INITIALLY DEFERRED.
	Deferrable bool `json:"deferrable,omitempty"`
	Deferred   bool `json:"deferred,omitempty"`
	// Building means that the rows that existed before the constraint are still being validated.
	Building bool `json:"building,omitempty"`
	// NotValid means that existing rows are not checked until VALIDATE CONSTRAINT is run.
	NotValid bool `json:"notValid,omitempty"`
	// Colocated means that every committed row whose key is not NULL has a parent row in its own placement group. Until the
	// key is valid, that applies only to new rows. A transaction that would make the mark false clears it first.
	Colocated bool `json:"colocated,omitempty"`
	// Unverified means that Colocated applies only to the rows that were written after the mark was set, even if the key is valid.
	Unverified bool `json:"unverified,omitempty"`
	// Orphans applies to a followed key. It means that the default placement group may have committed rows whose parents do not
	// exist, because triggers were disabled. A transaction that creates such a parent moves the rows.
	Orphans bool `json:"orphans,omitempty"`
	// DroppedName is the former name of a followed key that a user has dropped. Such a key still places the rows, but is invisible
	// and enforces nothing. It has no Name and no actions, and is NotValid.
	DroppedName string `json:"dropped_name,omitempty"`
}

// Valid reports whether all rows are known to satisfy the constraint.
func (k *ForeignKey) Valid() bool { return !k.Building && !k.NotValid }

// ReferentialAction specifies what happens to referencing rows when the referenced row is deleted or its key is
// updated. The values are stored on disk, so only append new ones.
type ReferentialAction uint8

// The referential actions.
const (
	NoAction ReferentialAction = iota // the statement fails
	Restrict                          // the statement also fails
	Cascade
	SetNull
	SetDefault
)

// String returns the action in SQL syntax.
func (a ReferentialAction) String() string {
	return [...]string{"NO ACTION", "RESTRICT", "CASCADE", "SET NULL", "SET DEFAULT"}[a]
}

// BuildsInProgress returns the OIDs of the table's indexes and foreign keys that are still being built or
// validated.
func (t *Table) BuildsInProgress() (list []object.OID) {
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

// ReferencingKey is a foreign key together with the table that it is defined on, which may be the referenced table
// itself.
type ReferencingKey struct {
	Table *Table
	Key   *ForeignKey
}

// ReferencingKeys returns the foreign keys that reference t.
func (s *Snapshot) ReferencingKeys(t *Table) (list []ReferencingKey) {
	for _, id := range t.Referrers {
		child := s.TableByOID(id)
		if child == nil {
			continue
		}
		for i := range child.ForeignKeys {
			if child.ForeignKeys[i].Parent == t.OID {
				list = append(list, ReferencingKey{child, &child.ForeignKeys[i]})
			}
		}
	}
	return list
}

// KeysFromAndTo returns the foreign keys of t and those that reference it, each once.
func (s *Snapshot) KeysFromAndTo(t *Table) []ReferencingKey {
	list := slices.DeleteFunc(s.ReferencingKeys(t), func(r ReferencingKey) bool { return r.Table.OID == t.OID })
	for i := range t.ForeignKeys {
		list = append(list, ReferencingKey{t, &t.ForeignKeys[i]})
	}
	return list
}

// HiddenKey reports whether the table's storage key differs from its declared primary key, or no primary key is
// declared. This is the case if the table was created without a primary key, or with one that does not start with
// the placement group columns.
func (t *Table) HiddenKey() bool {
	return len(t.PrimaryKey) > 0 && (t.Columns[t.PrimaryKey[len(t.PrimaryKey)-1]].Hidden || t.PrimaryKeyIndex() != nil)
}

// PrimaryKeyIndex returns the index that enforces the declared primary key if rows are stored under a different
// key. Otherwise it returns nil.
func (t *Table) PrimaryKeyIndex() *Index {
	for i := range t.Indexes {
		if t.Indexes[i].Primary {
			return &t.Indexes[i]
		}
	}
	return nil
}

// DeclaredKey returns the columns of the user-visible primary key. It returns nil if there is none or if its index
// is still being built.
func (t *Table) DeclaredKey() []int {
	if !t.HiddenKey() {
		return t.PrimaryKey
	}
	if x := t.PrimaryKeyIndex(); x != nil && !x.Building {
		return x.Columns()
	}
	return nil
}

// OrderColumns returns the columns that define the table order, in which rows are returned if a query requests no other.
// They are those of the declared primary key, or else the hidden key, which increases with each row of a session.
func (t *Table) OrderColumns() []int {
	if key := t.DeclaredKey(); key != nil {
		return key
	}
	if last := len(t.PrimaryKey) - 1; last >= 0 && t.Columns[t.PrimaryKey[last]].Hidden {
		return t.PrimaryKey[last:]
	}
	return t.PrimaryKey
}

// KeyForErrors returns the constraint name and columns that errors show as the table's key. That is the declared
// primary key if there is one, and otherwise the storage key.
func (t *Table) KeyForErrors() (constraint string, columns []int) {
	if x := t.PrimaryKeyIndex(); x != nil {
		return x.Name, x.Columns()
	}
	return t.KeyName, t.PrimaryKey
}

// UniqueKey reports whether the given columns, in any order, are guaranteed to be unique. x is the unique index
// that guarantees it, or nil if the primary key does. Partial and deferrable indexes, and those that are still
// being built, are ignored.
func (t *Table) UniqueKey(columns []int) (x *Index, ok bool) {
	if sameColumns(t.PrimaryKey, columns) {
		return nil, true
	}
	x = t.UniqueIndex(columns)
	return x, x != nil
}

// UniqueIndex is like UniqueKey, but ignores the storage key. It returns nil if no index qualifies. The index of a declared primary key
// wins over a redundant one, because only it finds rows through their placement groups.
func (t *Table) UniqueIndex(columns []int) (found *Index) {
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if x.Unique && !x.Building && !x.Deferrable && x.Where == nil && (found == nil || x.Primary) && sameColumns(x.Columns(), columns) {
			found = x
		}
	}
	return found
}

// RepeatsPrimaryKey reports whether the index of the declared primary key can serve all lookups of x.
func (t *Table) RepeatsPrimaryKey(x *Index) bool {
	preferred := t.UniqueIndex(x.Columns())
	return preferred != nil && preferred.Primary && !x.Primary
}

func sameColumns(key, columns []int) bool {
	return len(key) == len(columns) && !slices.ContainsFunc(key, func(c int) bool { return !slices.Contains(columns, c) })
}

// DeferrableKey returns a deferrable unique constraint on the given columns. It returns nil if there is none, or if
// UniqueKey already finds a key for them.
func (t *Table) DeferrableKey(columns []int) *Index {
	if _, ok := t.UniqueKey(columns); ok {
		return nil
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if x.Unique && x.Deferrable && sameColumns(x.Columns(), columns) {
			return x
		}
	}
	return nil
}
