package advisor

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
)

// The unit of work is the CPU time that a leader spends on one request. See "The work of the busiest node" in DESIGN.md.
const (
	// sessionWork is the work of the client's node for each statement, and again for each request.
	sessionWork = 0.5
	// applyWork is the work of each replica for one log entry.
	applyWork = 0.5
	// rowWork is the work of examining one row.
	rowWork = 1.0 / 40
	// maxSharedWrites is the share of writing transactions up to which followers serve reads.
	maxSharedWrites = 0.01
)

// partitionUse is one statement's use of a partition. Partition 0 stands for all partitions.
type partitionUse struct {
	statement int
	partition object.PartitionID
	writes    bool
}

// workTally adds up the work that transactions cause on the nodes.
type workTally struct {
	snap       *catalog.Snapshot
	partitions []object.PartitionID
	rows       float64 // see Input.RowsRead

	transactions, writes, statements float64
	sessions                         float64
	leading, applying                map[object.PartitionID]float64
}

func newWorkTally(s *schema) *workTally {
	return &workTally{
		snap: s.catalog, partitions: s.catalog.PartitionIDs(), rows: s.rowsRead,
		leading: make(map[object.PartitionID]float64), applying: make(map[object.PartitionID]float64),
	}
}

// observe counts a transaction as it was recorded.
func (w *workTally) observe(s *workload.Sample) {
	uses := make([]partitionUse, len(s.Accesses))
	for i := range s.Accesses {
		a := &s.Accesses[i]
		uses[i] = partitionUse{a.Statement, a.Partition, a.Kind != workload.Read}
	}
	w.add(s, uses)
}

// add counts a transaction with the given uses, which may repeat.
func (w *workTally) add(s *workload.Sample, uses []partitionUse) {
	requests, written, statements := make(map[partitionUse]float64), make(map[object.PartitionID]bool), make(map[int]bool)
	for _, u := range uses {
		partitions, count := []object.PartitionID{u.partition}, 1.0
		if u.partition == 0 { // a snapshot precedes the search
			partitions, count = w.partitions, 2
		}
		statements[u.statement] = true
		for _, p := range partitions {
			key := partitionUse{statement: u.statement, partition: p}
			requests[key] = max(requests[key], count)
			if u.writes && u.partition != 0 {
				written[p] = true
			}
		}
	}
	w.transactions += s.Weight
	w.statements += s.Weight * float64(len(statements))
	w.sessions += s.Weight * sessionWork * float64(len(statements))
	for r, count := range requests {
		w.sessions += s.Weight * sessionWork * count
		w.leading[r.partition] += s.Weight * (count + rowWork*w.rows/float64(len(requests)))
	}
	if s.Writes() {
		w.writes += s.Weight
	}
	entries := float64(min(len(written), 2)) // two-phase commit takes two in each partition
	for p := range written {
		w.leading[p] += s.Weight * entries
		w.applying[p] += s.Weight * entries * applyWork
	}
}

// busiest returns the work of the busiest node for each statement. It assumes that the clients and the partitions are spread over
// the nodes as evenly as possible.
func (w *workTally) busiest() float64 {
	nodes := float64(max(w.snap.Cluster.ActiveNodes(), 1))
	replicas := min(float64(max(w.snap.Cluster.Settings.ReplicationFactor, 1)), nodes)
	readers := 1.0
	if w.writes < maxSharedWrites*w.transactions {
		readers = replicas
	}
	var total, heaviest float64
	for _, p := range w.partitions {
		total += w.leading[p] + replicas*w.applying[p]
		heaviest = max(heaviest, w.leading[p]/readers+w.applying[p])
	}
	return (max(total/nodes, heaviest) + w.sessions/nodes) / w.statements
}

// compareWork sets the work in p, for the transactions as they ran and under a layout.
func (r *report) compareWork(p *Prediction, l layout) {
	current, predicted, m := newWorkTally(r.schema), newWorkTally(r.schema), newModel(r.schema, l)
	var uses []partitionUse
	for _, tx := range r.history.transactions {
		current.observe(tx.Sample)
		visits := m.trace(tx)
		uses = slices.Grow(uses[:0], len(visits))
		for i := range visits {
			v := &visits[i]
			uses = append(uses, partitionUse{v.access.Statement, v.partition(r.schema.catalog), v.access.writes()})
		}
		predicted.add(tx.Sample, uses)
	}
	predicted.statements = current.statements // the model omits those that read only reference tables
	p.CurrentWork, p.PredictedWork = current.busiest(), predicted.busiest()
}
