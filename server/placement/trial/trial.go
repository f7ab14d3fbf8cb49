package trial

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

const (
	// maxUnits limits the rows that a trial places.
	maxUnits = 2048
	// rowsPerCall is the size of a request to a policy, which is about that of a small INSERT.
	rowsPerCall = 16
	// parallelReads limits the concurrent reads of single rows.
	parallelReads = 16
)

// Rows reads the rows of tables. First must be safe for concurrent use.
type Rows interface {
	// First returns the first row that a partition has in a span of t, or nil if it has none.
	First(ctx context.Context, t *catalog.Table, p object.PartitionID, span command.Span) ([]datum.Datum, error)
	// Sample returns about n rows of t.
	Sample(ctx context.Context, t *catalog.Table, n int) ([][]datum.Datum, error)
}

// Version is one version of the policy.
type Version interface {
	// Place returns the partition that each row of the request would get.
	Place(ctx context.Context, request routing.PlacementRequest) ([]object.PartitionID, error)
	// Score describes the calls of Place so far.
	Score() plan.PolicyScore
}

// Input holds everything that a trial needs.
type Input struct {
	Catalog            *catalog.Snapshot
	Policy             string
	Samples            []workload.Sample // oldest first
	Rows               Rows
	Running, Candidate Version
}

// unit is a row or a placement group, together with the row that stands for it.
type unit struct {
	id    object.ID      // the directory ID
	table *catalog.Table // the table of row
	row   []datum.Datum  // nil if the unit does not exist any more
}

// trial holds the state of one Run.
type trial struct {
	Input
	// tables lists the tables whose rows the policy is asked about, oldest first. Following tables are not among them.
	tables       []*catalog.Table
	units        map[object.ID]*unit
	transactions []*workload.Sample // the samples that are replayed
}

// Run compares the two versions of a policy.
func Run(ctx context.Context, in Input) (*plan.PolicyTrial, error) {
	t, out := &trial{Input: in, units: make(map[object.ID]*unit)}, new(plan.PolicyTrial)
	for _, id := range slices.Sorted(in.Catalog.Tables.Keys()) {
		if table := in.Catalog.Tables.Get(id); t.usesPolicy(table) {
			if out.Tables = append(out.Tables, table.Name); table.Placement.Follow == 0 {
				t.tables = append(t.tables, table)
			}
		}
	}
	if err := t.readUsedUnits(ctx, t.chooseTransactions()); err != nil {
		return nil, err
	}
	if err := t.readOtherUnits(ctx); err != nil {
		return nil, err
	}
	running, err := t.score(ctx, in.Running, &out.Running)
	if err != nil {
		return nil, err
	}
	candidate, err := t.score(ctx, in.Candidate, &out.Candidate)
	if err != nil {
		return nil, err
	}
	for id, p := range running {
		if candidate[id] != p {
			out.Changed++
		}
	}
	out.Rows, out.Transactions = len(running), len(t.transactions)
	out.SinglePartition = t.share(func(s *workload.Sample) bool { return len(s.Partitions) == 1 })
	return out, nil
}

func (t *trial) usesPolicy(table *catalog.Table) bool {
	return table != nil && table.Placement.IsPlugin && table.Placement.Policy == t.Policy
}

// unitOf returns the directory ID of the unit that an access used. It returns "" unless the policy places that unit.
func (t *trial) unitOf(a *workload.Access) object.ID {
	if len(a.ID) == 0 || a.Partition == 0 {
		return ""
	}
	id := t.Catalog.DirectoryID(object.ID(a.ID))
	if t.usesPolicy(t.Catalog.Groups.Get(id.Table())) {
		return id
	}
	if table := t.Catalog.Tables.Get(id.Table()); t.usesPolicy(table) && !table.Grouped() && !a.Search {
		return id
	}
	return ""
}

// chooseTransactions selects the most recent samples that use the policy's tables, for as long as their units fit into
// the trial. It returns the last known partition of each unit.
func (t *trial) chooseTransactions() map[object.ID]object.PartitionID {
	used := make(map[object.ID]object.PartitionID)
	for i := len(t.Samples) - 1; i >= 0 && len(used) < maxUnits; i-- {
		s := &t.Samples[i]
		if !slices.ContainsFunc(s.Accesses, func(a workload.Access) bool { return t.usesPolicy(t.Catalog.TableByOID(a.Table)) }) {
			continue
		}
		t.transactions = append(t.transactions, s)
		for j := range s.Accesses {
			if id := t.unitOf(&s.Accesses[j]); id != "" && used[id] == 0 {
				used[id] = s.Accesses[j].Partition
			}
		}
	}
	return used
}

// readUsedUnits reads a row of each of the given units.
func (t *trial) readUsedUnits(ctx context.Context, used map[object.ID]object.PartitionID) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	slots := make(chan struct{}, parallelReads)
	for id, p := range used {
		if slots <- struct{}{}; ctx.Err() != nil {
			break
		}
		u := &unit{id: id}
		t.units[id] = u
		running.Go(func() {
			defer func() { <-slots }()
			if err := t.readRow(ctx, u, p); err != nil {
				cancel(err)
			}
		})
	}
	running.Wait()
	maps.DeleteFunc(t.units, func(_ object.ID, u *unit) bool { return u.row == nil })
	return context.Cause(ctx)
}

// readRow finds the row that stands for a unit. For a placement group, that is the first row of the oldest table that
// has any, because such a row probably created the group.
func (t *trial) readRow(ctx context.Context, u *unit, p object.PartitionID) (err error) {
	for _, table := range t.tables {
		if cmp.Or(table.Placement.Group.ID, table.ID) != u.id.Table() {
			continue
		}
		u.table = table
		if u.row, err = t.Rows.First(ctx, table, p, command.GroupSpan(table.ID, u.id)); err != nil || u.row != nil {
			break
		}
	}
	return err
}

// readOtherUnits adds sampled rows of each table, until there are maxUnits units.
func (t *trial) readOtherUnits(ctx context.Context) error {
	for i, table := range t.tables {
		quota := (maxUnits - len(t.units)) / (len(t.tables) - i)
		if quota <= 0 {
			continue
		}
		rows, err := t.Rows.Sample(ctx, table, quota)
		if err != nil {
			return err
		}
		key := make([]datum.Datum, len(table.PrimaryKey))
		for _, row := range rows {
			for n, c := range table.PrimaryKey {
				key[n] = row[c]
			}
			id, err := plan.KeyOf(table, key)
			if err != nil {
				return err
			}
			if id = table.DirectoryID(id); t.units[id] == nil && len(t.units) < maxUnits {
				t.units[id] = &unit{id: id, table: table, row: row}
			}
		}
	}
	return nil
}

// score has one version place all units, and returns their partitions.
func (t *trial) score(ctx context.Context, v Version, score *plan.PolicyScore) (map[object.ID]object.PartitionID, error) {
	byTable := make(map[*catalog.Table][]*unit)
	for _, id := range slices.Sorted(maps.Keys(t.units)) {
		u := t.units[id]
		byTable[u.table] = append(byTable[u.table], u)
	}
	placed, counts, largest := make(map[object.ID]object.PartitionID), make(map[object.PartitionID]int), 0
	for _, table := range t.tables {
		for units := range slices.Chunk(byTable[table], rowsPerCall) {
			request := routing.PlacementRequest{Table: table, Labels: t.Catalog}
			for _, u := range units {
				request.Rows, request.Homes = append(request.Rows, u.row), append(request.Homes, t.Catalog.Home(table, u.id).Partition)
			}
			partitions, err := v.Place(ctx, request)
			if err != nil {
				return nil, err
			}
			for i, p := range partitions {
				placed[units[i].id] = p
				counts[p]++
				largest = max(largest, counts[p])
			}
		}
	}
	*score = v.Score()
	score.LargestPartition = float64(largest) / float64(max(len(placed), 1))
	score.SinglePartition = t.share(func(s *workload.Sample) bool { return t.usesOnePartition(s, placed) })
	return placed, nil
}

// usesOnePartition reports whether a transaction would use a single partition if units were placed as given.
func (t *trial) usesOnePartition(s *workload.Sample, placed map[object.ID]object.PartitionID) bool {
	if len(t.Catalog.Partitions) == 1 {
		return true
	}
	if s.Truncated && len(s.Partitions) > 1 { // the accesses that are missing may be the ones that cross
		return false
	}
	var only object.PartitionID
	for i := range s.Accesses {
		a := &s.Accesses[i]
		if s.IsPortable(a, t.Catalog) {
			continue
		}
		p := cmp.Or(placed[t.unitOf(a)], a.Partition)
		if only = cmp.Or(only, p); p == 0 || p != only {
			return false
		}
	}
	return true
}

// share returns the weighted share of the replayed transactions that satisfy a condition.
func (t *trial) share(condition func(*workload.Sample) bool) float64 {
	var matching, all float64
	for _, s := range t.transactions {
		if all += s.Weight; condition(s) {
			matching += s.Weight
		}
	}
	return matching / max(all, 1)
}
