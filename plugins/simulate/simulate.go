package simulate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/observe/trace"
	"github.com/ssmr/ssmr/plugins/placement"
)

// Config selects the workload to replay and the policies to compare.
type Config struct {
	// Traces lists the trace files, which are merged in timestamp order. Required.
	Traces []string
	// Candidate is the policy to evaluate. Required.
	Candidate PolicyChoice
	// Baseline is the policy to compare with. If it is nil, the policies recorded in the trace are used.
	Baseline *PolicyChoice
	// Tables names the tables on which the candidate and the baseline policy are compared; other tables keep their
	// recorded policies. If it is empty, the policies are compared on all tables.
	Tables []string
	// Partitions is the number of partitions to simulate. 0 means the number in the trace.
	Partitions int
	// Labels holds partition labels, by partition ID, to add to those in the trace.
	Labels map[uint32]map[string]string
	// Deadline is the time limit of a plugin call. Default: 50 ms.
	Deadline time.Duration
	Env      []string     // see host.Config
	Logger   *slog.Logger // receives plugin output; nil discards it
}

// maxPartitions limits the partitions of a simulation.
const maxPartitions = 1024

func (c Config) withDefaults() (Config, error) {
	switch {
	case len(c.Traces) == 0:
		return c, errors.New("a trace file is required")
	case c.Candidate.Policy == "":
		return c, errors.New("a policy is required")
	case c.Partitions < 0 || c.Partitions > maxPartitions:
		return c, fmt.Errorf("invalid number of partitions %d: must be between 1 and %d", c.Partitions, maxPartitions)
	}
	if c.Deadline == 0 {
		c.Deadline = 50 * time.Millisecond
	}
	return c, nil
}

// Run replays the traces. It returns an error only if the simulation cannot run; failures of the policies appear in
// the report.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	in, err := openTraces(cfg.Traces)
	if err != nil {
		return nil, err
	}
	defer in.close()
	candidate, err := openPolicy(ctx, &cfg, cfg.Candidate)
	if err != nil {
		return nil, err
	}
	defer candidate.close()
	r := &replayer{cfg: cfg, report: &Report{Traces: cfg.Traces}}
	r.clusters[0] = newSimulatedCluster(r.selectorFor(cfg.Candidate, candidate, true), cfg.Candidate.TableOptions)
	if cfg.Baseline == nil {
		r.clusters[1] = newSimulatedCluster(r.selectRecorded, nil)
	} else {
		other, err := openPolicy(ctx, &cfg, *cfg.Baseline)
		if err != nil {
			return nil, err
		}
		defer other.close()
		r.clusters[1] = newSimulatedCluster(r.selectorFor(*cfg.Baseline, other, false), cfg.Baseline.TableOptions)
	}
	for {
		line, region, err := in.nextLine()
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		if line == nil {
			break
		}
		if err := r.replayLine(ctx, line, region); err != nil {
			return nil, err
		}
	}
	if r.report.Commands == 0 {
		return nil, errors.New("trace contains no commands")
	}
	return r.finish()
}

// replayer feeds one workload to two simulated clusters.
type replayer struct {
	cfg      Config
	clusters [2]*simulatedCluster // the candidate's and the baseline's
	report   *Report
	first    time.Time
	// oldFormat means that a recording has version 1, which lacks index entries and the partitions of accesses.
	oldFormat bool
	// rejection explains why the candidate rejected the first table that it rejected.
	rejection error
}

// newSimulatedCluster returns an empty cluster. tableOptions are the options that the selector applies.
func newSimulatedCluster(choose policySelector, tableOptions map[string]string) *simulatedCluster {
	w := &simulatedCluster{
		choose: choose, tables: make(map[uint32]*simulatedTable), tablesByOID: make(map[uint32]*simulatedTable), unknownGroups: make(map[string]int64),
		objects: make(map[string]*simulatedObject), units: make(map[string]*placementUnit), policies: make(map[string]string),
	}
	for name := range tableOptions {
		if strings.Contains(name, "placement.") {
			w.rows = make(knownRows)
		}
	}
	return w
}

// policySelector returns the layout and the policy of a table.
type policySelector func(ctx context.Context, t *trace.Table) (tableChoice, error)

// selectorFor returns a selector that places tables with policy p. If p rejects a table's options, the table keeps
// its recorded policy. The rejection is an error instead if Config.Tables or an option names the table explicitly.
func (r *replayer) selectorFor(c PolicyChoice, p simulatedPolicy, candidate bool) policySelector {
	return func(ctx context.Context, t *trace.Table) (out tableChoice, err error) {
		given, own := optionsFor(t.Name, c.TableOptions)
		if len(r.cfg.Tables) > 0 && !slices.Contains(r.cfg.Tables, t.Name) && !own {
			return r.selectRecorded(ctx, t)
		}
		options := placement.Options{}
		if t.Placement.Policy == p.name() {
			maps.Copy(options, t.Placement.Options)
		}
		maps.Copy(options, given)
		if out.layout, err = takeLayout(t, options); err == nil && !out.replicated && out.follow == nil {
			out.policy = p
			out.tablePolicy, err = p.configure(ctx, options, out.describe(t))
		}
		var wrong *placement.OptionError
		if errors.As(err, &wrong) && len(r.cfg.Tables) == 0 && !own {
			if candidate && r.rejection == nil {
				r.rejection = fmt.Errorf("table %s: %w; set it with --table-option [<table>:]%s=<value>", t.Name, err, wrong.Option)
			}
			note := fmt.Sprintf("table %s keeps its recorded policy because %s rejects it: %v", t.Name, p.name(), err)
			out, err = r.selectRecorded(ctx, t)
			out.note = strings.TrimSuffix(note+"; "+out.note, "; ")
			return out, err
		}
		if err == nil && candidate {
			r.report.appendUnique(&r.report.Tables, t.Name)
		}
		return out, err
	}
}

// selectRecorded is the selector that keeps the placement in the trace. It takes the objects' partitions from the trace
// if the trace has them and their number is unchanged. Otherwise it must run the recorded policy.
//
// A recorded plugin cannot be run, because a trace does not contain executables. In that case selectRecorded returns
// an error if the table is part of the comparison, and substitutes the hash policy otherwise.
func (r *replayer) selectRecorded(ctx context.Context, t *trace.Table) (out tableChoice, err error) {
	out.layout, out.asRecorded = recordedLayout(t), !r.oldFormat && r.cfg.Partitions == 0
	name, options := t.Placement.Policy, placement.Options(t.Placement.Options)
	switch {
	case out.replicated || out.follow != nil:
		return out, nil
	case out.asRecorded || t.Placement.Slot != nil:
		out.autoSlot = t.Placement.Slot
		out.policy = recordedPolicy{newBuiltinPolicy("hash"), name}
		out.static, out.columns = true, t.Placement.Columns
		return out, nil
	case t.Placement.Program && slices.Contains(r.report.Tables, t.Name):
		return out, fmt.Errorf("table was placed by plugin %s, which is not in the trace: specify it with --against", name)
	case t.Placement.Program:
		out.note = fmt.Sprintf("table %s is simulated with the hash policy because its plugin %s is not in the trace", t.Name, name)
		name, options = "hash", nil
	}
	if out.policy = newBuiltinPolicy(name); out.policy == nil {
		return out, fmt.Errorf("table was placed by unknown policy %s", name)
	}
	out.tablePolicy, err = out.policy.configure(ctx, options, out.describe(t))
	return out, err
}

// replayLine applies one line of the trace to both clusters. region is that of the node that recorded the line.
func (r *replayer) replayLine(ctx context.Context, l *trace.Line, region string) error {
	switch {
	case l.Trace != nil && l.Trace.Version == trace.MinVersion:
		r.oldFormat = true
		r.report.appendUnique(&r.report.Notes, "the trace is from an older server and lacks index entries and foreign key checks, so the shares may be too high")
	case l.Table != nil:
		if err := checkTable(l.Table); err != nil {
			return fmt.Errorf("table %s: %w", l.Table.Name, err)
		}
		for _, w := range r.clusters {
			if err := w.setTable(ctx, l.Table); err != nil {
				return err
			}
		}
	case len(l.Partitions) > maxPartitions:
		return fmt.Errorf("trace has more than %d partitions", maxPartitions)
	case l.Partitions != nil:
		r.updatePartitions(l.Partitions)
	case l.Dropped > 0:
		r.report.Dropped += l.Dropped
	case l.Touches != nil:
		if len(r.clusters[0].partitions) == 0 {
			if r.cfg.Partitions == 0 {
				return errors.New("trace does not record the number of partitions: specify it with --partitions")
			}
			r.updatePartitions(nil)
		}
		if r.first.IsZero() {
			r.first = l.At
		}
		r.report.Duration = max(r.report.Duration, l.At.Sub(r.first))
		r.report.Commands++
		r.report.OmittedAccesses += int64(l.More)
		for _, w := range r.clusters {
			c, err := w.translate(l, region)
			if err != nil {
				return err
			}
			if err := w.replayCommand(ctx, c); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkTable rejects the descriptions that no server writes, and that the simulation cannot handle.
func checkTable(t *trace.Table) error {
	switch p := &t.Placement; {
	case len(t.Key) == 0:
		return errors.New("trace does not name the key's columns")
	case !slices.Equal(p.Group, t.Key[:min(len(p.Group), len(t.Key))]):
		return errors.New("key does not start with the placement group's columns")
	case !containsAll(t.Key, p.Columns):
		return errors.New("key does not contain the hashed columns")
	}
	return nil
}

// updatePartitions applies a partitions line of the trace. If Config.Partitions is set, it ignores the recorded number
// of partitions and their hash slots, and gives each partition its own Raft group.
func (r *replayer) updatePartitions(recorded []trace.Partition) {
	for _, w := range r.clusters {
		for len(w.partitions) < cmp.Or(r.cfg.Partitions, len(recorded)) {
			id := uint32(len(w.partitions) + 1)
			w.partitions = append(w.partitions, placement.Partition{ID: id, Labels: r.cfg.Labels[id], RaftGroup: id})
			w.out.Partitions, w.rates = append(w.out.Partitions, PartitionLoad{ID: id}), append(w.rates, decayingRate{})
		}
		for _, p := range recorded {
			if known := w.partition(p.ID); known != nil {
				known.Closed = p.Closed
				known.Labels = maps.Clone(p.Labels)
				if known.Labels == nil {
					known.Labels = make(map[string]string)
				}
				maps.Copy(known.Labels, r.cfg.Labels[p.ID])
				if r.cfg.Partitions > 0 || r.oldFormat {
					continue
				}
				known.RaftGroup = p.RaftGroup
				for slot := range min(8*len(p.Slots), len(w.slots)) {
					if p.Slots[slot/8]&(1<<(slot%8)) != 0 {
						w.slots[slot] = p.ID
					}
				}
			}
		}
	}
}

// finish builds the report.
func (r *replayer) finish() (*Report, error) {
	out := r.report
	switch {
	case len(out.Tables) > 0:
	case r.rejection != nil:
		return nil, fmt.Errorf("the policy rejects every table, starting with %w", r.rejection)
	default:
		return nil, errors.New("no table is placed by the policy: the trace contains none of the selected tables")
	}
	if err := r.checkOptionTables(); err != nil {
		return nil, err
	}
	for i, w := range r.clusters {
		w.finish(out.Commands)
		for _, note := range w.notes {
			out.appendUnique(&out.Notes, note)
		}
		out.Outcomes[i] = w.out
	}
	for name, o := range r.clusters[0].objects {
		if other := r.clusters[1].objects[name]; other != nil && other.unit.partition != o.unit.partition {
			out.PlacedDifferently++
		}
	}
	return out, nil
}

// checkOptionTables rejects an option for a table that is not in the trace.
func (r *replayer) checkOptionTables() error {
	known := make(map[string]bool)
	for _, t := range r.clusters[0].tables {
		known[t.Name] = true
	}
	for _, c := range []*PolicyChoice{&r.cfg.Candidate, cmp.Or(r.cfg.Baseline, &PolicyChoice{})} {
		for name := range c.TableOptions {
			if table, _, found := strings.Cut(name, ":"); found && !known[table] {
				return fmt.Errorf("option %s is for table %s, which is not in the trace", name, table)
			}
		}
	}
	return nil
}

// finish computes the outcome's derived statistics from its counters.
func (w *simulatedCluster) finish(commands int64) {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(w.policies)) {
		names = append(names, name+" "+w.policies[name])
	}
	w.out.Policy = strings.Join(names, ", ")
	for _, table := range slices.Sorted(maps.Keys(w.unknownGroups)) {
		w.notes = append(w.notes, fmt.Sprintf("the trace does not show the placement group for %d accesses to table %s, so the share may be too low; "+
			"record the inserts of the rows and their parents, too", w.unknownGroups[table], table))
	}
	w.out.SinglePartitionShare = ratio(w.out.SinglePartitionCommands, commands)
	w.out.MeanPartitions = ratio(w.touched, commands)
	if w.out.Calls > 0 {
		w.out.Mean = Latency(w.spent) / Latency(w.out.Calls)
	}
	var largest int64
	for i, p := range w.partitions {
		load := &w.out.Partitions[i]
		load.Objects, load.Bytes = p.Objects, p.Bytes
		largest = max(largest, load.Commands)
	}
	w.out.Busiest = ratio(largest*int64(len(w.partitions)), w.touched)
}
