package state

import (
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
)

// Limits on a command that is evaluated while the log is applied. They only decide what the leader proposes, so
// they may change between versions.
const (
	// maxParameterBytes limits the total size of a command's parameters.
	maxParameterBytes = 64 << 10
	// maxUpdatedBytes limits the total size of the rows that a command updates. In addition, each row must be
	// smaller than storage.LargeValue.
	maxUpdatedBytes = 1 << 20
	// maxCopiedBytes limits the bytes that a command may create by copying values. The rows that the command writes
	// and returns may be this much larger than its input, which consists of the stored rows and the rows sent with
	// the command.
	maxCopiedBytes = 4 << 20
	// maxNodes limits the expression nodes that are evaluated, summed over all targets. It corresponds to a few
	// milliseconds.
	maxNodes = 1 << 17
	// maxComparedBytes limits the bytes that a command's expressions may read, assuming that every node reads a
	// whole row or parameter.
	maxComparedBytes = 16 << 20
	// maxValues limits the column values that are decoded and encoded, summed over all targets.
	maxValues = 1 << 18
)

// Estimated costs of writing objects and their local index entries. One cost unit is about a microsecond.
const (
	objectCost = 4
	// inPlaceCost replaces objectCost for a bulk load that is written in place.
	inPlaceCost    = 1
	indexEntryCost = 1
	// indexBytesPerCost is the number of index key bytes that can be written for one cost unit, in addition to the
	// fixed cost of each index entry.
	indexBytesPerCost = 128
	// cacheMissCost is the extra cost of overwriting an object in a large transaction, which has too many objects
	// for the cache.
	cacheMissCost = 4
	// One cost unit pays for evaluating nodesPerCost expression nodes, for decoding and encoding valuesPerCost
	// values, or for releasing locksPerCost locks.
	nodesPerCost  = 16
	valuesPerCost = 32
	locksPerCost  = 2
	// movedBytesPerCost is the number of row bytes that can move out for one cost unit. The rows are read, written
	// to outgoing markers, and saved with the command's result.
	movedBytesPerCost = 128
	// descriptorBytesPerCost is the number of bytes of a table descriptor that can be decoded, prepared and stored
	// for one cost unit.
	descriptorBytesPerCost = 20
	// loadedBytesPerCost is the number of bytes of sorted index entries that can be stored for one cost unit.
	loadedBytesPerCost = 32
	// dropCost is the cost of dropping a table, regardless of its size.
	dropCost = 500
	// maxCost limits the cost of the writes in one log entry.
	maxCost = 20 << 10
	// EntryCost is the write budget of one log entry, expressed as CPU time.
	EntryCost = maxCost * time.Microsecond
)

// objectWriteCost returns the cost of writing or deleting one object of t, given its row size in bytes. It decides
// where a command.Finalize or a Depart stops, so changing it would change the result of replaying existing logs.
func objectWriteCost(t *schema.Table, row int) int {
	if t == nil {
		return objectCost
	}
	return objectCost + indexEntryCost*(len(t.Indexes)+t.EstimateTerms(row)) + t.MaxIndexKeyBytes(row)/indexBytesPerCost
}

// extraIndexCost returns the local index costs that objectWriteCost omits: evaluating index expressions, skipping
// the columns that precede the indexed ones, and repeating the object's key (key bytes long) in every index entry.
func extraIndexCost(t *schema.Table, key int) int {
	if t == nil || len(t.Indexes) == 0 {
		return 0
	}
	return t.IndexNodes/nodesPerCost + t.Indexed.End()/(2*valuesPerCost) + len(t.Indexes)*key/indexBytesPerCost
}

// costMultiplier returns the factor by which the real cost of writing an object exceeds objectWriteCost.
func costMultiplier(t *schema.Table, id object.ID) int {
	return 1 + extraIndexCost(t, len(id))/objectWriteCost(t, 0)
}

// decisionObjects limits the effects that are applied together with the decision to commit a large transaction. Readers
// wait for that command, so it must be too cheap for the leader to pace it.
const decisionObjects = 32

// LimitCost returns a copy of body that does less work per log entry, if body could exceed an entry's time budget.
// Otherwise it returns nil. The sender resends the remaining work as usual.
func (m *Machine) LimitCost(body command.Body) command.Body {
	switch b := body.(type) {
	case *command.Finalize:
		if s := m.estimateFinalize(b); (s.weight > 1 || s.decidesLarge) && b.Objects > 1 {
			less := *b
			if s.decidesLarge {
				less.Objects = min(b.Objects, decisionObjects)
			}
			less.Objects = max(less.Objects/s.weight, 1)
			return &less
		}
	case *command.Depart:
		v, weight := m.PublishedSchema.Load(), 1
		if v == nil || b.To == 0 || len(b.Spans) > 0 || b.CopyOnly {
			return nil
		}
		for _, id := range b.Objects {
			weight = max(weight, costMultiplier(v.Tables.Get(id.Table()), id))
		}
		less := *b
		less.Rows = uint32(max(maxPlacementGroupObjects/weight, 1))
		return &less
	}
	return nil
}

const (
	// readBytesPerCost is the number of row bytes that can be read for one cost unit.
	readBytesPerCost = 512
	// fewRows is the number of rows up to which the cost of reading them is negligible. This holds even for large
	// rows, because only their summaries are read.
	fewRows = 16
)

// readCost returns the cost of reading a row that is about to be overwritten. It is capped because only the summary
// of a large row is read; see indexes.RowSummary.
func readCost(bytes int) int { return min(bytes, indexes.MinSummarizedRowBytes) / readBytesPerCost }

// writeCost returns the cost of writing n objects of a table, given the total bytes of their rows (see
// largerRowSize) and of their keys.
func (m *Machine) writeCost(v *schema.Schema, id object.TableID, n, bytes, keys int) int {
	t := v.Tables.Get(id)
	cost := objectWriteCost(t, bytes/max(n, 1)) + extraIndexCost(t, keys/max(n, 1)) + m.captureCost(id)
	if n > fewRows {
		cost += readCost(m.AverageRowBytes(id))
	}
	return n * cost
}

// largerRowSize returns the size of the new row or of the old row that it overwrites, whichever is larger. The
// parameter replaced is the number of rows that the command overwrites. The old row is looked up only if that number
// exceeds fewRows and the table's index entries may be long; otherwise the result is the size of the new row. The
// lookup also warms the cache for the apply goroutine.
func (m *Machine) largerRowSize(t *schema.Table, replaced int, id object.ID, row []byte) int {
	space := m.ReadSpace.Load()
	if t == nil || t.MaxIndexesPerVarColumn == 0 || replaced <= fewRows || space == nil {
		return len(row)
	}
	r, _, _ := objects.Store{Reader: space, Cache: &m.Cache}.Object(id)
	return max(len(row), len(r.Row))
}

// targetsCost returns the writeCost of a Write that lists its objects in Targets.
func (m *Machine) targetsCost(v *schema.Schema, w *command.Write) int {
	t, n, bytes, keys := v.Tables.Get(w.Table), len(w.Targets), 0, 0
	replaced := n
	if w.Kind == command.Create && w.Conflict != command.ConflictUpdates {
		replaced = 0
	}
	for i := range w.Targets {
		bytes += m.largerRowSize(t, replaced, w.Targets[i].ID, w.Targets[i].Row)
		keys += len(w.Targets[i].ID)
	}
	cost := m.writeCost(v, w.Table, n, bytes, keys)
	for i := range replaced {
		cost += m.largeCaptureCost(w.Targets[i].ID)
	}
	if t != nil && w.Kind != command.Delete { // a Write above these limits is evaluated on the leader
		cost += min(n*(t.Columns/valuesPerCost), maxValues/valuesPerCost) + min(n*(t.Nodes/nodesPerCost), maxNodes/nodesPerCost)
	}
	return cost
}

// partCost returns the number of objects that this partition's part of a transaction writes, and their writeCost.
func (m *Machine) partCost(v *schema.Schema, part *command.TransactionPart) (written, cost int) {
	table, n, bytes, keys := object.TableID(0), 0, 0, 0
	write := func() { written, cost = written+n, cost+m.writeCost(v, table, n, bytes, keys) }
	for i := range part.Effects {
		if e := &part.Effects[i]; e.Kind != command.EffectNone {
			if id := e.ID.Table(); id != table {
				write()
				table, n, bytes, keys = id, 0, 0, 0
			}
			replaced := len(part.Effects)
			if e.Revision == 0 { // the object did not exist
				replaced = 0
			} else {
				cost += m.largeCaptureCost(e.ID)
			}
			n, bytes, keys = n+1, bytes+m.largerRowSize(v.Tables.Get(table), replaced, e.ID, e.Row), keys+len(e.ID)
		}
	}
	write()
	for _, w := range part.Writes {
		written, cost = written+len(w.Targets), cost+m.targetsCost(v, w)
	}
	return written, cost
}

// updateCost returns the cost of reading the rows that a Write updates. It relies on an earlier call of
// touchesTooMuchData, which left the row sizes in the cache.
func (m *Machine) updateCost(w *command.Write) int {
	if w.Kind != command.Update && w.Conflict != command.ConflictUpdates {
		return 0
	}
	bytes := 0
	for i := range w.Targets {
		bytes += m.Cache.RowBytes(w.Targets[i].ID)
	}
	return bytes / readBytesPerCost
}

// writeBudget is the amount that a command may still write, in cost units and in bytes.
type writeBudget struct{ cost, bytes int }

func (r *writeBudget) hasCapacity() bool { return r.cost > 0 && r.bytes > 0 }

// charge deducts the cost of writing one row. The bytes argument is the size of the new row, and replaced is the
// size of the row that it overwrites.
func (r *writeBudget) charge(t *schema.Table, bytes, replaced int) {
	r.cost, r.bytes = r.cost-objectWriteCost(t, max(bytes, replaced)), r.bytes-bytes
}

// ExceedsEntryBudget reports whether the commands write more than one log entry has time for. If so, their writes
// must be staged and then applied over several entries. A write of a single object never exceeds the budget.
func (m *Machine) ExceedsEntryBudget(commands ...command.Body) bool {
	v := m.PublishedSchema.Load()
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

// Cost estimates the CPU time needed to apply a command.
func (m *Machine) Cost(body command.Body) time.Duration {
	v := m.PublishedSchema.Load()
	if v == nil {
		return 0
	}
	cost := 0
	switch b := body.(type) {
	case *command.Write:
		cost = m.targetsCost(v, b) + m.updateCost(b)
	case *command.Prepare:
		if inPlace := m.transactions.writesInPlace(b); inPlace || b.Bulk.Sparse {
			each := objectCost
			if inPlace {
				each = inPlaceCost
				if t := v.Tables.Get(b.Part.Effects[0].ID.Table()); t != nil {
					each += indexEntryCost * len(t.Indexes)
				}
			}
			for i := range b.Part.Effects {
				cost += len(b.Part.Effects[i].ID) + len(b.Part.Effects[i].Row)
			}
			cost = len(b.Part.Effects)*each + cost/readBytesPerCost
			break
		}
		written, writes := m.partCost(v, &b.Part)
		cost = writes + objectCost*max(len(b.Part.Effects)-written, 0) // objects that were only read must be validated
		for _, w := range b.Part.Writes {
			cost += m.updateCost(w)
		}
		for i := range b.Part.Effects {
			if (b.More || b.Continues) && b.Part.Effects[i].Revision != 0 {
				cost += cacheMissCost
			}
		}
	case *command.Finalize:
		s := m.estimateFinalize(b)
		cost = objectCost*s.objects*s.weight + cacheMissCost*s.cold + s.bytes/readBytesPerCost + s.locks/locksPerCost
	case *command.InstallTable:
		cost = len(command.AppendTable(nil, b.Table)) / descriptorBytesPerCost
	case *command.DropTable:
		cost = dropCost
	case *command.TableBatch:
		var sum time.Duration
		for _, c := range b.Commands {
			sum += m.Cost(c)
		}
		return sum
	case *command.BuildIndex:
		if m.AverageRowBytes(b.Table) > 0 {
			cost = maxBuildObjects * (objectCost + cacheMissCost)
		}
	case *command.CountGroups:
		cost = maxBuildObjects * objectCost
	case *command.LoadIndex:
		if cost = len(b.Entries) / loadedBytesPerCost; b.Since == 0 && m.AverageRowBytes(b.Table) >= indexes.MinSummarizedRowBytes/2 {
			cost = maxSummarizedBytes / readBytesPerCost
		}
	case *command.Depart:
		if len(b.Spans) > 0 && b.To != 0 {
			cost = objectCost * m.limits.stepRows(b.Rows)
			break
		}
		cost = objectCost * len(b.Spans)
		if b.To != 0 && len(b.Objects) > 0 {
			cost += len(b.Objects) * m.AverageRowBytes(b.Objects[0].Table()) / movedBytesPerCost
		}
		for _, id := range b.Objects {
			cost += cacheMissCost + objectWriteCost(v.Tables.Get(id.Table()), 0) + extraIndexCost(v.Tables.Get(id.Table()), len(id))
		}
	case *command.SplitSlots:
		cost = 2 * objectCost * m.limits.stepRows(splitStepRows)
	case *command.Discard:
		cost = objectCost * m.limits.stepRows(0)
	case *command.Arrive:
		for i := range b.Objects {
			o := &b.Objects[i]
			cost += objectWriteCost(v.Tables.Get(o.ID.Table()), len(o.Row)) + extraIndexCost(v.Tables.Get(o.ID.Table()), len(o.ID))
		}
	}
	return time.Duration(cost) * time.Microsecond
}

// finalizeWork estimates the writes that a command.Finalize applies and the locks that it releases.
type finalizeWork struct {
	objects int
	cold    int // objects that a large transaction overwrites
	bytes   int // approximate: the last row may exceed the limit
	weight  int // the largest costMultiplier of the objects
	locks   int
	// decidesLarge means that the command commits a prepared transaction that it cannot apply completely.
	decidesLarge bool
}

// addBulkLoads adds a visit of the rows in the reserved ranges of t, and returns their number.
func (s *finalizeWork) addBulkLoads(t *transaction) (rows int) {
	for _, l := range t.BulkLoads {
		if l.Next != "" {
			rows += int(l.Size.Objects)
			s.bytes += int(l.Size.Bytes)
			s.weight = max(s.weight, t.weight, 1)
		}
	}
	s.objects += rows
	return rows
}

func (m *Machine) estimateFinalize(b *command.Finalize) (s finalizeWork) {
	l := &m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	row := 0
	for _, id := range b.Commit {
		t := l.byID[id]
		if t == nil {
			continue
		}
		loaded := 0
		if m.capturing.Load() {
			loaded = s.addBulkLoads(t)
		}
		if b.Objects == 0 || t.Staged+loaded <= b.Objects {
			s.locks += t.held.Count()
		} else if t.State == command.TransactionPrepared {
			s.decidesLarge = true
		}
		if t.Staged > 0 {
			s.objects, s.bytes, s.weight, row = s.objects+t.Staged, s.bytes+t.Bytes, max(s.weight, t.weight, 1), max(row, t.Bytes/t.Staged)
			if t.large && t.overwrites {
				s.cold += t.Staged
			}
		}
	}
	for _, id := range b.Abort {
		if t := l.byID[id]; t != nil {
			s.locks += t.held.Count()
			s.addBulkLoads(t)
		}
	}
	if b.Objects > 0 {
		s.objects, s.bytes = min(s.objects, b.Objects), min(s.bytes, b.Objects*finalizeBytesPerObject+row)
	}
	s.cold, s.bytes, s.locks = min(s.cold, s.objects), min(s.bytes, 2*maxFinalizeBytes), min(s.locks, maxFinalizeLocks)
	return s
}

// MaxObjectsPerEntry returns how many objects of table t one log entry has time to write.
func (m *Machine) MaxObjectsPerEntry(t object.TableID) int {
	v := m.PublishedSchema.Load()
	if v == nil {
		return 1
	}
	row := m.AverageRowBytes(t)
	table := v.Tables.Get(t)
	each := objectWriteCost(table, row) + extraIndexCost(table, 0) + readCost(row) + m.captureCost(t)
	return max(maxCost/each, 1)
}

// HasBoundedCost reports whether the cost of applying a command is known in advance and small. That is the case if
// the command lists its objects and evaluates only expressions that expr.BoundedCost allows. The leader must evaluate
// any other command before proposing it.
func (m *Machine) HasBoundedCost(body command.Body) bool {
	v := m.PublishedSchema.Load()
	if v == nil {
		return true // the command will be rejected
	}
	switch b := body.(type) {
	case *command.Write:
		return m.hasBoundedExprs(v, b) && !m.touchesTooMuchData(v, b)
	case *command.Prepare:
		return len(b.Part.Ranges) == 0 && !(len(b.Part.Writes) == 1 && m.touchesTooMuchData(v, b.Part.Writes[0])) &&
			!slices.ContainsFunc(b.Part.Writes, func(w *command.Write) bool { return w == nil || !m.hasBoundedExprs(v, w) })
	}
	return true
}

func (m *Machine) hasBoundedExprs(v *schema.Schema, w *command.Write) bool {
	if len(w.Spans) > 0 {
		return false
	}
	t := v.Tables.Get(w.Table)
	if t == nil || t.Desc.Version != w.Schema {
		return true // the command will be rejected
	}
	if len(w.PushdownExpr) > compute.MaxBoundedBytes {
		return false
	}
	prog, err := m.ExprCache.Get(w.PushdownExpr)
	if err != nil {
		return true // the command will fail
	}
	return t.Bounded && prog.Bounded && len(w.Targets)*(t.Nodes+prog.Nodes) <= maxNodes && smallParameters(w.Context.Params)
}

// touchesTooMuchData reports whether a Write processes more data than a log entry has time for, judging by the
// current state. That is the case if the rows that it updates, or inspects before deleting, are too large to read,
// decode and re-encode. It is also the case if the Write may amplify a small input, by copying one value into many
// rows or columns or by comparing it many times.
func (m *Machine) touchesTooMuchData(v *schema.Schema, w *command.Write) bool {
	space := m.ReadSpace.Load()
	if space == nil || w == nil || v.Tables.Get(w.Table) == nil || len(w.PushdownExpr) > compute.MaxBoundedBytes {
		return false
	}
	prog, err := m.ExprCache.Get(w.PushdownExpr)
	if err != nil {
		return false
	}
	reads := w.Kind == command.Update || w.Conflict == command.ConflictUpdates || w.Kind == command.Delete && (prog.Filter != nil || len(prog.Project) > 0)
	t := v.Tables.Get(w.Table)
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
	rows, bytes, copied, compared := objects.Store{Reader: space, Cache: &m.Cache}, 0, 0, 0 // also warms the cache for Apply
	for i := range w.Targets {
		row := len(w.Targets[i].Row)
		if reads {
			r, _, err := rows.Object(w.Targets[i].ID)
			if bytes += len(r.Row); err != nil || bytes > maxUpdatedBytes || len(r.Row) >= storage.LargeValue {
				return true
			}
			row = max(row, len(r.Row))
		}
		copied += missing + prog.Copies*max(row, longest, len(w.PushdownExpr))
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
