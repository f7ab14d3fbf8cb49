package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/plugins/builtin/colocate"
	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

// tableInfo caches one version of a table in the form that policies receive.
type tableInfo struct {
	version object.SchemaVersion
	table   placement.Table
	builtin placement.Policy // the configured built-in policy; nil if a plugin places the table
	reads   []int            // sorted indexes of the columns that builtin reads; nil means all
}

// tableCapabilities caches a plugin process's response to Configure for one version of a table.
type tableCapabilities struct {
	version         object.SchemaVersion
	process         host.ProcessID
	relocateColumns []int          // columns whose update triggers Replace
	reads           []int          // sorted indexes of the columns to send; nil means all
	objectwise      bool           // results of Place may be cached
	rebalances      bool           // the plugin implements Rebalance
	governs         bool           // Rebalance returns terms
	near            []relatedGroup // placement groups whose locations the plugin needs
	failed          time.Time      // when Configure failed; zero if it succeeded
}

const (
	// configurePause is the minimum time between two rounds of configureTables.
	configurePause = 100 * time.Millisecond
	// configureRetryInterval is the delay before a failed Configure call is retried.
	configureRetryInterval = 5 * time.Second
	// restartPollInterval is the time between two attempts of a schema change to reach a plugin that is restarting.
	restartPollInterval = 20 * time.Millisecond
)

// Placement validates a policy name and its options for a table, and returns the placement to store in the catalog.
// It waits up to Config.StartTimeout for a plugin to start or restart.
func (r *Registry) Placement(ctx context.Context, t *catalog.Table, policy string, options map[string]string) (catalog.Placement, error) {
	if b := r.lookupBuiltin(policy); b != nil {
		return r.builtinPlacement(b.policy, t, options)
	}
	err := r.validateWithPlugin(ctx, t, policy, options)
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return catalog.Placement{Policy: policy, Options: options, IsPlugin: true}, err
}

// builtinPlacement validates a table's options with a built-in policy and determines whether the placement is
// static.
func (r *Registry) builtinPlacement(policy placement.Policy, t *catalog.Table, options map[string]string) (catalog.Placement, error) {
	pl, table := catalog.Placement{Policy: policy.Name(), Options: options}, r.describeTable(t)
	configured, err := configure(policy, options, table)
	if err != nil {
		return pl, err
	}
	static, ok := configured.(placement.Static)
	if !ok {
		return pl, nil
	}
	columns, ok := static.StaticColumns(table)
	if !ok {
		return pl, nil
	}
	pl.Static = true
	for _, name := range columns {
		i := slices.IndexFunc(t.PrimaryKey, func(c int) bool { return t.Columns[c].Name == name })
		if i < 0 {
			return pl, fmt.Errorf("policy %q names %q as a static column, which is not in the primary key", pl.Policy, name)
		}
		pl.Columns = append(pl.Columns, i)
	}
	return pl, nil
}

// Builtin reports whether the name belongs to a built-in policy.
func (r *Registry) Builtin(policy string) bool { return r.lookupBuiltin(policy) != nil }

// lookupBuiltin returns the named built-in policy, or nil if there is none. A plugin that was created before a release
// added a built-in policy of the same name keeps that name.
func (r *Registry) lookupBuiltin(name string) *builtinPolicy {
	if slices.ContainsFunc(r.deps.Catalog.Catalog().Policies, func(p catalog.PlacementPolicy) bool { return p.Name == name }) {
		return nil
	}
	return r.builtin[name]
}

// Fallback returns an error unless the policy can serve as the table's fallback. A fallback must be a built-in
// policy that yields static placement when it is given no options.
func (r *Registry) Fallback(t *catalog.Table, policy string) error {
	if b := r.builtin[policy]; b != nil && policy != colocate.Name { // a fallback never rebalances
		if placed, err := r.builtinPlacement(b.policy, t, nil); err == nil && placed.Static {
			return nil
		}
	}
	return pgerror.New(pgerror.InvalidParameterValue, "policy %q cannot be used as a fallback", policy).
		WithHint("A fallback must be a static built-in policy that needs no options, such as hash.")
}

// validateWithPlugin has the policy's plugin validate a table's options.
func (r *Registry) validateWithPlugin(ctx context.Context, t *catalog.Table, policy string, options map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.StartTimeout)
	defer cancel()
	defer context.AfterFunc(r.ctx, cancel)()
	p := r.lookupPluginWithRefresh(ctx, policy)
	if p == nil {
		return r.unknownPolicyError(policy)
	}
	for {
		plugin, err := p.awaitReady(ctx)
		if plugin == nil {
			return errNotRunning(policy, err)
		}
		_, err = r.fetchCapabilities(ctx, plugin, t, options)
		switch wrong := optionError(err); {
		case err == nil:
			return nil
		case wrong != nil:
			return wrong
		case !errors.Is(err, host.ErrUnavailable):
			return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "placement policy %q does not accept the table", policy).WithDetail("%v", err)
		case !backoff.Sleep(ctx, restartPollInterval):
			return errNotRunning(policy, cmp.Or(plugin.Status().Err, err))
		}
	}
}

// PluginMayRead reports whether the plugin that places t may read a column. It is true unless the plugin declares the columns
// that it reads, and omits this one.
func (r *Registry) PluginMayRead(ctx context.Context, t *catalog.Table, column int) bool {
	c := r.askCapabilities(ctx, t, &t.Placement)
	return c == nil || c.reads == nil || slices.Contains(c.reads, column)
}

// PluginMayGovern reports whether the plugin of a placement would decide the limits and the nodes of the placement groups of t.
// It is true if the plugin does not answer.
func (r *Registry) PluginMayGovern(ctx context.Context, t *catalog.Table, pl *catalog.Placement) bool {
	c := r.askCapabilities(ctx, t, pl)
	return c == nil || c.governs
}

// askCapabilities configures the plugin of a placement for t. It returns nil if that fails.
func (r *Registry) askCapabilities(ctx context.Context, t *catalog.Table, pl *catalog.Placement) *tableCapabilities {
	p := r.lookupPlugin(pl.Policy)
	if p == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.StartTimeout)
	defer cancel()
	plugin, _ := p.awaitReady(ctx)
	if plugin == nil {
		return nil
	}
	c, err := r.fetchCapabilities(ctx, plugin, t, pl.Options)
	if err != nil {
		return nil
	}
	return c
}

func errNotRunning(policy string, cause error) error {
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "placement policy %q is not running on this node", policy).
		WithDetail("%v", cause).WithHint("Query ssmr.policies to see which nodes are running it.")
}

// columnsOf resolves column names to indexes. If there are no names, it returns an empty, non-nil slice, because a
// nil slice means all columns.
func columnsOf(t *catalog.Table, names []string) ([]int, error) {
	out := make([]int, 0, len(names))
	for _, name := range names {
		i := slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return c.Name == name && !c.Dropped })
		if i < 0 {
			return nil, fmt.Errorf("policy refers to column %q, which does not exist in the table", host.TruncateText(name, 100))
		}
		out = append(out, i)
	}
	return out, nil
}

// configure applies a table's options to a built-in policy and returns the configured policy.
func configure(policy placement.Policy, options map[string]string, t placement.Table) (placement.Policy, error) {
	c, ok := policy.(placement.Configurer)
	if !ok {
		for option := range options {
			return nil, pgerror.New(pgerror.InvalidParameterValue, "placement policy %q takes no option %q", policy.Name(), option)
		}
		return policy, nil
	}
	configured, err := c.Configure(placement.Options(options), t)
	if wrong := optionError(err); wrong != nil {
		return nil, wrong
	}
	return configured, err
}

// tableInfoFor returns the tableInfo for t, which is built once per table version.
func (r *Registry) tableInfoFor(t *catalog.Table) (*tableInfo, error) {
	r.mu.RLock()
	d := r.tables[t.ID]
	r.mu.RUnlock()
	if d != nil && d.version == t.Version {
		return d, nil
	}
	t = t.ForPolicy()
	d = &tableInfo{version: t.Version, table: r.describeTable(t)}
	if !t.Placement.IsPlugin {
		b := r.builtin[t.Placement.Policy]
		if b == nil {
			return nil, r.unknownPolicyError(t.Placement.Policy)
		}
		var err error
		if d.builtin, err = configure(b.policy, t.Placement.Options, d.table); err != nil {
			return nil, err
		}
		if reader, ok := d.builtin.(placement.Reader); ok {
			if d.reads, err = columnsOf(t, reader.ReadColumns(d.table)); err != nil {
				return nil, err
			}
			slices.Sort(d.reads)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.tables) >= maxTables {
		clear(r.tables)
	}
	r.tables[t.ID] = d
	return d, nil
}

// RelocateColumns returns the indexes of the columns whose update may relocate a row. It never waits for the
// plugin's Configure call. Until that call has completed for this version of the table, RelocateColumns returns the
// columns of the previous version. If the plugin has started but has not been configured for any version of the
// table, RelocateColumns returns all columns, so that Relocate is called after every update.
func (r *Registry) RelocateColumns(t *catalog.Table) []int {
	if !t.Placement.IsPlugin || t.Follows() || t.InSchemaGroup() {
		return nil
	}
	r.mu.RLock()
	c, p := r.capabilities[t.ID], r.plugins[t.Placement.Policy]
	r.mu.RUnlock()
	if c == nil || c.version != t.Version {
		r.requestConfigure()
	}
	switch {
	case c != nil:
		return c.relocateColumns
	case p == nil || !p.hasStarted():
		return nil
	}
	return allIndexes(len(t.Columns))
}

// mayRelocate returns false if the table's plugin is known to watch no columns, so that calling Relocate is
// pointless.
func (r *Registry) mayRelocate(t *catalog.Table) bool {
	if !t.Placement.IsPlugin {
		return true
	}
	r.configureTable(t)
	r.mu.RLock()
	defer r.mu.RUnlock()
	c := r.capabilities[t.ID]
	return c == nil || len(c.relocateColumns) > 0
}

// configureTables runs in the background and calls configureTable for all plugin-placed tables whenever a table or
// a plugin changes.
func (r *Registry) configureTables() {
	for {
		select {
		case <-r.configureSignal:
		case <-time.After(configureRetryInterval):
		case <-r.ctx.Done():
			return
		}
		snap := r.deps.Catalog.Catalog()
		if len(snap.Policies) == 0 {
			continue
		}
		for t := range snap.Tables.Values() {
			if t.Placement.IsPlugin && !t.Follows() {
				r.configureTable(t)
			}
		}
		if !backoff.Sleep(r.ctx, configurePause) {
			return
		}
	}
}

// configureTable fetches and caches the plugin's capabilities for a table, unless the cached ones are current.
func (r *Registry) configureTable(t *catalog.Table) {
	p := r.lookupPlugin(t.Placement.Policy)
	if p == nil {
		return
	}
	p.mu.Lock()
	plugin := p.plugin
	p.mu.Unlock()
	if plugin == nil {
		return
	}
	r.mu.RLock()
	known := r.capabilities[t.ID]
	r.mu.RUnlock()
	running := plugin.CurrentProcess()
	if running == 0 || known != nil && known.version == t.Version && known.process == running &&
		(known.failed.IsZero() || time.Since(known.failed) < configureRetryInterval) {
		return
	}
	now, err := r.fetchCapabilities(r.ctx, plugin, t, t.Placement.Options)
	if err != nil {
		if r.ctx.Err() != nil {
			return
		}
		now = &tableCapabilities{version: t.Version, process: running, failed: time.Now()}
		if known != nil {
			now.relocateColumns = known.relocateColumns
		}
		r.log.Warn("could not configure placement policy for table", "policy", p.name, "table", t.Name, "reason", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.capabilities) >= maxTables {
		clear(r.capabilities)
	}
	r.capabilities[t.ID] = now
}

// fetchCapabilities calls the plugin's Configure method for a table and resolves the column names in the response.
func (r *Registry) fetchCapabilities(ctx context.Context, plugin *host.Plugin, t *catalog.Table, options map[string]string) (*tableCapabilities, error) {
	t = t.ForPolicy()
	table := r.describeTable(t)
	resp, err := plugin.Configure(ctx, placement.Options(options), table)
	if err != nil {
		return nil, err
	}
	out := &tableCapabilities{version: t.Version, process: resp.Process, objectwise: resp.Objectwise, rebalances: resp.Rebalances, governs: resp.Governs}
	if out.relocateColumns, err = columnsOf(t, resp.ReplaceColumns); err != nil {
		return nil, err
	}
	if out.near, err = resolveRelatedGroups(r.deps.Catalog.Catalog(), t, resp.Near); err != nil {
		return nil, err
	}
	out.reads, err = resp.ReadColumnIndexes(&table)
	return out, err
}

// cachedCapabilities returns the capabilities for this table version and the current plugin process. If they are
// not cached, it requests them in the background and returns nil.
func (r *Registry) cachedCapabilities(t *catalog.Table, plugin *host.Plugin) *tableCapabilities {
	r.mu.RLock()
	a := r.capabilities[t.ID]
	r.mu.RUnlock()
	if a == nil || a.version != t.Version || a.process != plugin.CurrentProcess() {
		r.requestConfigure()
		return nil
	}
	return a
}

func (r *Registry) describeTable(t *catalog.Table) placement.Table {
	out := placement.Table{Schema: r.deps.Catalog.Catalog().SchemaName(t.Schema), Name: t.Name}
	for _, c := range t.Columns {
		name := c.Name
		if c.Dropped {
			name = "" // a dropped column keeps its position
		}
		out.Columns = append(out.Columns, placement.Column{Name: name, Type: c.Type.String()})
	}
	for _, i := range t.PrimaryKey {
		out.Key = append(out.Key, t.Columns[i].Name)
	}
	if g := &t.Placement.Group; g.Columns > 0 {
		out.Group, out.GroupName = out.Key[:g.Columns:g.Columns], g.Name
	}
	return out
}

// describeObjects converts the rows of a request to the objects that policies receive. The columns argument lists
// the indexes of the columns to include, in ascending order. The argument named at lists the indexes of the rows. A
// nil list selects all columns or all rows.
func describeObjects(r *routing.PlacementRequest, columns, at []int) []placement.Object {
	if columns == nil {
		columns = allIndexes(len(r.Table.Columns))
	}
	if at == nil {
		at = allIndexes(len(r.Rows))
	}
	format, n := &datum.Format{Labels: r.Labels}, 0
	if len(columns) > 0 {
		n = columns[len(columns)-1] + 1 // later columns are never read
	}
	objects, all := make([]placement.Object, len(at)), make([]placement.Value, n*len(at))
	for o, i := range at {
		row, values := r.Rows[i], all[o*n:(o+1)*n:(o+1)*n]
		for _, c := range columns {
			if c >= len(row) || row[c].IsNull() {
				values[c].Null = true
				continue
			}
			values[c].Text = datum.TextOf(row[c], r.Table.Columns[c].Type, format)
		}
		objects[o] = placement.Object{Values: values, Home: uint32(r.Homes[i])}
		if r.Current != nil {
			objects[o].Current, objects[o].Bytes = uint32(r.Current[i]), r.Bytes[i]
		}
	}
	return objects
}

// allIndexes returns the integers from 0 to n-1.
func allIndexes(n int) []int {
	out := make([]int, n)
	for i := range out {
		out[i] = i
	}
	return out
}
