package simulate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/plugins/builtin"
	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

// PolicyChoice selects a placement policy and its options.
type PolicyChoice struct {
	// Policy is the name of a built-in policy or the path of a plugin executable.
	Policy string
	// Options are the policy-wide options, and TableOptions apply to each table. If a table was recorded with a
	// policy of the same name, TableOptions are merged over its recorded options. An option named "table:option"
	// applies only to that table.
	Options, TableOptions map[string]string
	PlainText             bool // see host.Spec
}

// simulatedPolicy is the common interface of built-in policies and plugins.
type simulatedPolicy interface {
	name() string
	version() string
	// configure validates a table's options and returns the policy for that table.
	configure(ctx context.Context, options placement.Options, t placement.Table) (tablePolicy, error)
	// isPlugin reports whether the policy runs in a separate process.
	isPlugin() bool
	close()
}

// tablePolicy is a policy that has been configured for one table.
type tablePolicy struct {
	// static is true if objects are placed by hashing key columns, in which case the place function is never called.
	// The columns field names the hashed columns; if it is empty, the whole key is hashed.
	static  bool
	columns []string
	place   func(context.Context, *placement.Batch) ([]placement.Placement, error)
	// replace is called after an update of any of relocateColumns. It is nil if the policy does not relocate
	// objects.
	replace         func(context.Context, *placement.Batch) ([]placement.Placement, error)
	relocateColumns []string
	// rebalance is called periodically to move busy placement groups. It is nil if the policy does not rebalance.
	rebalance     func(context.Context, *placement.Balance) ([]placement.Move, error)
	defaultBudget placement.Budget
}

// tableChoice is the layout and the policy of one table in a simulated cluster.
type tableChoice struct {
	layout
	tablePolicy
	policy simulatedPolicy // nil for a reference table
	// asRecorded means that each object is in the partition that the trace has for it.
	asRecorded bool
	// autoSlot is the hash slot of all rows and index entries if the table keeps the policy auto.
	autoSlot *uint16
	note     string // for the report; may be empty
}

// openPolicy returns the chosen built-in policy or starts the chosen plugin.
func openPolicy(ctx context.Context, cfg *Config, c PolicyChoice) (simulatedPolicy, error) {
	if p := newBuiltinPolicy(c.Policy); p != nil {
		if len(c.Options) > 0 {
			return nil, fmt.Errorf("built-in policy %s does not accept policy-wide options", c.Policy)
		}
		return p, nil
	}
	if _, err := os.Stat(c.Policy); errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%q is neither a plugin executable nor a built-in policy (%s)", c.Policy, strings.Join(builtInNames(), ", "))
	}
	path, err := filepath.Abs(c.Policy)
	if err != nil {
		return nil, err
	}
	sockets, err := os.MkdirTemp("", "ssmr-simulate-")
	if err != nil {
		return nil, err
	}
	p := &pluginPolicy{sockets: sockets}
	p.host, err = host.New(host.Config{Dir: filepath.Dir(path), SocketDir: sockets, Env: cfg.Env, CallTimeout: cfg.Deadline, Logger: cfg.Logger})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(sockets))
	}
	name := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	p.plugin, err = p.host.Open(ctx, host.Spec{Name: name, Program: filepath.Base(path), Options: c.Options, PlainText: c.PlainText})
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

// newBuiltinPolicy returns a fresh instance of the named built-in policy, or nil if there is none.
func newBuiltinPolicy(name string) simulatedPolicy {
	for _, p := range builtin.Policies() {
		if p.Name() == name {
			return builtinPolicy{p}
		}
	}
	return nil
}

func builtInNames() []string {
	var names []string
	for _, p := range builtin.Policies() {
		names = append(names, p.Name())
	}
	slices.Sort(names)
	return names
}

// builtinPolicy adapts a built-in policy to simulatedPolicy.
type builtinPolicy struct{ policy placement.Policy }

func (p builtinPolicy) name() string    { return p.policy.Name() }
func (p builtinPolicy) version() string { return p.policy.Version() }
func (builtinPolicy) isPlugin() bool    { return false }
func (builtinPolicy) close()            {}

func (p builtinPolicy) configure(_ context.Context, options placement.Options, t placement.Table) (tablePolicy, error) {
	policy := p.policy
	if c, ok := policy.(placement.Configurer); ok {
		var err error
		if policy, err = c.Configure(options, t); err != nil {
			return tablePolicy{}, err
		}
	}
	out := tablePolicy{place: policy.Place}
	if s, ok := policy.(placement.Static); ok {
		out.columns, out.static = s.StaticColumns(t)
	}
	if r, ok := policy.(placement.Rebalancer); ok {
		out.rebalance = r.Rebalance
	}
	if throttled, ok := policy.(placement.Throttled); ok {
		out.defaultBudget = throttled.DefaultBudget()
	}
	return out, nil
}

// recordedPolicy stands for a policy whose placements are taken from the trace.
type recordedPolicy struct {
	simulatedPolicy
	recordedName string
}

func (p recordedPolicy) name() string  { return p.recordedName }
func (recordedPolicy) version() string { return "(recorded)" }

// pluginPolicy adapts a plugin to simulatedPolicy.
type pluginPolicy struct {
	host    *host.Host
	plugin  *host.Plugin
	sockets string
}

func (p *pluginPolicy) name() string    { return p.plugin.Name() }
func (p *pluginPolicy) version() string { return p.plugin.Version() }
func (*pluginPolicy) isPlugin() bool    { return true }

func (p *pluginPolicy) close() {
	_ = p.host.Close()
	_ = os.RemoveAll(p.sockets)
}

func (p *pluginPolicy) configure(ctx context.Context, options placement.Options, t placement.Table) (tablePolicy, error) {
	accepted, err := p.plugin.Configure(ctx, options, t)
	if err != nil {
		return tablePolicy{}, err
	}
	reads, err := accepted.ReadColumnIndexes(&t)
	if err != nil {
		return tablePolicy{}, err
	}
	ask := func(replace bool) func(context.Context, *placement.Batch) ([]placement.Placement, error) {
		return func(ctx context.Context, b *placement.Batch) ([]placement.Placement, error) {
			answer, err := p.plugin.Send(ctx, host.PlaceRequest{Options: options, Batch: b, Relocate: replace, Columns: reads})
			return answer.Placements, err
		}
	}
	out := tablePolicy{place: ask(false), relocateColumns: accepted.ReplaceColumns}
	if len(out.relocateColumns) > 0 {
		out.replace = ask(true)
	}
	if accepted.Rebalances {
		out.defaultBudget.MovesPerSecond = placement.DefaultMovesPerSecond
		out.rebalance = func(ctx context.Context, b *placement.Balance) ([]placement.Move, error) {
			moves, _, err := p.plugin.Rebalance(ctx, options, b)
			return moves, err
		}
	}
	return out, nil
}
