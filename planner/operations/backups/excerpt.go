package backups

import (
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/queue"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// excerptIDBytes is the approximate memory of an ID in a set, excluding its bytes.
const excerptIDBytes = 64

// excerpt holds the rows of one placement group in memory and in a temporary file. It can also hold the rows that they reference,
// directly or not. Call includeReferences if those are needed, then add for all rows of the parts, then
// checkParentless, and then resolveReferences.
type excerpt struct {
	group    *group
	settings *stmt.Settings
	store    *queue.Store
	held     memory.Reservation
	env      expr.Env

	parts map[object.OID]*excerptPart // by the OID of the table or the index
	// groupRows counts the rows of the group.
	groupRows int64
	// keys has a result of scans.ParentKeyResolver.ID for each reference that may leave the group. referenced has the IDs of the
	// rows outside the group that have these keys.
	keys, referenced map[object.ID]bool
}

// excerptPart is a table of an excerpt, or one of its dml.CopiedIndexes.
type excerptPart struct {
	stored  *catalog.Table     // the table, or the entry table
	index   *globalindex.Index // nil for a table
	adapter *rowAdapter
	records *queue.Queue[excerptRecord]

	inGroup command.Span // the group's rows in the table; empty if the table is outside the group
	// whole means that any row of the table may be referenced, so that all are kept.
	whole bool

	otherParents       []otherParent
	tenantColumns      []int
	outgoing, incoming []*excerptLink
	hasNewKeys         bool // excerpt.keys has grown for this table since its rows were last searched
}

// excerptLink is a foreign key that may reference rows outside the group.
type excerptLink struct {
	*scans.ParentKeyResolver
	parent *excerptPart
	local  bool // a row in the group has its parent in the group
}

// excerptRecord is a row or an index entry.
type excerptRecord struct {
	partition object.PartitionID
	outside   object.ID // the ID of the row, unless that is in the group
	tuple     string
}

type excerptCodec struct{}

func (excerptCodec) Bytes(r excerptRecord) int64 {
	return excerptIDBytes + int64(len(r.outside)+len(r.tuple))
}

func (excerptCodec) Encode(e *queue.Encoder, r excerptRecord) {
	e.Int(int(r.partition))
	e.Text(string(r.outside))
	e.Text(r.tuple)
}

func (excerptCodec) Decode(d *queue.Decoder) excerptRecord {
	return excerptRecord{object.PartitionID(d.Int()), object.ID(d.Text()), d.Text()}
}

// newExcerpt returns an empty excerpt that has a part for each table of g. The caller must close it, even after an error.
func (e *Engine) newExcerpt(ctx context.Context, g *group, settings *stmt.Settings) (*excerpt, error) {
	x := &excerpt{
		group: g, settings: settings, store: queue.NewStore(settings.Memory, settings.Disk, settings.WorkMemBytes()), held: memory.Reservation{Account: settings.Memory},
		parts: make(map[object.OID]*excerptPart), keys: make(map[object.ID]bool), referenced: make(map[object.ID]bool),
	}
	e.deps.Executor.InitEnv(&x.env, settings)
	x.env.Interrupt = ctx
	for _, t := range g.tables {
		x.addPart(t.OID, t).inGroup = g.span(t)
	}
	return x, x.findOtherParents()
}

func (x *excerpt) close() {
	x.store.Close()
	x.held.Release()
}

func (x *excerpt) addPart(of object.OID, stored *catalog.Table) *excerptPart {
	x.parts[of] = &excerptPart{stored: stored, adapter: newRowAdapter(stored, nil), records: queue.New(x.store, excerptCodec{})}
	return x.parts[of]
}

// includeReferences adds the parts that a database of its own needs: the referenced tables, and the copied indexes. It fails
// if that database could lack rows of the tenant.
func (x *excerpt) includeReferences() error {
	if err := x.group.checkUnplacedTables(); err != nil {
		return err
	}
	img := x.group.img
	for todo := slices.Clone(x.group.tables); len(todo) > 0; todo = todo[1:] {
		t := todo[0]
		for i := range t.ForeignKeys {
			parent := img.table(t.ForeignKeys[i].Parent)
			if !x.parts[t.OID].whole && x.isLocal(t, &t.ForeignKeys[i], parent) {
				continue
			}
			if x.parts[parent.OID] == nil {
				x.addPart(parent.OID, parent)
			}
			if part := x.parts[parent.OID]; !part.whole {
				part.whole = true
				todo = append(todo, parent)
			}
		}
	}
	for _, t := range img.Tables {
		if x.parts[t.OID] == nil {
			continue
		}
		if err := x.addLinks(t); err != nil {
			return err
		}
		for _, index := range dml.CopiedIndexes(t) {
			n, err := globalindex.New(t, index)
			if err != nil {
				return err
			}
			part := x.addPart(index.OID, n.EntryTable)
			part.index, part.inGroup, part.whole = n, x.parts[t.OID].inGroup, x.parts[t.OID].whole
		}
	}
	return nil
}

// isLocal reports whether the group's rows in t have their parents in the group.
func (x *excerpt) isLocal(t *catalog.Table, k *catalog.ForeignKey, parent *catalog.Table) bool {
	return x.group.has(t) && x.group.has(parent) && (k.OID == t.Placement.Follow || k.RoutesSearches() || t.EquatesGroups(k, parent))
}

func (x *excerpt) addLinks(t *catalog.Table) error {
	child := x.parts[t.OID]
	for i := range t.ForeignKeys {
		k := &t.ForeignKeys[i]
		parent := x.parts[k.Parent]
		if parent != nil && parent.stored.Division != nil {
			return pgerror.NotSupported("extracting a placement group that needs table %q, whose foreign key references a partitioned table", t.Name).
				WithHint("Back up and restore the whole database.")
		}
		if !parent.whole {
			continue
		}
		resolver, err := scans.ResolverOfKey(t, k, parent.stored, &x.env)
		if err != nil {
			return err
		}
		link := &excerptLink{resolver, parent, x.isLocal(t, k, parent.stored)}
		child.outgoing = append(child.outgoing, link)
		parent.incoming = append(parent.incoming, link)
	}
	return nil
}

// span returns a key range of the part's stored table that has all of its records.
func (p *excerptPart) span() command.Span {
	if p.whole || p.index != nil || p.mayHaveParentless() {
		return command.TableSpan(p.stored.ID)
	}
	return p.inGroup
}

// mayNeed reports whether add may keep the object with the given ID, which belongs to a table or an index.
func (x *excerpt) mayNeed(of object.OID, id object.ID) bool {
	return x.parts[of] != nil && x.parts[of].span().Has(id)
}

// add keeps a row of a part if the excerpt may need it. Its errors are those of addRow.
func (x *excerpt) add(ctx context.Context, part *excerptPart, row []datum.Datum, p object.PartitionID) error {
	if !part.adapter.adapt(row) {
		return errInvalidRow
	}
	id, err := part.rowID(row)
	if err != nil {
		return err
	}
	record := excerptRecord{partition: p}
	switch {
	case !part.inGroup.Has(id):
		if err := x.noteIfParentless(ctx, part, row); err != nil || !part.whole {
			return err
		}
		record.outside = id
	case part.index == nil:
		x.groupRows++
		if err := x.noteReferences(ctx, part, row, true); err != nil {
			return err
		}
	}
	record.tuple = string(datum.AppendTuple(nil, row))
	return part.records.Add(ctx, record)
}

// rowID returns the ID of a row, or of the row that an index entry belongs to.
func (p *excerptPart) rowID(values []datum.Datum) (object.ID, error) {
	if p.index != nil {
		return p.index.RowOf(values)
	}
	return plan.IDOf(p.stored, values)
}

// noteReferences adds the foreign key values of an included row to x.keys.
func (x *excerpt) noteReferences(ctx context.Context, part *excerptPart, row []datum.Datum, inGroup bool) error {
	for _, link := range part.outgoing {
		value := constraint.ReferenceOf(constraint.RowChange{New: row}, link.Key)
		if value.Values == nil || inGroup && link.local {
			continue
		}
		x.settings.Values.Release()
		key, err := link.ID(value)
		if err != nil {
			return err
		}
		if key == "" || x.keys[key] {
			continue
		}
		x.keys[key] = true
		link.parent.hasNewKeys = true
		if err := x.held.Add(ctx, excerptIDBytes+int64(len(key))); err != nil {
			return err
		}
	}
	return nil
}

// resolveReferences fills x.referenced, and reduces the group's image to the excerpt.
func (x *excerpt) resolveReferences(ctx context.Context) error {
	img := x.group.img
	for searched := true; searched; {
		searched = false
		for _, t := range img.Tables {
			part := x.parts[t.OID]
			if part == nil || !part.hasNewKeys {
				continue
			}
			part.hasNewKeys = false
			searched = true
			if err := part.records.Each(ctx, func(r excerptRecord) error { return x.includeIfReferenced(ctx, part, r) }); err != nil {
				return err
			}
		}
	}
	return x.reduceImage(ctx)
}

func (x *excerpt) includeIfReferenced(ctx context.Context, part *excerptPart, r excerptRecord) error {
	if x.includes(r) {
		return nil
	}
	row, err := datum.DecodeTuple([]byte(r.tuple), nil)
	if err != nil {
		return err
	}
	for _, link := range part.incoming {
		key, err := referencedKey(link.ParentKeyResolver, row)
		if err != nil {
			return err
		}
		if !x.keys[key] {
			continue
		}
		x.referenced[r.outside] = true
		if err := x.held.Add(ctx, excerptIDBytes+int64(len(r.outside))); err != nil {
			return err
		}
		return x.noteReferences(ctx, part, row, false)
	}
	return nil
}

// referencedKey returns the result of resolver.ID for the references to a parent's row.
func referencedKey(resolver *scans.ParentKeyResolver, parent []datum.Datum) (object.ID, error) {
	value := scans.ForeignKeyValue{FromParent: true}
	for _, c := range resolver.Key.ParentColumns {
		value.Values = append(value.Values, parent[c])
	}
	return resolver.ID(value)
}

func (x *excerpt) includes(r excerptRecord) bool { return r.outside == "" || x.referenced[r.outside] }

// reduceImage sets the image's counts, and marks its materialized views as unpopulated. It warns if the excerpt includes rows of
// other placement groups, because the user may want to hand it to a customer.
func (x *excerpt) reduceImage(ctx context.Context) error {
	img := x.group.img
	img.Rows, img.Placements = make(map[object.OID]int64), 0
	for of := range x.parts {
		if err := x.rows(ctx, of, func(object.PartitionID, []byte) error { img.Rows[of]++; return nil }); err != nil {
			return err
		}
	}
	foreign := make(map[object.TableID]bool)
	for id := range x.referenced {
		foreign[id.Table()] = true
	}
	var names []string
	for _, t := range img.Tables {
		if t.View != nil && t.View.Populated {
			t.View = new(*t.View) // the catalog may share it
			t.View.Populated = false
		}
		if foreign[t.ID] && (x.group.has(t) || t.InSchemaGroup()) {
			names = append(names, img.tableName(t))
		}
	}
	if names != nil {
		x.settings.Notify(plan.Notice{
			Code: pgerror.Warning, Message: fmt.Sprintf("%s references rows of other placement groups, which are included", x.group.label),
			Detail: "They are in these tables: " + listNames(names) + ".",
		})
	}
	return nil
}

// rows implements recordSource.rows. It uses no descriptor, so the image may have been renumbered.
func (x *excerpt) rows(ctx context.Context, of object.OID, use useRecord) error {
	if x.parts[of] == nil {
		return nil
	}
	return x.parts[of].records.Each(ctx, func(r excerptRecord) error {
		if !x.includes(r) {
			return nil
		}
		return use(r.partition, []byte(r.tuple))
	})
}
