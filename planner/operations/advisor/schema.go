package advisor

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/inflect"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// schema holds the tables of the database that the actor may read.
type schema struct {
	catalog *catalog.Snapshot
	actor   *catalog.Actor
	tables  []*table // in order of creation
	byOID   map[object.OID]*table
	// smallestFirst holds the tables in order of their numbers of rows.
	smallestFirst []*table
	// unreadable holds the database's other tables.
	unreadable map[object.OID]bool
	// referenceRows is the number of rows that a reference table may have.
	referenceRows int
	transparent   bool    // see Input.Transparent
	rowsRead      float64 // see Input.RowsRead
}

// table adds to a descriptor the facts that the search needs.
type table struct {
	*catalog.Table
	position   int // index into schema.tables and into a layout
	schemaName string
	size       status.Size
	current    choice
	key        []int // the declared primary key; nil if there is none
	growing    bool  // recent transactions have inserted rows
	fixed      bool  // see Input.Fixed
	auto       bool  // the table has the policy auto, and is changeable
	// uniqueKeys lists the columns of each unique key, starting with the storage key.
	uniqueKeys [][]int
	// references lists the valid foreign keys to other tables.
	references []*reference
	implied    []impliedKey
	// growsWithUsers means that the schema or the size of the table suggests that it is no lookup table.
	growsWithUsers bool
	// sampledValues holds, by column, the value of each sampled access to a row.
	sampledValues map[int][]string
	// searchedBy holds the columns whose values sampled searches have withheld.
	searchedBy map[int]bool
	// groupColumns lists the columns that could determine a row's placement group.
	groupColumns []int
	// sequence generates the single column of the primary key. It is nil if local_to_group cannot be used.
	sequence *catalog.Definition
}

// reference is a valid foreign key to another table.
type reference struct {
	*catalog.ForeignKey
	position int // index into table.references and row.parents
	parent   *table
	// conventional means that the key has one column, which is named after the parent.
	conventional bool
	nullable     bool
	// oneToOne means that each row has a parent of its own.
	oneToOne bool
	// placesEntries means that unique indexes which include the key are local if the table follows it. inPrimaryKey means
	// that this applies to the primary key.
	placesEntries, inPrimaryKey bool
	// alwaysNull means that the table has rows and its parent has none. That is certain, however few rows the samples show.
	alwaysNull bool
	// rowsKnown counts the sampled rows whose key is known, and nulls those that have no parent.
	rowsKnown, nulls int
	// children lists sampled rows with a known parent. Its length is at most maxSampledChildren.
	children []*row
}

// maxSampledChildren limits the rows from which the model judges whether a foreign key would be colocated.
const maxSampledChildren = 2000

// maxNullShare is the share of rows without a parent up to which a key is followed. These rows are all in one partition.
const maxNullShare = 0.25

// minNullSamples keeps a few rows from deciding that a key is often NULL.
const minNullSamples = 20

func (r *reference) oftenNull() bool {
	return r.alwaysNull || float64(r.nulls) > maxNullShare*float64(max(r.rowsKnown, minNullSamples))
}

// leadsInto reports whether a table can join a tree by following r. A row without a parent would have no region.
func (r *reference) leadsInto(tr *tree) bool {
	return !r.nullable || !r.oftenNull() && tr.root.Rules.RegionKey == 0
}

func newSchema(in *Input) *schema {
	snap := in.Catalog
	s := &schema{
		catalog: snap, actor: in.Actor, byOID: make(map[object.OID]*table), unreadable: make(map[object.OID]bool),
		referenceRows: in.ReferenceRows, transparent: in.Transparent, rowsRead: in.RowsRead,
	}
	names := make(map[object.OID]string)
	for schema := range snap.Schemas.All() {
		if !catalog.IsOtherTempSchema(schema.Name, "") {
			names[schema.ID] = schema.Name
		}
	}
	trees := make(map[object.TableID]*tree)
	for _, t := range slices.SortedFunc(snap.Tables.Values(), func(a, b *catalog.Table) int { return cmp.Compare(a.OID, b.OID) }) {
		switch {
		case names[t.Schema] == "" || t.IsView() || t.IndexEntries || t.Division != nil:
		case !s.actor.MayReadPlacement(t):
			s.unreadable[t.OID] = true
		default:
			if in.unplaced[t.OID] {
				t = withoutGroups(t)
			}
			added := &table{Table: t, position: len(s.tables), schemaName: names[t.Schema], size: in.Sizes[t.ID], key: t.DeclaredKey()}
			added.fixed = in.Fixed != nil && in.Fixed(t)
			added.auto = t.Placement.IsAuto() && added.changeable()
			added.findKeys(snap)
			if in.Transparent && added.sequence != nil && !added.sequence.Sequence.LocalToGroup {
				added.sequence = nil
			}
			added.findCurrentChoice(trees)
			s.tables, s.byOID[t.OID] = append(s.tables, added), added
		}
	}
	for _, t := range s.tables {
		s.findReferences(t)
	}
	s.findImpliedKeys()
	for _, t := range s.tables {
		t.findGroupColumns()
	}
	s.smallestFirst = slices.SortedStableFunc(slices.Values(s.tables), func(a, b *table) int { return cmp.Compare(a.size.Objects, b.size.Objects) })
	return s
}

// tablesWhere returns the tables that satisfy a condition, in order of creation.
func (s *schema) tablesWhere(condition func(*table) bool) []*table {
	return slices.DeleteFunc(slices.Clone(s.tables), func(t *table) bool { return !condition(t) })
}

func (t *table) findKeys(snap *catalog.Snapshot) {
	t.uniqueKeys = [][]int{t.PrimaryKey}
	for i := range t.Indexes {
		if columns := t.Indexes[i].Columns(); columns != nil && t.UniqueIndex(columns) == &t.Indexes[i] {
			t.uniqueKeys = append(t.uniqueKeys, columns)
		}
	}
	if key := t.key; len(key) == 1 && t.Columns[key[0]].Serial {
		d := snap.Definitions.Get(t.Columns[key[0]].Sequence)
		if d != nil && d.Sequence != nil && d.Schema == t.Schema && !d.Sequence.Ordered && d.Sequence.MaySkip(d.Sequence.Start, &t.Columns[key[0]]) {
			t.sequence = d
		}
	}
}

// hasUUIDKey reports whether the server can generate the primary key as a UUID. Such a key is local without an option.
func (t *table) hasUUIDKey() bool {
	return len(t.key) == 1 && t.Columns[t.key[0]].HasUUIDDefault() && !t.HasRowTriggers(catalog.BeforeTrigger, catalog.InsertEvent)
}

// findCurrentChoice sets t.current. The argument holds the trees of the tables so far, by the ID of their placement
// groups.
func (t *table) findCurrentChoice(trees map[object.TableID]*tree) {
	t.current.localIDs = t.sequence != nil && t.sequence.Sequence.LocalToGroup
	switch g := t.Placement.Group; {
	case t.Placement.Replicated:
		t.current.method = replicate
	case t.InSchemaGroup():
		t.current.method = withSchema
	case t.Grouped():
		if trees[g.ID] == nil {
			trees[g.ID] = &tree{name: g.Name, locations: make(map[string]object.PartitionID)}
		}
		t.current.method, t.current.tree, t.current.columns = group, trees[g.ID], t.PrimaryKey[:g.Columns]
		if tree := trees[g.ID]; tree.root == nil || tree.root.Follows() { // a following table can be older than its parent
			tree.root, tree.columns = t, t.current.columns
		}
	}
}

func (s *schema) findReferences(t *table) {
	for i := range t.ForeignKeys {
		k := &t.ForeignKeys[i]
		parent := s.byOID[k.Parent]
		usable := parent != nil && parent != t && k.Valid()
		for n, c := range k.Columns {
			usable = usable && t.Columns[c].Type.Kind() == parent.Columns[k.ParentColumns[n]].Type.Kind()
		}
		if usable {
			placesEntries := plan.ReferencesSameTypes(t.Table, k, parent.Table) &&
				slices.Equal(k.ParentColumns, parent.key)
			t.references = append(t.references, &reference{
				ForeignKey: k, position: len(t.references), parent: parent, placesEntries: placesEntries,
				inPrimaryKey: placesEntries && !slices.ContainsFunc(k.Columns, func(c int) bool { return !slices.Contains(t.key, c) }),
				conventional: len(k.Columns) == 1 && inflect.NamesKeyOf(t.Columns[k.Columns[0]].Name, parent.Name),
				nullable:     t.IsOptional(k),
				alwaysNull:   t.IsOptional(k) && t.size.Objects > 0 && parent.size.Objects == 0,
				oneToOne:     !t.IsOptional(k) && slices.ContainsFunc(t.uniqueKeys, func(key []int) bool { return slices.Equal(key, k.Columns) }),
			})
		}
	}
}

func (t *table) findGroupColumns() {
	t.groupColumns = slices.Concat(t.current.columns, t.key)
	if t.changeable() {
		for _, r := range t.references {
			t.groupColumns = append(t.groupColumns, r.Columns...)
		}
		for _, k := range t.implied {
			if t.Columns[k.column].NotNull {
				t.groupColumns = append(t.groupColumns, k.column)
			}
		}
		for i := range t.Columns {
			if t.mayHoldForeignID(i) {
				t.groupColumns = append(t.groupColumns, i)
			}
		}
	}
	slices.Sort(t.groupColumns)
	t.groupColumns = slices.Compact(t.groupColumns)
}

// mayHoldForeignID reports whether a column could identify a row of another table although it has no foreign key.
// Other text columns are excluded, because their values can be too large to read for every sampled row.
func (t *table) mayHoldForeignID(column int) bool {
	c := &t.Columns[column]
	if !c.NotNull || c.Hidden || c.Dropped || c.Serial || c.Generated != nil {
		return false
	}
	return c.Type.IsInteger() || c.Type.Kind() == datum.KindUUID || c.Type.IsString() && strings.HasSuffix(c.Name, "_id") ||
		slices.Contains(t.key, column)
}

// changeable reports whether the table still has the default placement. The advice leaves all other tables alone. That
// includes a table whose primary key needs an index anyway, such as a deferrable one, because nodes have no hints for it.
func (t *table) changeable() bool {
	return t.hasDefaultPlacement() && t.View == nil && t.PrimaryKeyIndex() == nil
}

func (t *table) hasDefaultPlacement() bool {
	p := &t.Placement
	return !t.fixed && t.hasDefaultPolicy() && !t.Grouped() && !p.Replicated && p.AwaitedKey == "" && !t.Rules.Restricts()
}

// hasDefaultPolicy reports whether the policy is hash or auto. With either, new placement groups are placed by hash.
func (t *table) hasDefaultPolicy() bool {
	return t.Placement.IsAuto() || t.Placement.Policy == catalog.HashPolicy && t.Placement.Static
}

// keyStartsWith reports whether the primary key starts with the given columns, in any order.
func (t *table) keyStartsWith(columns []int) bool {
	return len(columns) <= len(t.key) && !slices.ContainsFunc(t.key[:len(columns)], func(c int) bool { return !slices.Contains(columns, c) })
}

// index returns the index with the given OID, or nil if it was dropped.
func (t *table) index(oid object.OID) *catalog.Index {
	for i := range t.Indexes {
		if t.Indexes[i].OID == oid {
			return &t.Indexes[i]
		}
	}
	return nil
}

// qualify returns the name of an object in the table's schema as SQL text. It does not depend on the search path.
func (t *table) qualify(name string) string {
	return expr.QuoteIdent(t.schemaName) + "." + expr.QuoteIdent(name)
}

// columnNames returns a value for the option placement.group.
func (t *table) columnNames(columns []int) string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = t.Columns[c].Name
	}
	return strings.Join(names, ", ")
}

// canGroupBy reports whether the option placement.group can name the columns.
func (t *table) canGroupBy(columns []int) bool {
	return !slices.ContainsFunc(columns, func(i int) bool {
		c := &t.Columns[i]
		return c.Hidden || !c.NotNull || strings.Contains(c.Name, ",") || strings.TrimSpace(c.Name) != c.Name
	})
}
