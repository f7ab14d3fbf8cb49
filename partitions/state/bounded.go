package state

import (
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
)

// What a command may cost that is evaluated when it is applied. These bounds decide only what is
// proposed, so they may change.
const (
	// maxParameterBytes bounds the parameters of a command together.
	maxParameterBytes = 64 << 10
	// maxUpdatedBytes bounds the rows that are updated together. None of them is a large one.
	maxUpdatedBytes = 1 << 20
	// maxCopiedBytes bounds what rows that are written or returned may have beyond those that were there, or were sent.
	maxCopiedBytes = 4 << 20
	// maxNodes bounds the nodes of expressions that are evaluated, for all targets together: some
	// milliseconds.
	maxNodes = 1 << 17
	// maxComparedBytes bounds what those nodes may read, if each reads a whole row or parameter.
	maxComparedBytes = 16 << 20
	// maxValues bounds the columns of all targets together, which are decoded and encoded.
	maxValues = 1 << 18
)

// Costs of what is written: of an object, and of its entry in a local index. One is about a microsecond.
const (
	objectCost = 4
	// inPlaceCost takes the place of objectCost for a load that is written in place.
	inPlaceCost = 1
	entryCost   = 1
	// entryBytes is how much of long entries costs as much as one more.
	entryBytes = 128
	// coldCost is what it costs more to replace an object of a large transaction: no cache has so many.
	coldCost = 4
	// costNodes are evaluated, costValues decoded and encoded, or costLocks given up for a unit of cost.
	costNodes  = 16
	costValues = 32
	costLocks  = 2
	// movedBytes of rows leave for a unit of cost: they are read, kept as outgoing, and remembered in the answer.
	movedBytes = 128
	// descriptorBytes is how much of a table's descriptor is decoded, made ready and stored for a unit of cost.
	descriptorBytes = 20
	// dropCost is that of a table that is dropped, whatever is in it.
	dropCost = 500
	// maxCost bounds what one entry of the log writes at once.
	maxCost = 20 << 10
	// EntryCost is that in processor time.
	EntryCost = maxCost * time.Microsecond
)

// costIn is what it costs to write an object of a table, or to remove it, whose row has so many bytes. It says
// where a Conclude or a Depart ends, so it is part of the meaning of logs.
func costIn(t *schema.Table, row int) int {
	if t == nil {
		return objectCost
	}
	return objectCost + entryCost*len(t.Indexes) + t.KeyBytes(row)/entryBytes
}

// extraCost is what costIn leaves out of the entries in local indexes: their expressions, the columns that are passed on the way
// to theirs, and the object's key of so many bytes, which each of them has.
func extraCost(t *schema.Table, key int) int {
	if t == nil || len(t.Indexes) == 0 {
		return 0
	}
	return t.IndexNodes/costNodes + t.Indexed.End()/(2*costValues) + len(t.Indexes)*key/entryBytes
}

// weightOf is how many times it costs to write an object what costIn says.
func weightOf(t *schema.Table, id object.ID) int { return 1 + extraCost(t, len(id))/costIn(t, 0) }

// Lighten returns a command that does less at once, for one that could take longer than an entry should; nil for any other.
// Its sender sends what is left again, as ever.
func (m *Machine) Lighten(body command.Body) command.Body {
	switch b := body.(type) {
	case *command.Conclude:
		if weight := m.transactions.stagedFor(b).weight; weight > 1 && b.Objects > 1 {
			less := *b
			less.Objects = max(b.Objects/weight, 1)
			return &less
		}
	case *command.Depart:
		v, weight := m.Published.Load(), 1
		if v == nil || b.To == 0 || len(b.Spans) > 0 || b.CopyOnly {
			return nil
		}
		for _, id := range b.Objects {
			weight = max(weight, weightOf(v.Tables[id.Table()], id))
		}
		less := *b
		less.Rows = uint32(max(maxGroupObjects/weight, 1))
		return &less
	}
	return nil
}

const (
	// readBytes is how much is read of rows for as much as a unit of cost.
	readBytes = 512
	// fewRows are read in little time: of large ones only the heads.
	fewRows = 16
)

// readCost is what it costs to read a row that is replaced; see head.
func readCost(bytes int) int { return min(bytes, indexes.HeadedRow) / readBytes }

// writeCost is what it costs to write n objects of a table, with so many bytes of rows (see larger) and of keys.
func (m *Machine) writeCost(v *schema.Schema, id object.TableID, n, bytes, keys int) int {
	t := v.Tables[id]
	cost := costIn(t, bytes/max(n, 1)) + extraCost(t, keys/max(n, 1))
	if n > fewRows {
		cost += readCost(m.Average(id))
	}
	return n * cost
}

// larger is the size of a row that is written, or of the one that it replaces. That is looked up only where many are replaced,
// whose entries may be long: when the log's entry is executed they are in the cache.
func (m *Machine) larger(t *schema.Table, replaced int, id object.ID, row []byte) int {
	space := m.Reading.Load()
	if t == nil || t.Keyed == 0 || replaced <= fewRows || space == nil {
		return len(row)
	}
	r, _, _ := objects.Store{Reader: space, Cache: &m.Cache}.Object(id)
	return max(len(row), len(r.Row))
}

// targetsCost is writeCost of a Write with Targets.
func (m *Machine) targetsCost(v *schema.Schema, w *command.Write) int {
	t, n, bytes, keys := v.Tables[w.Table], len(w.Targets), 0, 0
	replaced := n
	if w.Kind == command.Create && w.Conflict != command.ConflictUpdates {
		replaced = 0
	}
	for i := range w.Targets {
		bytes += m.larger(t, replaced, w.Targets[i].ID, w.Targets[i].Row)
		keys += len(w.Targets[i].ID)
	}
	cost := m.writeCost(v, w.Table, n, bytes, keys)
	if t != nil && w.Kind != command.Delete { // what is beyond the bounds is evaluated beside the log
		cost += min(n*(t.Columns/costValues), maxValues/costValues) + min(n*(t.Nodes/costNodes), maxNodes/costNodes)
	}
	return cost
}

// partCost is writeCost of what a transaction writes.
func (m *Machine) partCost(v *schema.Schema, part *command.Part) (written, cost int) {
	table, n, bytes, keys := object.TableID(0), 0, 0, 0
	write := func() { written, cost = written+n, cost+m.writeCost(v, table, n, bytes, keys) }
	for i := range part.Effects {
		if e := &part.Effects[i]; e.Kind != command.EffectNone {
			if id := e.ID.Table(); id != table {
				write()
				table, n, bytes, keys = id, 0, 0, 0
			}
			replaced := len(part.Effects)
			if e.Revision == 0 { // there was none
				replaced = 0
			}
			n, bytes, keys = n+1, bytes+m.larger(v.Tables[table], replaced, e.ID, e.Row), keys+len(e.ID)
		}
	}
	write()
	for _, w := range part.Writes {
		written, cost = written+len(w.Targets), cost+m.targetsCost(v, w)
	}
	return written, cost
}

// updateCost is what it costs to read the rows that a Write updates. Who looked at them before, in heavy, has left their sizes in
// the cache.
func (m *Machine) updateCost(w *command.Write) int {
	if w.Kind != command.Update && w.Conflict != command.ConflictUpdates {
		return 0
	}
	bytes := 0
	for i := range w.Targets {
		bytes += m.Cache.RowBytes(w.Targets[i].ID)
	}
	return bytes / readBytes
}

// room is what a command may still write.
type room struct{ cost, bytes int }

func (r *room) left() bool { return r.cost > 0 && r.bytes > 0 }

// take takes what an object needs, whose row takes the place of one of so many bytes.
func (r *room) take(t *schema.Table, bytes, replaced int) {
	r.cost, r.bytes = r.cost-costIn(t, max(bytes, replaced)), r.bytes-bytes
}

// Costly reports whether commands of one entry write more than it has time for. Then they have to be staged, and
// carried out in several. What names one object is never costly.
func (m *Machine) Costly(commands ...command.Body) bool {
	v := m.Published.Load()
	if v == nil {
		return false
	}
	written, cost := 0, 0
	for _, body := range commands {
		n, more := 0, 0
		switch b := body.(type) {
		case *command.Write:
			n, more = len(b.Targets), m.targetsCost(v, b)
		case *command.Prepare:
			if !b.More && !b.Continues {
				n, more = m.partCost(v, &b.Part)
			}
		}
		written, cost = written+n, cost+more
	}
	return written > 1 && cost > maxCost
}

// Cost is about what it costs to apply a command, in processor time.
func (m *Machine) Cost(body command.Body) time.Duration {
	v := m.Published.Load()
	if v == nil {
		return 0
	}
	cost := 0
	switch b := body.(type) {
	case *command.Write:
		cost = m.targetsCost(v, b) + m.updateCost(b)
	case *command.Prepare:
		if m.transactions.inPlace(b) {
			for i := range b.Part.Effects {
				cost += len(b.Part.Effects[i].ID) + len(b.Part.Effects[i].Row)
			}
			cost = len(b.Part.Effects)*inPlaceCost + cost/readBytes
			break
		}
		written, writes := m.partCost(v, &b.Part)
		cost = writes + objectCost*max(len(b.Part.Effects)-written, 0) // what was only read is compared
		for _, w := range b.Part.Writes {
			cost += m.updateCost(w)
		}
		for i := range b.Part.Effects {
			if (b.More || b.Continues) && b.Part.Effects[i].Revision != 0 {
				cost += coldCost
			}
		}
	case *command.Conclude:
		s := m.transactions.stagedFor(b)
		cost = objectCost*s.objects*s.weight + coldCost*s.cold + s.bytes/readBytes + s.locks/costLocks
	case *command.InstallTable:
		cost = len(command.AppendTable(nil, b.Table)) / descriptorBytes
	case *command.DropTable:
		cost = dropCost
	case *command.BuildIndex:
		if m.Average(b.Table) > 0 {
			cost = maxBuildObjects * (objectCost + coldCost)
		}
	case *command.Depart:
		if len(b.Spans) > 0 && b.To != 0 {
			cost = objectCost * m.limits.stepRows(b.Rows)
			break
		}
		cost = objectCost * len(b.Spans)
		if b.To != 0 && len(b.Objects) > 0 {
			cost += len(b.Objects) * m.Average(b.Objects[0].Table()) / movedBytes
		}
		for _, id := range b.Objects {
			cost += coldCost + costIn(v.Tables[id.Table()], 0) + extraCost(v.Tables[id.Table()], len(id))
		}
	case *command.Discard:
		cost = objectCost * m.limits.stepRows(0)
	case *command.Arrive:
		for i := range b.Objects {
			o := &b.Objects[i]
			cost += costIn(v.Tables[o.ID.Table()], len(o.Row)) + extraCost(v.Tables[o.ID.Table()], len(o.ID))
		}
	}
	return time.Duration(cost) * time.Microsecond
}

// concluded is what a Conclude may carry out, and give up.
type concluded struct {
	objects int
	cold    int // those of them that replace objects for a large transaction
	bytes   int // about: it ends behind the row that is too much
	weight  int // of the heaviest; see weightOf
	locks   int
}

func (l *transactions) stagedFor(b *command.Conclude) (s concluded) {
	l.mu.Lock()
	defer l.mu.Unlock()
	row := 0
	for _, id := range b.Commit {
		t := l.byID[id]
		if t == nil {
			continue
		}
		if b.Objects == 0 || t.Staged <= b.Objects {
			s.locks += t.held.Count()
		}
		if t.Staged > 0 {
			s.objects, s.bytes, s.weight, row = s.objects+t.Staged, s.bytes+t.Bytes, max(s.weight, t.weight, 1), max(row, t.Bytes/t.Staged)
			if t.large && t.replaces {
				s.cold += t.Staged
			}
		}
	}
	for _, id := range b.Abort {
		if t := l.byID[id]; t != nil {
			s.locks += t.held.Count()
		}
	}
	if b.Objects > 0 {
		s.objects, s.bytes = min(s.objects, b.Objects), min(s.bytes, b.Objects*concludeObjectBytes+row)
	}
	s.cold, s.bytes, s.locks = min(s.cold, s.objects), min(s.bytes, 2*maxConcludeBytes), min(s.locks, maxConcludeLocks)
	return s
}

// AtOnce is how many objects of a table one entry has time to write.
func (m *Machine) AtOnce(t object.TableID) int {
	v := m.Published.Load()
	if v == nil {
		return 1
	}
	row := m.Average(t)
	table := v.Tables[t]
	each := costIn(table, row) + extraCost(table, 0) + readCost(row)
	return max(maxCost/each, 1)
}

// Bounded reports whether it is known what a command costs when it is applied, and that this is
// little: it names its objects, and evaluates only what expr.Bounded allows. Any other one is to be
// evaluated before it is proposed, beside the log.
func (m *Machine) Bounded(body command.Body) bool {
	v := m.Published.Load()
	if v == nil {
		return true // it is refused
	}
	switch b := body.(type) {
	case *command.Write:
		return m.bounded(v, b) && !m.heavy(v, b)
	case *command.Prepare:
		return len(b.Part.Ranges) == 0 && !(len(b.Part.Writes) == 1 && m.heavy(v, b.Part.Writes[0])) &&
			!slices.ContainsFunc(b.Part.Writes, func(w *command.Write) bool { return w == nil || !m.bounded(v, w) })
	}
	return true
}

func (m *Machine) bounded(v *schema.Schema, w *command.Write) bool {
	if len(w.Spans) > 0 {
		return false
	}
	t := v.Tables[w.Table]
	if t == nil || t.Desc.Version != w.Schema {
		return true // it is refused
	}
	if len(w.Program) > compute.MaxBoundedBytes {
		return false
	}
	prog, err := m.Programs.Get(w.Program)
	if err != nil {
		return true // it fails
	}
	return t.Bounded && prog.Bounded && len(w.Targets)*(t.Nodes+prog.Nodes) <= maxNodes && smallParameters(w.Context.Params)
}

// heavy reports whether the rows that a Write updates, or looks at before it deletes them, are more than an entry has time to read, decode and encode
// again, as far as can be read now; or whether it may make much of little: of one value in many rows or columns, or by comparing it often.
func (m *Machine) heavy(v *schema.Schema, w *command.Write) bool {
	space := m.Reading.Load()
	if space == nil || w == nil || v.Tables[w.Table] == nil || len(w.Program) > compute.MaxBoundedBytes {
		return false
	}
	prog, err := m.Programs.Get(w.Program)
	if err != nil {
		return false
	}
	reads := w.Kind == command.Update || w.Conflict == command.ConflictUpdates || w.Kind == command.Delete && (prog.Filter != nil || len(prog.Project) > 0)
	t := v.Tables[w.Table]
	missing, nodes := t.MissingBytes, t.Nodes+prog.Nodes
	if (reads || w.Kind == command.Create) && len(w.Targets)*t.Columns > maxValues {
		return true
	}
	elements := 0
	for i := range w.Targets {
		elements += datum.RowElements(w.Targets[i].Row)
	}
	if elements > maxValues {
		return true
	}
	if !reads && prog.Copies+nodes == 0 {
		return false
	}
	longest := missing
	for i := range w.Context.Params {
		longest = max(longest, int(datum.TupleBytes(w.Context.Params[i:i+1])))
	}
	rows, bytes, copied, compared := objects.Store{Reader: space, Cache: &m.Cache}, 0, 0, 0 // where apply finds them again
	for i := range w.Targets {
		row := len(w.Targets[i].Row)
		if reads {
			r, _, err := rows.Object(w.Targets[i].ID)
			if bytes += len(r.Row); err != nil || bytes > maxUpdatedBytes || len(r.Row) >= storage.LargeValue {
				return true
			}
			row = max(row, len(r.Row))
		}
		copied += missing + prog.Copies*max(row, longest, len(w.Program))
		if compared += nodes * max(row, longest); copied > maxCopiedBytes || compared > maxComparedBytes {
			return true
		}
	}
	return false
}

func smallParameters(params []datum.Datum) bool {
	bytes := 0
	for i := range params {
		if expr.Digits(&params[i]) > expr.ParamDigits {
			return false
		}
		bytes += expr.Weight(&params[i])
	}
	return bytes <= maxParameterBytes
}
