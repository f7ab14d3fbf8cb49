package scans

import (
	"context"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/program"
	"github.com/ssmr/ssmr/planner/execute/recording"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// This file runs a query as a program, and reads its tables from one replica on this node. See "Programs" in ../DESIGN.md.

// programRun is a program's execution. It implements program.Tables.
type programRun struct {
	sc        *Scanner
	program   *program.Program
	state     command.LocalState
	partition object.PartitionID
	catalog   *catalog.Snapshot
	// reads lists the reads so far. They count only if the program does not decline.
	reads []localRead
	// tenant holds the first parents whose placement group was found.
	tenant parentGroup
}

// localRead describes a read of a program for the statistics and the workload sample.
type localRead struct {
	scan    *plan.Scan // nil for a read of index entries or parents
	keys    plan.ResolvedKeys
	scanned int64
	sample  recording.Command    // zero unless the statement is sampled
	spans   []command.Span       // for the sample
	lookup  *command.IndexLookup // for the sample
}

var programRunPool = sync.Pool{New: func() any { return new(programRun) }}

// TryProgram computes the result of a short query from a replica on this node. If it returns false, the attempt has had no effect,
// and the statement must still be executed.
func (sc *Scanner) TryProgram(ctx context.Context) bool {
	if !sc.suitsProgram() {
		return false
	}
	pool := program.PoolOf(sc.Plan)
	if !pool.ShouldTry() {
		return false
	}
	partition, guessed := sc.SolePartition(ctx)
	if partition == 0 && sc.readsOnlyCopies() {
		partition = sc.localPartition()
	}
	if partition == 0 {
		return false
	}
	state := sc.svc.deps.Partitions.PinLocal(ctx, partition)
	if state == nil {
		return false
	}
	r := programRunPool.Get().(*programRun)
	defer r.free()
	*r = programRun{sc: sc, program: pool.Get(), state: state, partition: partition, catalog: sc.svc.deps.Catalog.Catalog(), reads: r.reads}
	params, locality := sc.Env.Params, *sc.Locality()
	sc.Locality().NoteID(r.catalog, guessed)
	sc.ReserveOuterParams()
	sc.local = r
	err := r.program.Run(&sc.Run, r)
	sc.local = nil
	if err != nil {
		r.program.Close()
		sc.Reset()
		sc.Meter.Forget() // the general path must pass the rate limit itself
		sc.Env.Params, *sc.Locality() = params, locality
		sc.svc.programsDeclined.Add(1)
		return false
	}
	r.count()
	sc.result.program = r.program
	sc.Rows = &sc.result
	return true
}

// suitsProgram reports whether a client's statement reads the latest state, and may compute its whole result at once.
func (sc *Scanner) suitsProgram() bool {
	return sc.Settings.Rules.Enabled(rule.Program) && sc.readsLatestAtOnce() && !sc.Settings.Internal && sc.Purpose == stmt.Ordinary &&
		!slices.ContainsFunc(sc.Plan.Tables, sc.Tx.Wrote)
}

func (r *programRun) free() {
	r.state.Close()
	clear(r.reads)
	*r = programRun{reads: r.reads[:0]}
	programRunPool.Put(r)
}

// Read implements program.Tables.
func (r *programRun) Read(s *plan.Scan, request *command.LocalScan, limit int64) error {
	sc := r.sc
	keys, err := sc.Resolve(s.Access, false)
	if err != nil {
		return err
	}
	if err := sc.Meter.Admit(sc.Env.Context(), s.Table, &keys); err != nil {
		return err
	}
	sc.Locality().NoteKeys(s.Table, &keys)
	table, stored := s.Table, keys
	if sc.readsCopy(s) {
		table, stored = sc.inLocalCopy(table, keys)
	}
	request.LocalObjects = command.LocalObjects{Limit: limit}
	if len(stored.Spans) > 0 {
		request.Lookup = sc.ResolveLookup(s.Access)
		if request.AfterInSpan, err = sc.limitOfEachSpan(s, request.Lookup); err != nil {
			return err
		}
		if s.Program.Distinct || len(s.Program.Aggregates)+len(s.Program.GroupBy) > 0 {
			request.AfterInSpan = 0
		}
	}
	return r.scan(localRead{scan: s, keys: keys}, table, &stored, request)
}

// scan executes a request for the given objects of t.
func (r *programRun) scan(read localRead, t *catalog.Table, keys *plan.ResolvedKeys, request *command.LocalScan) (err error) {
	if len(keys.IDs)+len(keys.Spans) == 0 {
		r.reads = append(r.reads, read)
		return nil
	}
	request.Table, request.Schema, request.IDs, request.Spans, request.ColocatedKey = t.ID, t.Version, keys.IDs, keys.Spans, keys.ColocatedKey
	switch {
	case r.sc.Tx.Wrote(t):
		return command.ErrDeclined
	case r.hasWhole(t):
		request.Layout = r.catalog.Layout()
	case len(keys.IDs) > 0 || keys.Home:
		request.Home = true
	default:
		return command.ErrDeclined
	}
	if r.sc.Stats.Recording() != nil {
		if err := r.describe(&read, t, keys, request.Lookup); err != nil {
			return err
		}
	}
	at := len(r.reads) // the scan may cause other reads
	r.reads = append(r.reads, read)
	err = r.state.Scan(request)
	r.reads[at].scanned = request.Scanned
	return err
}

// hasWhole reports whether all rows of t are in the program's partition.
func (r *programRun) hasWhole(t *catalog.Table) bool {
	if !t.Placement.IsAuto() {
		return len(r.catalog.Partitions) == 1
	}
	parts := r.catalog.PartitionsOf(t)
	return len(parts) == 1 && parts[0] == r.partition
}

// describe prepares a read for the workload sample.
func (r *programRun) describe(read *localRead, t *catalog.Table, keys *plan.ResolvedKeys, lookup *command.IndexLookup) error {
	read.sample, read.spans, read.lookup = recording.Command{Table: t, Unbound: true}, keys.AsSpans(), lookup
	if read.scan == nil {
		return nil
	}
	params, err := r.sc.ParamsOf(&read.scan.Program)
	read.sample.PushdownExpr, read.sample.Params = read.scan.Program.Encoded, slices.Clone(params)
	return err
}

// readByIDs is an objectReader for the program's state.
func (r *programRun) readByIDs(_ context.Context, t *catalog.Table, columns []int, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	ids = slices.DeleteFunc(slices.Clone(ids), func(id object.ID) bool { return id == "" })
	slices.Sort(ids)
	columns = slices.Concat(t.PrimaryKey, columns)
	request := &command.LocalScan{Expr: &noPushdown, Env: &r.sc.Env, Columns: columnSetOf(columns), Row: make([]datum.Datum, len(t.Columns)+len(catalog.SystemColumns))}
	found := make(map[object.ID][]datum.Datum, len(ids))
	request.Visit = func() error {
		found[request.ID.Original()] = pick(request.Row, columns)
		return nil
	}
	return found, r.scan(localRead{}, t, &plan.ResolvedKeys{IDs: slices.Compact(ids)}, request)
}

var noPushdown command.PushdownExpr

// count adds the reads of a program that has finished to the statistics and the workload sample.
func (r *programRun) count() {
	sc, parts := r.sc, []object.PartitionID{r.partition}
	rule.Program.Record()
	sc.svc.programs.Add(1)
	for i := range r.reads {
		read := &r.reads[i]
		sc.Stats.RecordScanned(read.scanned)
		if s := read.scan; s != nil {
			sc.NoteAccess(s.Table, &read.keys)
			sc.CountScan(s.Access, &s.Program).Add(read.scanned)
		}
		if read.sample.Table != nil {
			sc.Stats.Recording().Begin(read.sample).Search(read.spans, read.lookup, parts)
		}
	}
	sc.Stats.RecordPartitions(parts)
}

// programRows is the result of a program.
type programRows struct{ program *program.Program }

// Next implements operator.Rows.
func (r *programRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.program == nil {
		return nil, false, nil
	}
	return r.program.Next(ctx)
}

// Close implements operator.Rows.
func (r *programRows) Close() {
	if r.program != nil {
		r.program.Close()
		r.program = nil
	}
}
