package simulate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/trace"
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

// maxPartitions is the upper limit of Config.Partitions.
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
	r.clusters[0] = newSimulatedCluster(r.selectorFor(cfg.Candidate, candidate, true))
	if cfg.Baseline == nil {
		r.clusters[1] = newSimulatedCluster(r.selectRecorded)
	} else {
		other, err := openPolicy(ctx, &cfg, *cfg.Baseline)
		if err != nil {
			return nil, err
		}
		defer other.close()
		r.clusters[1] = newSimulatedCluster(r.selectorFor(*cfg.Baseline, other, false))
	}
	for {
		line, err := in.nextLine()
		if err != nil {
			return nil, err
		}
		if line == nil {
			break
		}
		if err := r.replayLine(ctx, line); err != nil {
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
}

func newSimulatedCluster(choose policySelector) *simulatedCluster {
	return &simulatedCluster{choose: choose, tables: make(map[uint32]*simulatedTable), objects: make(map[string]*simulatedObject), units: make(map[string]*placementUnit), policies: make(map[string]string)}
}

// policySelector returns the policy that places a table, and an optional note for the report.
type policySelector func(ctx context.Context, t *trace.Table, described placement.Table) (chosen tablePolicy, p simulatedPolicy, note string, err error)

// selectorFor returns a selector that places tables with policy p. If p rejects a table's options, the table keeps
// its recorded policy. The rejection is an error instead if Config.Tables names the table explicitly.
func (r *replayer) selectorFor(c PolicyChoice, p simulatedPolicy, candidate bool) policySelector {
	return func(ctx context.Context, t *trace.Table, described placement.Table) (tablePolicy, simulatedPolicy, string, error) {
		if len(r.cfg.Tables) > 0 && !slices.Contains(r.cfg.Tables, t.Name) {
			return r.selectRecorded(ctx, t, described)
		}
		options := placement.Options{}
		if t.Placement.Policy == p.name() {
			maps.Copy(options, t.Placement.Options)
		}
		maps.Copy(options, c.TableOptions)
		out, err := tablePolicy{}, applyGroupOptions(&described, options)
		if err == nil {
			out, err = p.configure(ctx, options, described)
		}
		out.groups = described
		var wrong *placement.OptionError
		if errors.As(err, &wrong) && len(r.cfg.Tables) == 0 {
			note := fmt.Sprintf("table %s keeps its recorded policy because %s rejects it: %v", t.Name, p.name(), err)
			out, as, more, err := r.selectRecorded(ctx, t, described)
			if more != "" {
				note += "; " + more
			}
			return out, as, note, err
		}
		if err == nil && candidate {
			r.report.appendUnique(&r.report.Tables, t.Name)
		}
		return out, p, "", err
	}
}

// selectRecorded is the selector that uses the policy recorded in the trace. A recorded plugin cannot be run,
// because a trace does not contain executables. In that case selectRecorded returns an error if the table is part of
// the comparison, and substitutes the hash policy otherwise.
func (r *replayer) selectRecorded(ctx context.Context, t *trace.Table, described placement.Table) (tablePolicy, simulatedPolicy, string, error) {
	name, options, note := t.Placement.Policy, placement.Options(t.Placement.Options), ""
	if t.Placement.Program {
		if slices.Contains(r.report.Tables, t.Name) {
			return tablePolicy{}, nil, "", fmt.Errorf("table was placed by plugin %s, which is not in the trace: specify it with --against", name)
		}
		note = fmt.Sprintf("table %s is simulated with the hash policy because its plugin %s is not in the trace", t.Name, name)
		name, options = "hash", nil
	}
	p := newBuiltinPolicy(name)
	if p == nil {
		return tablePolicy{}, nil, "", fmt.Errorf("table was placed by unknown policy %s", name)
	}
	out, err := p.configure(ctx, options, described)
	out.groups = described
	return out, p, note, err
}

// replayLine applies one line of the trace to both clusters.
func (r *replayer) replayLine(ctx context.Context, l *trace.Line) error {
	switch {
	case l.Table != nil:
		for _, w := range r.clusters {
			if err := w.setTable(ctx, l.Table); err != nil {
				return err
			}
		}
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
			if err := w.replayCommand(ctx, l); err != nil {
				return err
			}
		}
	}
	return nil
}

// updatePartitions applies a partitions line of the trace. The first call fixes the number of partitions; later
// calls only update labels and the closed flag.
func (r *replayer) updatePartitions(recorded []trace.Partition) {
	for _, w := range r.clusters {
		if w.partitions == nil {
			n := r.cfg.Partitions
			if n == 0 {
				n = len(recorded)
			}
			for i := range n {
				id := uint32(i + 1)
				w.partitions = append(w.partitions, placement.Partition{ID: id, Labels: r.cfg.Labels[id]})
				w.out.Partitions = append(w.out.Partitions, PartitionLoad{ID: id})
			}
			w.rates = make([]decayingRate, n)
		}
		for _, p := range recorded {
			if known := w.partition(p.ID); known != nil {
				known.Closed = p.Closed
				known.Labels = maps.Clone(p.Labels)
				if known.Labels == nil {
					known.Labels = make(map[string]string)
				}
				maps.Copy(known.Labels, r.cfg.Labels[p.ID])
			}
		}
	}
}

// finish builds the report.
func (r *replayer) finish() (*Report, error) {
	out := r.report
	if len(out.Tables) == 0 {
		return nil, fmt.Errorf("no table is placed by the policy: %s", strings.Join(r.clusters[0].notes, "; "))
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

// finish computes the outcome's derived statistics from its counters.
func (w *simulatedCluster) finish(commands int64) {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(w.policies)) {
		names = append(names, name+" "+w.policies[name])
	}
	w.out.Policy = strings.Join(names, ", ")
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
