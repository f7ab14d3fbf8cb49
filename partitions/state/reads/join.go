package reads

import (
	"bytes"
	"context"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// colocatedJoin joins the objects of a read with objects of other tables in the same placement group (see
// command.Join). In each placement group it starts with key lookups, and loads the other table's rows into a hash table
// in proportion to their number. The lookups end when the hash table is complete, so a join of a few rows never reads a
// large placement group. If the hash table does not fit in memory, the lookups continue. The partition's copy of a
// reference table counts as part of every placement group, and has one hash table for the whole read.
type colocatedJoin struct {
	q           *Query
	state       stored.VisibleState
	tables      []joinedTable
	grouped     bool               // one of the tables is not a reference table
	groupPrefix []byte             // key prefix of the current placement group
	held        memory.Reservation // memory of the hash tables
	rows        memory.Reservation // memory of one object's joined rows that overflow the result chunk
	full        bool               // the result chunk is full
}

// firstJoinLookUps is the number of key lookups in one placement group after which the join starts a hash table. It extends
// the hash table whenever that number has doubled.
const firstJoinLookUps = 2

// rowsPerLookUp is the number of rows that each key lookup allows the join to read for its hash table.
const rowsPerLookUp = 4

// joinedTable holds the join state for one inner table.
type joinedTable struct {
	*command.Join
	t       *schema.Table
	needed  datum.ColumnSet // needed columns, numbered within this table
	columns []int           // needed columns, as positions in the joined row

	key          []byte    // encoded values of Left for the current row
	lookupKeyLen int       // length of the prefix of key that a lookup uses
	matched      bool      // the current row has found a match
	hashed       bool      // all of the table's rows in this placement group are in the hash table
	tooLarge     bool      // the hash table did not fit in memory
	lookUps      int       // lookups done in the current placement group
	loaded       int       // rows read for the hash table
	resume       object.ID // the first ID that the hash table does not cover; empty if it has not been started
	first        map[string]int32
	next         []int32 // next row with the same key, or -1
	values       []datum.Datum
	bytes        int64
}

// startJoins sets up the read's joins. It rejects the read if a placement group is not entirely in this partition.
func (q *Query) startJoins() error {
	if len(q.read.Targets) > 0 || len(q.overlay) > 0 || q.read.View.MaxMatches > 0 || q.read.View.Track {
		return pgerror.New(pgerror.InternalError, "malformed read: these objects cannot be joined")
	}
	j := &colocatedJoin{q: q, state: q.visibleState}
	width := q.t.Width
	for i := range q.prog.Joins {
		join := &q.prog.Joins[i]
		t, rejection := q.schema.TableAtVersion(join.Table, join.Schema, catalog.ReadAccess)
		if rejection != nil {
			q.rejection = &command.Rejection{Reason: command.GroupsMoving} // a separate read of that table will handle the mismatch
			return nil
		}
		sameGroups := t.Desc.Grouped() && t.Desc.Placement.Group.ID == q.t.Desc.Placement.Group.ID
		if join.Base != width || !sameGroups && !join.Table.HoldsCopies() {
			return pgerror.New(pgerror.InternalError, "malformed read: table %q cannot be joined", t.Desc.Name)
		}
		j.tables, j.grouped = append(j.tables, newJoinedTable(join, t, q.prog.Needed)), j.grouped || sameGroups
		width += t.Width
	}
	if j.grouped {
		if whole, err := q.placementGroupsComplete(); err != nil || !whole {
			q.rejection = &command.Rejection{Reason: command.GroupsMoving}
			return err
		}
	}
	j.held.Account, j.rows.Account = q.m.Config.Memory.Open(), q.m.Config.Memory.Open()
	q.evaluator.ResetRow(width)
	q.joins = j
	return nil
}

func newJoinedTable(join *command.Join, t *schema.Table, needed datum.ColumnSet) joinedTable {
	out := joinedTable{Join: join, t: t, needed: datum.ColumnSet{}}
	for c := range t.Width {
		if needed.Has(join.Base + c) {
			out.needed = out.needed.With(c)
			out.columns = append(out.columns, join.Base+c)
		}
	}
	return out
}

// placementGroupsComplete reports whether every placement group that the read may see is in this partition. A
// placement group that has left but not yet arrived counts as absent.
func (q *Query) placementGroupsComplete() (bool, error) {
	group := q.t.Desc.Placement.Group.ID
	return command.AllSpans(&q.evaluator.Env, q.read.Spans, q.read.Table, func(s command.Span) (bool, error) {
		whole := true
		s = schema.PlacementGroupRange(q.t.Desc, s, group)
		for _, move := range q.visibleState.Outgoing {
			lower, upper := stored.AppendVersionKey(nil, stored.PrefixOutgoing, move, s.Start), stored.AppendVersionKey(nil, stored.PrefixOutgoing, move, s.End)
			if err := stored.ScanRange(q.visibleState.Reader, lower, upper, func(_, value []byte) error {
				d, err := stored.DecodeDeparture(value)
				whole = whole && !d.Gone
				if err == nil {
					err = q.evaluator.Env.Spend(compute.RowWork)
				}
				return err
			}); err != nil || !whole {
				return false, err
			}
		}
		return true, nil
	})
}

// joinHasIntents reports whether the joined tables have write intents in the placement groups that the read covers, or
// in the partition's copies.
func (q *Query) joinHasIntents() bool {
	if len(q.read.Spans) == 0 || q.m.intents.Count() == 0 || !q.t.Desc.Grouped() && q.schema.Copied == 0 {
		return false
	}
	tables, copies := q.joinedTables()
	if len(copies) > 0 && q.latest.hasIntents(nil, copies) {
		return true
	}
	if len(tables) == 0 {
		return false
	}
	var spans []command.Span
	for _, s := range command.SpanSet(command.NormalizeSpans(q.read.Spans, q.read.Table)).Cover(maxJoinedSpans/len(tables) + 1) {
		for _, t := range tables {
			spans = append(spans, schema.PlacementGroupRange(q.t.Desc, s, t))
		}
	}
	return q.latest.hasIntents(nil, spans)
}

// maxJoinedSpans is roughly the maximum number of spans that joinHasIntents checks. If there would be more,
// neighbouring spans are merged, so the check also covers the placement groups between them.
const maxJoinedSpans = 1 << 12

// joinedTables returns the grouped tables and the spans of the copies that the read may join. If the pushed-down
// expression is large, it returns all tables that share the placement groups, and all copies, instead of decoding the
// expression. Decoding here could be neither cancelled nor charged to a budget.
func (q *Query) joinedTables() (tables []object.TableID, copies []command.Span) {
	if len(q.read.PushdownExpr) > compute.MaxBoundedBytes {
		all := command.Span{Start: object.NewID(object.TableID(0).Copies(), nil), End: stored.LastID}
		return q.schema.Members.Get(q.t.Desc.Placement.Group.ID), []command.Span{all}
	}
	if prog, failure := q.m.ExprCache.Get(q.read.PushdownExpr); failure == nil {
		for i := range prog.Joins {
			if t := prog.Joins[i].Table; t.HoldsCopies() {
				copies = append(copies, command.TableSpan(t))
			} else if q.t.Desc.Grouped() {
				tables = append(tables, t)
			}
		}
	}
	return tables, copies
}

// joinRow adds all joined rows for the object in Env.Row to the result.
func (j *colocatedJoin) joinRow(id []byte) error {
	if key := id[len(id)-len(object.ID(id).Key()):]; j.grouped && (j.groupPrefix == nil || !bytes.HasPrefix(key, j.groupPrefix)) {
		j.enterPlacementGroup(object.ID(id))
	}
	j.full = false
	err := j.match(0)
	j.rows.Release()
	if err == nil && j.full {
		err = compute.ErrStopScan
	}
	return err
}

// enterPlacementGroup resets the join state for the placement group of id.
func (j *colocatedJoin) enterPlacementGroup(id object.ID) {
	j.groupPrefix = []byte(j.q.t.Desc.DirectoryID(id).Key())
	for i := range j.tables {
		if t := &j.tables[i]; !t.Table.HoldsCopies() {
			t.dropHashTable(&j.held)
			t.tooLarge, t.lookUps = false, 0
		}
	}
}

// match joins the current row with the tables from index i onwards.
func (j *colocatedJoin) match(i int) error {
	if i > 0 && j.tables[i-1].Where != nil {
		if ok, err := j.q.evaluator.Holds(j.tables[i-1].Where); err != nil || !ok {
			return err
		}
	}
	if i == len(j.tables) {
		return j.add()
	}
	t := &j.tables[i]
	t.matched = false
	whole, err := t.keyOf(j.q.evaluator, t.Left)
	if err == nil && whole {
		err = j.find(i)
	}
	if err != nil {
		return err
	}
	switch t.Kind {
	case command.InnerJoin:
		return nil
	case command.SemiJoin:
		if !t.matched {
			return nil
		}
	default:
		if t.matched {
			return nil
		}
		for _, c := range t.columns {
			j.q.evaluator.Row[c] = datum.Null
		}
	}
	return j.match(i + 1)
}

// add adds the joined row to the result. Rows that do not fit into the current chunk go into the next one.
func (j *colocatedJoin) add() error {
	g := &j.q.results
	err := g.Add()
	if err != compute.ErrStopScan || g.Finished {
		return err
	}
	j.full = true
	if over := int64(g.Bytes); over > 2*j.rows.Bytes()+maxChunkBytes {
		return j.rows.Set(j.q.evaluator.Context(), over)
	}
	return nil
}

// find joins the current row with the objects of table i that have the same join key.
func (j *colocatedJoin) find(i int) error {
	t := &j.tables[i]
	if !t.hashed && !t.tooLarge {
		if err := j.extendHashTable(t); err != nil {
			return err
		}
	}
	if !t.hashed {
		t.lookUps++
		return j.lookUp(i)
	}
	at, found := t.first[string(t.key)]
	for found && at >= 0 {
		for n, c := range t.columns {
			j.q.evaluator.Row[c] = t.values[int(at)*len(t.columns)+n]
		}
		at = t.next[at]
		if more, err := j.tryMatch(i); err != nil || !more {
			return err
		}
	}
	return nil
}

// tryMatch continues the join with the current object of table i if it satisfies the join condition. more is false
// if further matches are irrelevant.
func (j *colocatedJoin) tryMatch(i int) (more bool, err error) {
	w, t := j.q.evaluator, &j.tables[i]
	if err := w.Env.Spend(compute.RowWork); err != nil {
		return false, err
	}
	if ok, err := w.Holds(t.Cond); err != nil || !ok {
		return true, err
	}
	t.matched = true
	if t.Kind.LeftOnly() {
		return false, nil
	}
	return true, j.match(i + 1)
}

// lookUp is like find, but reads from the store instead of the hash table.
func (j *colocatedJoin) lookUp(i int) error {
	t := &j.tables[i]
	wanted := slices.Clone(t.key) // t.key is overwritten for each object found
	return j.walk(t, j.spanOf(t, wanted[:t.lookupKeyLen]), nil, func(int) (bool, error) {
		whole, err := t.keyOf(j.q.evaluator, t.Right)
		if err != nil || !whole || !bytes.Equal(t.key, wanted) {
			return true, err
		}
		return j.tryMatch(i)
	})
}

// extendHashTable loads as many of t's objects in the current placement group as the lookups so far allow. If t cannot be
// looked up by key, it loads all that fit in memory.
func (j *colocatedJoin) extendHashTable(t *joinedTable) error {
	allowed := rowsPerLookUp * t.lookUps
	if t.Keys == 0 {
		allowed = math.MaxInt
	} else if t.lookUps < firstJoinLookUps || allowed < 2*t.loaded {
		return nil
	}
	span := j.spanOf(t, nil)
	if t.resume == "" {
		t.first = make(map[string]int32)
	} else {
		span.Start = t.resume
	}
	t.hashed = true
	admit := func(id []byte) bool {
		if t.loaded == allowed {
			t.resume, t.hashed = object.ID(id), false
			return false
		}
		t.loaded++
		return true
	}
	wanted := slices.Clone(t.key) // keyOf overwrites the current row's key
	wantedLen := t.lookupKeyLen
	limit := int64(4 * j.q.m.Config.WorkMemBytes)
	err := j.walk(t, span, admit, func(size int) (bool, error) {
		whole, err := t.keyOf(j.q.evaluator, t.Right)
		if err != nil || !whole {
			return true, err
		}
		kept := t.insert(j.q.evaluator.Row) + int64(size)
		if t.bytes+kept > limit || !j.held.Try(kept) {
			t.tooLarge = true
			return false, nil
		}
		t.bytes += kept
		return true, nil
	})
	t.key = append(t.key[:0], wanted...)
	t.lookupKeyLen = wantedLen
	if t.tooLarge {
		t.dropHashTable(&j.held)
	}
	return err
}

// insert adds the object in row to the hash table. It returns the approximate memory used, excluding the data of
// strings.
func (t *joinedTable) insert(row []datum.Datum) int64 {
	at := int32(len(t.next))
	size := int64(16 + 48*len(t.columns))
	for _, c := range t.columns {
		t.values, size = append(t.values, row[c]), size+int64(datum.Elements(row[c:c+1]))*datum.SlotBytes
	}
	before, found := t.first[string(t.key)]
	if !found {
		before = -1
		size += int64(len(t.key)) + 64
	}
	t.next = append(t.next, before)
	t.first[string(t.key)] = at
	return size
}

// dropHashTable frees the hash table.
func (t *joinedTable) dropHashTable(held *memory.Reservation) {
	_ = held.Add(context.Background(), -t.bytes) // releasing memory cannot fail
	t.first, t.next, t.values, t.hashed, t.bytes = nil, nil, nil, false, 0
	t.loaded, t.resume = 0, ""
}

// spanOf returns the span of t's objects whose keys consist of the current placement group's prefix, then key, and then
// any remaining bytes.
func (j *colocatedJoin) spanOf(t *joinedTable, key []byte) command.Span {
	if !t.Table.HoldsCopies() {
		key = slices.Concat(j.groupPrefix, key)
	}
	start := t.t.ObjectID(key)
	return command.Span{Start: start, End: object.ID(datum.PrefixEnd([]byte(start)))}
}

// walk scans t's objects in a span. It stops before an object that admit rejects, unless admit is nil. For each object
// that passes the filter, it decodes the object into the joined row and calls visit with the object's size.
func (j *colocatedJoin) walk(t *joinedTable, span command.Span, admit func(id []byte) bool, visit func(size int) (more bool, err error)) (err error) {
	if err := j.q.evaluator.Env.Spend(command.SeekWork); err != nil {
		return err
	}
	it, err := j.state.Walk(span, false)
	if err != nil {
		return err
	}
	defer func() {
		if closeErr := it.Close(); err == nil {
			err = closeErr
		}
	}()
	w := j.q.evaluator
	for {
		ok, err := it.Next()
		if err != nil || !ok || admit != nil && !admit(it.ID) {
			return err
		}
		j.q.scanned++
		if err := w.Env.Spend(compute.RowWork + int64(len(it.Record.Row))); err != nil {
			return err
		}
		if err := t.t.Decode(w, it.Record, w.Row[t.Base:t.Base+t.t.Width], t.needed, j.q.schema.Partition); err != nil {
			return err
		}
		if ok, err = w.Holds(t.Filter); err != nil {
			return err
		}
		if !ok {
			continue
		}
		if more, err := visit(len(it.Record.Row)); err != nil || !more {
			return err
		}
	}
}

// keyOf evaluates the join keys and encodes them into t.key. It returns false if one of the keys is NULL, because
// NULL matches nothing.
func (t *joinedTable) keyOf(w *compute.Evaluator, keys []expr.Expr) (whole bool, err error) {
	t.key = t.key[:0]
	for i, x := range keys {
		v, err := x.Eval(&w.Env)
		if err != nil || v.IsNull() {
			return false, err
		}
		before := len(t.key)
		if t.key, err = datum.AppendUntruncatedKey(t.key, v, x.Type(), &w.Env); err != nil {
			return false, err
		}
		if err := w.Env.ChargeCopies(2, int64(len(t.key)-before)); err != nil {
			return false, err
		}
		if i < t.Keys {
			t.lookupKeyLen = len(t.key)
		}
	}
	return true, nil
}

func (j *colocatedJoin) close() {
	j.held.Release()
	j.held.Account.Close()
	j.rows.Release()
	j.rows.Account.Close()
}
