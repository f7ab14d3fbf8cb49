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
	// maxDigitBytes bounds a parameter that is a numeric, whose products cost more than its size.
	maxDigitBytes = 64
	// maxUpdatedBytes bounds the rows that are updated together. None of them is a large one.
	maxUpdatedBytes = 1 << 20
	// maxCopiedBytes bounds what rows that are written or returned may have beyond those that were there, or were sent.
	maxCopiedBytes = 4 << 20
	// maxNodes bounds the nodes of expressions that are evaluated, for all targets together: some
	// milliseconds.
	maxNodes = 1 << 17
)

// Costs of what is written: of an object, and of its entry in a local index. One is about a microsecond.
const (
	objectCost = 4
	entryCost  = 1
	// entryBytes is how much of long entries costs as much as one more.
	entryBytes = 128
	// coldCost is what it costs more to replace an object of a large transaction: no cache has so many.
	coldCost = 4
	// descriptorBytes is how much of a table's descriptor is decoded, made ready and stored for a unit of cost.
	descriptorBytes = 20
	// dropCost is that of a table that is dropped, whatever is in it.
	dropCost = 500
	// maxCost bounds what one entry of the log writes at once.
	maxCost = 20 << 10
	// EntryCost is that in processor time.
	EntryCost = maxCost * time.Microsecond
)

// costIn is what it costs to write an object of a table, or to remove it, whose row has so many bytes.
func costIn(t *schema.Table, row int) int {
	if t == nil {
		return objectCost
	}
	return objectCost + entryCost*len(t.Indexes) + t.KeyBytes(row)/entryBytes
}

const (
	// readBytes is how much is read of rows for as much as a unit of cost.
	readBytes = 512
	// fewRows are read in little time: of large ones only the heads.
	fewRows = 16
)

// readCost is what it costs to read a row that is replaced; see head.
func readCost(bytes int) int { return min(bytes, indexes.HeadedRow) / readBytes }

// writeCost is what it costs to write n objects of a table, with so many bytes of rows; see larger.
func (m *Machine) writeCost(v *schema.Schema, id object.TableID, n, bytes int) int {
	cost := costIn(v.Tables[id], bytes/max(n, 1))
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
	t, n, bytes := v.Tables[w.Table], len(w.Targets), 0
	replaced := n
	if w.Kind == command.Create && w.Conflict != command.ConflictUpdates {
		replaced = 0
	}
	for i := range w.Targets {
		bytes += m.larger(t, replaced, w.Targets[i].ID, w.Targets[i].Row)
	}
	return m.writeCost(v, w.Table, n, bytes)
}

// partCost is writeCost of what a transaction writes.
func (m *Machine) partCost(v *schema.Schema, part *command.Part) (written, cost int) {
	write := func(id object.TableID, n, bytes int) { written, cost = written+n, cost+m.writeCost(v, id, n, bytes) }
	table, n, bytes := object.TableID(0), 0, 0
	for i := range part.Effects {
		if e := &part.Effects[i]; e.Kind != command.EffectNone {
			if id := e.ID.Table(); id != table {
				write(table, n, bytes)
				table, n, bytes = id, 0, 0
			}
			replaced := len(part.Effects)
			if e.Revision == 0 { // there was none
				replaced = 0
			}
			n, bytes = n+1, bytes+m.larger(v.Tables[table], replaced, e.ID, e.Row)
		}
	}
	write(table, n, bytes)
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
		staged, cold, bytes := m.transactions.stagedFor(b)
		cost = objectCost*staged + coldCost*cold + bytes/readBytes
	case *command.InstallTable:
		cost = len(command.AppendTable(nil, b.Table)) / descriptorBytes
	case *command.DropTable:
		cost = dropCost
	case *command.Depart:
		if len(b.Spans) > 0 && b.To != 0 {
			cost = objectCost * m.limits.stepRows(b.Rows)
		}
	case *command.Discard:
		cost = objectCost * m.limits.stepRows(0)
	case *command.Arrive:
		for i := range b.Objects {
			cost += costIn(v.Tables[b.Objects[i].ID.Table()], len(b.Objects[i].Row))
		}
	}
	return time.Duration(cost) * time.Microsecond
}

// stagedFor is how many effects a Conclude may carry out, how many of them replace objects for a large transaction, and about how many
// bytes: it ends behind the row that is too much.
func (l *transactions) stagedFor(b *command.Conclude) (staged, cold, bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	row := 0
	for _, id := range b.Commit {
		if t := l.byID[id]; t != nil && t.Staged > 0 {
			staged, bytes, row = staged+t.Staged, bytes+t.Bytes, max(row, t.Bytes/t.Staged)
			if t.large && t.replaces {
				cold += t.Staged
			}
		}
	}
	if b.Objects > 0 {
		staged, bytes = min(staged, b.Objects), min(bytes, b.Objects*concludeObjectBytes+row)
	}
	return staged, min(cold, staged), min(bytes, 2*maxConcludeBytes)
}

// AtOnce is how many objects of a table one entry has time to write.
func (m *Machine) AtOnce(t object.TableID) int {
	v := m.Published.Load()
	if v == nil {
		return 1
	}
	row := m.Average(t)
	return max(maxCost/(costIn(v.Tables[t], row)+readCost(row)), 1)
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
// again, as far as can be read now; or whether it may make much of little: of one value in many rows or columns.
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
	if !reads && prog.Copies == 0 {
		return false
	}
	missing := v.Tables[w.Table].MissingBytes
	longest := max(len(w.Program), missing)
	for i := range w.Context.Params {
		longest = max(longest, int(datum.TupleBytes(w.Context.Params[i:i+1])))
	}
	rows, bytes, copied := objects.Store{Reader: space, Cache: &m.Cache}, 0, 0 // where apply finds them again
	for i := range w.Targets {
		row := len(w.Targets[i].Row)
		if reads {
			r, _, err := rows.Object(w.Targets[i].ID)
			if bytes += len(r.Row); err != nil || bytes > maxUpdatedBytes || len(r.Row) >= storage.LargeValue {
				return true
			}
			row = max(row, len(r.Row))
		}
		if copied += missing + prog.Copies*max(row, longest); copied > maxCopiedBytes {
			return true
		}
	}
	return false
}

func smallParameters(params []datum.Datum) bool {
	bytes := 0
	for i := range params {
		size := expr.Weight(&params[i])
		if params[i].Kind() == datum.KindNumeric && size > maxDigitBytes {
			return false
		}
		bytes += size
	}
	return bytes <= maxParameterBytes
}
