package main

import (
	"math/rand/v2"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/partitions/state"
	"github.com/ssmr/ssmr/tests/lib/checker"
)

// referenceKeys is the number of rows that the reference table can have. They are separate from plan.Keys.
const referenceKeys = 2

// referenceTable is a table with a copy in every partition, and the history of its rows. The table starts empty.
type referenceTable struct {
	table   *catalog.Table // nil if the plan has no reference table
	records []*txnRecord
}

// addReferenceTable makes the clients of some plans write a reference table and read its copies. It is more likely if
// the cluster adds partitions.
func (p *plan) addReferenceTable() {
	r := rand.New(rand.NewPCG(p.Seed, 0x4ef))
	if p.Reference = r.IntN(8) == 0 || p.SlotSplits > 0 && r.IntN(2) == 0; !p.Reference {
		return
	}
	for i := range p.Clients {
		c := &p.Clients[i]
		for range 4 {
			t := transactionPlan{Way: wayReadCopy, Pause: r.Int64N(8000)}
			if r.IntN(2) == 0 {
				t.Way = wayWriteCopies
			}
			for _, k := range r.Perm(referenceKeys)[:1+r.IntN(referenceKeys)] {
				op := opPlan{Do: doRead, Key: k}
				if t.Way == wayWriteCopies {
					op.Do = []opKind{doCreate, doCreate, doAppend, doAppend, doDelete}[r.IntN(5)]
				}
				t.Ops = append(t.Ops, op)
			}
			c.Transactions = slices.Insert(c.Transactions, r.IntN(len(c.Transactions)+1), t)
		}
	}
}

// referenceTableSpec returns the definition of the reference table.
func referenceTableSpec() *catalog.Table {
	return &catalog.Table{
		Schema: catalog.PublicSchema, Name: "replicated", KeyName: "replicated_pkey", PrimaryKey: []int{0},
		Placement: catalog.Placement{Policy: catalog.ReplicatedPolicy, Static: true, Replicated: true},
		Columns:   []catalog.Column{{Name: "id", Type: datum.Int4, NotNull: true}, {Name: "v", Type: datum.Text}},
		Indexes:   []catalog.Index{{Name: "replicated_v", Method: "btree", Keys: []catalog.IndexKey{{Column: 1, Type: datum.Text}}, Reads: []int{1}}},
	}
}

func (r *referenceTable) id(k int) object.ID { return object.NewID(r.table.ID, appendInt(nil, k)) }

// runOnReferenceTable runs a transaction on the reference table, and records it in that table's history.
func (c *client) runOnReferenceTable(t *task, plan *transactionPlan) {
	c.rec = &txnRecord{client: c.n, invoke: t.w.now, outcome: checker.Unknown}
	t.w.reference.records = append(t.w.reference.records, c.rec)
	if plan.Way == wayReadCopy {
		c.recordOutcome(t, c.readCopy(t, plan))
	} else {
		c.recordOutcome(t, c.writeCopies(t, plan))
	}
}

// readCopy reads rows from the copy in a random partition.
func (c *client) readCopy(t *task, plan *transactionPlan) error {
	ref, all := &t.w.reference, c.node.allPartitions()
	p := all[t.rng.IntN(len(all))]
	read := &command.Read{Table: ref.table.ID.Copies(), Schema: ref.table.Version, PushdownExpr: programs.read, Limit: -1}
	for k := range referenceKeys {
		if slices.ContainsFunc(plan.Ops, func(op opPlan) bool { return op.Key == k }) {
			read.Targets = append(read.Targets, command.Target{ID: ref.id(k).CopyIn(p)})
		}
	}
	for range maxRounds {
		chunk, err := c.node.read(t, p, read)
		switch {
		case err != nil:
			return errGivenUp
		case chunk.Err != nil || chunk.Rejection != nil && chunk.Rejection.Reason == command.WrongPartition:
			t.w.fail("partition %d could not read its copy: %v %+v", p, chunk.Err, chunk.Rejection)
			return errGivenUp
		}
		if again, err := c.handleRejection(t, nil, chunk.Rejection); err != nil {
			return err
		} else if again {
			continue
		}
		found := t.w.referenceRows(chunk)
		for _, op := range plan.Ops {
			c.rec.ops = append(c.rec.ops, recordedOp{do: doRead, key: op.Key, known: true, effective: found[op.Key] != nil, list: found[op.Key]})
		}
		t.w.eventCounts["reads of copies"]++
		return nil
	}
	return errGivenUp
}

// referenceRows returns the lists in a chunk of the reference table's rows, indexed by key.
func (w *world) referenceRows(chunk *command.ReadChunk) modelState {
	found := make(modelState, referenceKeys)
	for _, row := range chunk.Rows {
		k, list := w.decodeRow(row)
		found[k] = append([]int64{}, list...)
	}
	return found
}

// writeCopies evaluates writes on the originals, and commits them in all partitions that the node knows.
func (c *client) writeCopies(t *task, plan *transactionPlan) error {
	var effects []command.Effect
	for _, op := range plan.Ops {
		value := c.nextValue()
		e, err := c.evaluateOriginal(t, op, value)
		if err != nil {
			return err
		}
		effects = append(effects, e)
		c.rec.ops = append(c.rec.ops, recordedOp{do: op.Do, key: op.Key, value: value, known: true, effective: e.Kind != command.EffectNone})
	}
	for range maxRounds {
		votes, err := c.node.transact(t, c.node.partsWithCopies(effects))
		if err != nil {
			return err
		}
		committed := true
		for _, v := range votes {
			switch {
			case v.Yes():
				continue
			case v.Err != nil:
				t.w.fail("a write to the reference table failed: %v", v.Err)
				return errConflict
			case v.Rejection == nil:
				return errConflict
			case v.Rejection.Reason == command.LayoutOld:
				t.w.eventCounts["writes without a new copy"]++
				c.node.refreshCatalog(t)
			case v.Rejection.Reason == command.WrongPartition:
				c.node.refreshCatalog(t)
			}
			committed = false
		}
		if committed {
			return nil
		}
	}
	return errGivenUp
}

// evaluateOriginal returns the effect that an operation would have on the original of a row.
func (c *client) evaluateOriginal(t *task, op opPlan, value int64) (command.Effect, error) {
	ref := &t.w.reference
	target := command.Target{ID: ref.id(op.Key)}
	write := &command.Write{Kind: command.Delete, Table: ref.table.ID, Schema: ref.table.Version}
	switch v := datum.NewText(element(value)); op.Do {
	case doCreate:
		write.Kind, write.Conflict = command.Create, command.ConflictSkips
		target.Row = datum.AppendRow(nil, []datum.Datum{datum.NewInt(int64(op.Key)), v})
	case doAppend:
		write.Kind, write.PushdownExpr, write.Context.Params = command.Update, programs.append, []datum.Datum{v}
	}
	write.Targets = []command.Target{target}
	for range maxRounds {
		home := c.node.catalog.Home(ref.table, target.ID).Partition
		got, err := c.node.evaluate(t, home, &command.EvaluateRequest{Write: write, View: command.StateView{Track: true}})
		switch {
		case err != nil:
			return command.Effect{}, errGivenUp
		case got.Rejection != nil:
			c.node.refreshCatalog(t)
		case got.Err != nil || len(got.Effects) != 1:
			t.w.fail("evaluate returned %d effects for a row of the reference table: %v", len(got.Effects), got.Err)
			return command.Effect{}, errConflict
		default:
			return got.Effects[0], nil
		}
	}
	return command.Effect{}, errGivenUp
}

// partsWithCopies returns the parts of a commit with the given effects on originals, and with the same writes to the
// copies in all partitions of the node's catalog.
func (n *node) partsWithCopies(effects []command.Effect) (parts []command.ParticipantPart) {
	table := n.w.reference.table
	for _, p := range n.allPartitions() {
		part := command.TransactionPart{Tables: []command.TableVersion{{Table: table.ID, Schema: table.Version}, {Table: table.ID.Copies(), Schema: table.Version}}}
		for _, e := range effects {
			if n.catalog.Home(table, e.ID).Partition == p {
				part.Effects = append(part.Effects, e)
			}
			if e.Kind != command.EffectNone {
				part.Effects = append(part.Effects, command.Effect{Target: command.Target{ID: e.ID.CopyIn(p), Row: e.Row}, Kind: e.Kind, Revision: object.AnyRevision})
			}
		}
		if len(part.Effects) > 0 {
			parts = append(parts, command.ParticipantPart{Partition: p, Part: part})
		}
	}
	return parts
}

// checkReferenceTable checks that all copies equal the originals, and that the reads of all copies and the writes have
// one serial order that respects real time.
func (w *world) checkReferenceTable() {
	ref := &w.reference
	if ref.table == nil {
		return
	}
	originals := make(modelState, referenceKeys)
	for _, g := range w.raftGroups[1:] {
		for k, list := range w.finalReferenceRows(g, ref.table.ID) {
			if list != nil {
				originals[k] = list
			}
		}
	}
	for _, g := range w.raftGroups[1:] {
		if copied := w.finalReferenceRows(g, ref.table.ID.Copies()); copied.String() != originals.String() {
			w.fail("the copy of the reference table in %s is %s, but the original is %s", g, copied, originals)
		}
	}
	last := &txnRecord{client: len(w.plan.Clients), invoke: w.now + 1, complete: w.now + 2, outcome: checker.Committed, note: "final state"}
	for k, list := range originals {
		last.ops = append(last.ops, recordedOp{do: doRead, key: k, known: true, effective: list != nil, list: list})
	}
	records := append(ref.records, last)
	if found, decided, longest := findSerialOrder(records, make(modelState, referenceKeys)); !decided {
		w.eventCounts["undecided"]++
	} else if !found {
		w.fail("reference table: %s", explainSerial(records, longest))
	}
}

// finalReferenceRows returns the rows that a partition has in the reference table or in its copy table.
func (w *world) finalReferenceRows(g *raftGroup, table object.TableID) modelState {
	query := g.leader.machine.(*state.Machine).Begin(&command.Read{
		Table: table, Schema: w.reference.table.Version, Spans: []command.Span{command.TableSpan(table)}, PushdownExpr: programs.read, Limit: -1,
	})
	if err := query.Pin(); err != nil {
		w.fail("%v", err)
		return nil
	}
	chunk, err := readAllChunks(query)
	if err != nil || chunk.Rejection != nil || chunk.Err != nil {
		w.fail("final scan of the reference table in %s failed: %v %+v", g, err, chunk)
		return nil
	}
	return w.referenceRows(chunk)
}
