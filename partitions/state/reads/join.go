package reads

import (
	"bytes"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// joiner pairs the objects that a read looks at with those of other tables in their groups
// (command.Join). Of the group at hand it looks up a few of these by their keys, and then keeps
// them all; where there is no room for that it goes on to look them up.
type joiner struct {
	q      *Query
	state  stored.Visible
	tables []joinedTable
	group  []byte      // what the keys of the group at hand begin with
	held   memory.Hold // by what is kept
	rows   memory.Hold // by rows of one object that the chunk has no room for
	full   bool        // the chunk is
}

// maxJoinLookUps is how many objects of a group are paired by looking others up, before those are read
// all together.
const maxJoinLookUps = 8

// joinedTable is one of the tables that are joined.
type joinedTable struct {
	*command.Join
	t       *schema.Table
	needed  datum.Columns // of its own
	columns []int         // that are needed, by their places in the row

	key      []byte // of the row at hand: the values of Left
	keyed    int    // how much of it a look-up goes by
	matched  bool   // the row at hand was
	kept     bool   // the table's part of the group is
	tooLarge bool   // it cannot be
	lookUps  int    // in this group
	first    map[string]int32
	next     []int32 // row with the same key; -1: none
	values   []datum.Datum
	bytes    int64
}

// startJoins makes the read one that joins, or refuses it where the groups are not whole.
func (q *Query) startJoins() error {
	if len(q.read.Targets) > 0 || len(q.overlay) > 0 || q.read.View.Track || !q.t.Desc.Grouped() {
		return pgerror.New(pgerror.InternalError, "malformed read: these objects cannot be joined")
	}
	j := &joiner{q: q, state: q.visibleState}
	width := q.t.Width
	for i := range q.prog.Joins {
		join := &q.prog.Joins[i]
		t, refusal := q.schema.Planned(join.Table, join.Schema)
		if refusal != nil {
			q.refusal = &command.Refusal{Reason: command.Apart} // who reads the table by itself deals with it
			return nil
		}
		if join.Base != width || t.Desc.Placement.Group.ID != q.t.Desc.Placement.Group.ID {
			return pgerror.New(pgerror.InternalError, "malformed read: table %q cannot be joined", t.Desc.Name)
		}
		j.tables = append(j.tables, newJoinedTable(join, t, q.prog.Needed))
		width += t.Width
	}
	whole, err := q.wholeGroups()
	if err != nil || !whole {
		q.refusal = &command.Refusal{Reason: command.Apart}
		return err
	}
	j.held.Account, j.rows.Account = q.m.Config.Memory.Open(), q.m.Config.Memory.Open()
	q.worker.Widen(width)
	q.joins = j
	return nil
}

func newJoinedTable(join *command.Join, t *schema.Table, needed datum.Columns) joinedTable {
	out := joinedTable{Join: join, t: t, needed: datum.Columns{}}
	for c := range t.Width {
		if needed.Has(join.Base + c) {
			out.needed = out.needed.With(c)
			out.columns = append(out.columns, join.Base+c)
		}
	}
	return out
}

// wholeGroups reports whether each group whose objects the read may see is in the partition. One that has left, but not
// arrived, is taken not to be.
func (q *Query) wholeGroups() (bool, error) {
	group := q.t.Desc.Placement.Group.ID
	return command.AllSpans(&q.worker.Env, q.read.Spans, q.read.Table, func(s command.Span) (bool, error) {
		whole := true
		s = schema.GroupRange(q.t.Desc, s, group)
		for _, move := range q.visibleState.Outgoing {
			lower, upper := stored.AppendVersionKey(nil, stored.PrefixOutgoing, move, s.Start), stored.AppendVersionKey(nil, stored.PrefixOutgoing, move, s.End)
			if err := stored.ScanRange(q.visibleState.Reader, lower, upper, func(_, value []byte) error {
				d, err := stored.DecodeDeparture(value)
				whole = whole && !d.Gone
				if err == nil {
					err = q.worker.Env.Spend(compute.RowWork)
				}
				return err
			}); err != nil || !whole {
				return false, err
			}
		}
		return true, nil
	})
}

// joinsIntents is hasIntents for what a read of the newest state is to join.
func (q *Query) joinsIntents() bool {
	if len(q.read.Spans) == 0 || q.m.intents.Count() == 0 || !q.t.Desc.Grouped() {
		return false
	}
	tables := q.joinedTables()
	if len(tables) == 0 {
		return false
	}
	var spans []command.Span
	for _, s := range command.SpanSet(command.OrderSpans(q.read.Spans, q.read.Table)).Cover(maxJoinedSpans/len(tables) + 1) {
		for _, t := range tables {
			spans = append(spans, schema.GroupRange(q.t.Desc, s, t))
		}
	}
	return q.newest.hasIntents(nil, spans)
}

// maxJoinedSpans is about how many ranges joinsIntents asks for. Beyond that they have the groups between them, too.
const maxJoinedSpans = 1 << 12

// joinedTables are those that the read may join. A large program is not decoded for that: here nothing could end it, and no
// budget would count it.
func (q *Query) joinedTables() (tables []object.TableID) {
	if len(q.read.Program) > compute.MaxBoundedBytes {
		return q.schema.Members[q.t.Desc.Placement.Group.ID]
	}
	if prog, failure := q.m.Programs.Get(q.read.Program); failure == nil {
		for i := range prog.Joins {
			tables = append(tables, prog.Joins[i].Table)
		}
	}
	return tables
}

// pair takes the object in Env.Row with all that it is joined with.
func (j *joiner) pair(id []byte) error {
	if key := id[len(id)-len(object.ID(id).Key()):]; j.group == nil || !bytes.HasPrefix(key, j.group) {
		j.enter(object.ID(id))
	}
	j.full = false
	err := j.match(0)
	j.rows.Release()
	if err == nil && j.full {
		err = compute.ErrEnough
	}
	return err
}

// enter begins with the group of an object.
func (j *joiner) enter(id object.ID) {
	j.group = []byte(j.q.t.Desc.DirectoryID(id).Key())
	for i := range j.tables {
		j.tables[i].forget(&j.held)
		j.tables[i].tooLarge, j.tables[i].lookUps = false, 0
	}
}

// match joins the row with the tables from the i-th on.
func (j *joiner) match(i int) error {
	if i > 0 && j.tables[i-1].Where != nil {
		if ok, err := j.q.worker.Holds(j.tables[i-1].Where); err != nil || !ok {
			return err
		}
	}
	if i == len(j.tables) {
		return j.add()
	}
	t := &j.tables[i]
	t.matched = false
	whole, err := t.keyOf(j.q.worker, t.Left)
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
			j.q.worker.Row[c] = datum.Null
		}
	}
	return j.match(i + 1)
}

// add takes the joined row. What the chunk has no room for goes into the next one.
func (j *joiner) add() error {
	g := &j.q.gather
	err := g.Add()
	if err != compute.ErrEnough || g.Finished {
		return err
	}
	j.full = true
	if over := int64(g.Bytes); over > 2*j.rows.Bytes()+maxChunkBytes {
		return j.rows.Set(j.q.worker.Context(), over)
	}
	return nil
}

// find pairs the row with the objects of the i-th table that have its keys.
func (j *joiner) find(i int) error {
	t := &j.tables[i]
	if !t.kept && !t.tooLarge {
		if t.Keys > 0 && t.lookUps < maxJoinLookUps {
			t.lookUps++
		} else if err := j.keep(t); err != nil {
			return err
		}
	}
	if !t.kept {
		return j.lookUp(i)
	}
	at, found := t.first[string(t.key)]
	for found && at >= 0 {
		for n, c := range t.columns {
			j.q.worker.Row[c] = t.values[int(at)*len(t.columns)+n]
		}
		at = t.next[at]
		if more, err := j.try(i); err != nil || !more {
			return err
		}
	}
	return nil
}

// try goes on with an object of the i-th table, if it matches. more is false where others do not matter.
func (j *joiner) try(i int) (more bool, err error) {
	w, t := j.q.worker, &j.tables[i]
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

// lookUp is find in the state.
func (j *joiner) lookUp(i int) error {
	t := &j.tables[i]
	wanted := slices.Clone(t.key) // the buffer is for the keys of what is found
	return j.walk(t, wanted[:t.keyed], func(int) (bool, error) {
		whole, err := t.keyOf(j.q.worker, t.Right)
		if err != nil || !whole || !bytes.Equal(t.key, wanted) {
			return true, err
		}
		return j.try(i)
	})
}

// keep reads all objects of a table in the group, if there is room for them.
func (j *joiner) keep(t *joinedTable) error {
	t.first, t.kept = make(map[string]int32), true
	wanted := slices.Clone(t.key)
	limit := int64(4 * j.q.m.Config.GroupBytes)
	err := j.walk(t, nil, func(size int) (bool, error) {
		whole, err := t.keyOf(j.q.worker, t.Right)
		if err != nil || !whole {
			return true, err
		}
		kept := t.insert(j.q.worker.Row) + int64(size)
		if t.bytes+kept > limit || !j.held.Try(kept) {
			t.tooLarge = true
			return false, nil
		}
		t.bytes += kept
		return true, nil
	})
	if t.key = append(t.key[:0], wanted...); t.tooLarge {
		t.forget(&j.held)
	}
	return err
}

// insert keeps the object in a row under its key, and returns about what that takes beside its texts.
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

// forget lets go of what is kept.
func (t *joinedTable) forget(held *memory.Hold) {
	_ = held.Add(context.Background(), -t.bytes) // what is given back is not refused
	t.first, t.next, t.values, t.kept, t.bytes = nil, nil, nil, false, 0
}

// walk calls visit for the objects of a table in the group whose keys go on with some bytes: with each in
// the row, and its size.
func (j *joiner) walk(t *joinedTable, key []byte, visit func(size int) (more bool, err error)) (err error) {
	if err := j.q.worker.Env.Spend(command.SeekWork); err != nil {
		return err
	}
	start := object.NewID(t.Table, slices.Concat(j.group, key))
	it, err := j.state.Walk(command.Span{Start: start, End: object.ID(datum.PrefixEnd([]byte(start)))}, false)
	if err != nil {
		return err
	}
	defer func() {
		if closeErr := it.Close(); err == nil {
			err = closeErr
		}
	}()
	w := j.q.worker
	for {
		ok, err := it.Next()
		if err != nil || !ok {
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

// keyOf evaluates keys into t.key. They are not whole where one is NULL, which equals nothing.
func (t *joinedTable) keyOf(w *compute.Worker, keys []expr.Expr) (whole bool, err error) {
	t.key = t.key[:0]
	for i, x := range keys {
		v, err := x.Eval(&w.Env)
		if err != nil || v.IsNull() {
			return false, err
		}
		before := len(t.key)
		if t.key, err = datum.AppendWholeKey(t.key, v, x.Type(), &w.Env); err != nil {
			return false, err
		}
		if err := w.Env.Copies(2, int64(len(t.key)-before)); err != nil {
			return false, err
		}
		if i < t.Keys {
			t.keyed = len(t.key)
		}
	}
	return true, nil
}

func (j *joiner) close() {
	j.held.Release()
	j.held.Account.Close()
	j.rows.Release()
	j.rows.Account.Close()
}
