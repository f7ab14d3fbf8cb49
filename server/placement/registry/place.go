package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

const (
	// maxCallObjects and maxCallBytes limit the size of one plugin call. Larger requests are split into several
	// calls.
	maxCallObjects = 4096
	maxCallBytes   = 4 << 20
)

// errPlacementCount means that a built-in policy did not return one placement per object.
var errPlacementCount = errors.New("policy returned the wrong number of placements")

// Place has the table's policy choose partitions for objects. If the policy fails or makes an invalid choice, the
// table's fallback places new objects, and existing objects stay in place.
func (r *Registry) Place(ctx context.Context, request routing.PlacementRequest) (routing.PlacementResult, error) {
	return r.choose(ctx, &request, false)
}

// Relocate has the table's policy choose partitions for updated objects. If the policy fails or makes an invalid
// choice, the objects stay in place.
func (r *Registry) Relocate(ctx context.Context, request routing.PlacementRequest) (routing.PlacementResult, error) {
	if !r.mayRelocate(request.Table) {
		return routing.PlacementResult{Partitions: request.Current, Policy: request.Table.Placement.Policy}, nil
	}
	return r.choose(ctx, &request, true)
}

// placementRun holds the state of one Place or Replace request while it is processed.
type placementRun struct {
	r             *Registry
	request       *routing.PlacementRequest
	view          *partitionView
	stats         *policyStats // the policy's statistics; nil if this node does not know the policy
	version       string
	near          [][]object.PartitionID // partitions of the related groups, indexed by group and then by row
	reservedBytes int64                  // bytes reserved from request.Memory
	fatalErr      error                  // set if the rows could not be encoded; fails the statement

	out              routing.PlacementResult
	invalidPartition bool   // the policy chose a partition that does not exist
	noResponse       bool   // the policy call failed for at least one object
	firstFailure     string // the first reason why a placement was not used
	fallbackCount    int    // number of new objects that the fallback placed
	stayed           int    // number of existing objects left in place after a policy failure
}

func (r *Registry) choose(ctx context.Context, request *routing.PlacementRequest, replace bool) (routing.PlacementResult, error) {
	defer waits.Begin(ctx, waits.Placement).End()
	snap := r.deps.Catalog.Catalog()
	request = forPolicy(snap, request)
	if regional := snap.RegionTable(request.Table); regional.Rules.RequiresRegion() {
		return r.chooseByRegion(ctx, snap, regional, request, replace)
	}
	return r.chooseIn(ctx, r.partitionViewFor(snap, request), request, replace)
}

// forPolicy adapts a request to catalog.Table.ForPolicy.
func forPolicy(snap *catalog.Snapshot, request *routing.PlacementRequest) *routing.PlacementRequest {
	if !request.Table.InSchemaGroup() {
		return request
	}
	shown := *request
	shown.Table = request.Table.ForPolicy()
	shown.Rows = slices.Repeat([][]datum.Datum{{datum.NewText(snap.SchemaGroupKey(request.Table))}}, len(request.Rows))
	return &shown
}

// chooseIn places the rows of a request in the partitions that a view allows.
func (r *Registry) chooseIn(ctx context.Context, view *partitionView, request *routing.PlacementRequest, replace bool) (routing.PlacementResult, error) {
	if view.regional || request.Table.Rules.Restricts() {
		request = view.withAllowedHomes(request)
	}
	c := &placementRun{r: r, request: request, view: view}
	n := len(request.Rows)
	c.out = routing.PlacementResult{Partitions: make([]object.PartitionID, n), Reasons: make([]string, n), Policy: request.Table.Placement.Policy}
	answers, err := c.callInChunks(ctx, replace)
	if err := cmp.Or(context.Cause(ctx), c.fatalErr); err != nil {
		return routing.PlacementResult{}, err
	}
	for i := range n {
		if i%256 == 255 && ctx.Err() != nil {
			return routing.PlacementResult{}, context.Cause(ctx)
		}
		if i >= len(answers) {
			c.noResponse = true
			err := c.applyFallback(i, err.Error())
			if err != nil {
				return routing.PlacementResult{}, err
			}
			continue
		}
		if err := c.applyPlacement(i, answers[i]); err != nil {
			return routing.PlacementResult{}, err
		}
	}
	c.finish()
	return c.out, nil
}

// callPolicy calls the table's policy for the rows of c.request. On error it may still return placements for a
// prefix of the rows.
func (c *placementRun) callPolicy(ctx context.Context, replace bool) ([]placement.Placement, error) {
	t := c.request.Table
	if t.Follows() {
		return c.placeWithoutPolicy(), nil
	}
	d, err := c.r.tableInfoFor(t)
	if err != nil {
		return nil, err
	}
	batch := placement.Batch{Table: &d.table, Partitions: c.view.partitions, Hint: c.request.Hint, DryRun: c.request.DryRun}
	if d.builtin != nil {
		c.stats = &c.r.builtin[t.Placement.Policy].stats
		if batch.Objects, err = c.encodeObjects(ctx, d.reads, nil); err != nil {
			return nil, err
		}
		return c.timedCall(ctx, func(ctx context.Context) ([]placement.Placement, error) {
			c.version = d.builtin.Version()
			return callBuiltin(ctx, d.builtin, &batch, replace)
		})
	}
	p := c.r.lookupPlugin(t.Placement.Policy)
	if p == nil {
		return nil, errors.New("policy is not yet known on this node")
	}
	c.stats = &p.policyStats
	plugin, err := p.current(ctx)
	if plugin == nil {
		c.count(1, 1)
		return nil, fmt.Errorf("plugin is not running on this node: %w", err)
	}
	about := pluginRequest{PlaceRequest: host.PlaceRequest{Options: t.Placement.Options, Batch: &batch, Relocate: replace}, send: plugin.Send, table: d}
	a := c.r.cachedCapabilities(t, plugin)
	if a != nil {
		c.locateRelatedGroups(ctx, a.near)
	}
	if a != nil && a.reads != nil {
		about.Columns, about.Process = a.reads, a.process
		var all []placement.Placement
		if a.objectwise && !replace && c.request.Current == nil && !c.request.DryRun && c.near == nil && len(c.request.Hint) < maxCacheKeyBytes {
			all, err = c.callPluginCached(ctx, p, &about)
		} else {
			all, err = c.callPlugin(ctx, p, &about, nil)
		}
		if !errors.Is(err, host.ErrProcessChanged) { // a new process may read other columns: retry with all
			return all, err
		}
		about.Columns, about.Process = nil, 0
	}
	return c.callPlugin(ctx, p, &about, nil)
}

// placeWithoutPolicy places the rows of a following table, whose columns the policy does not know. Their placement groups
// normally have a location already, which the parent row determined.
func (c *placementRun) placeWithoutPolicy() []placement.Placement {
	answers := make([]placement.Placement, len(c.request.Rows))
	for i := range answers {
		answers[i] = placement.Placement{Partition: uint32(cmp.Or(c.current(i), c.request.Homes[i])), Reason: "the table follows its parent"}
	}
	return answers
}

// callPlugin sends rows of the request to the plugin, in as many calls as the size limits require. The last argument
// lists the indexes of the rows to send; nil means all rows.
func (c *placementRun) callPlugin(ctx context.Context, p *managedPlugin, about *pluginRequest, at []int) ([]placement.Placement, error) {
	objects, err := c.encodeObjects(ctx, about.Columns, at)
	if err != nil {
		return nil, err
	}
	var all []placement.Placement
	for _, part := range splitIntoCalls(c.attachRelatedGroups(objects)) {
		batch := *about.Batch
		batch.Objects = part
		answers, err := c.timedCall(ctx, func(ctx context.Context) ([]placement.Placement, error) {
			q := *about
			q.Batch = &batch
			answer, err := p.batcher.do(ctx, &q)
			if q.Relocate && errors.Is(err, host.ErrUnimplemented) {
				return make([]placement.Placement, len(part)), nil // partition 0 leaves the objects in place
			}
			if err == nil {
				c.version = answer.Version
			}
			return answer.Placements, err
		})
		if err != nil {
			return all, err
		}
		all = append(all, answers...)
	}
	return all, nil
}

// callBuiltin calls Place or Replace on a built-in policy.
func callBuiltin(ctx context.Context, policy placement.Policy, b *placement.Batch, replace bool) ([]placement.Placement, error) {
	ask := policy.Place
	if replace {
		replacer, ok := policy.(placement.Replacer)
		if !ok {
			return make([]placement.Placement, len(b.Objects)), nil // partition 0 leaves the objects in place
		}
		ask = replacer.Replace
	}
	answers, err := ask(ctx, b)
	if err == nil && len(answers) != len(b.Objects) {
		err = errPlacementCount
	}
	for i := range answers {
		answers[i].Reason = host.TruncateText(answers[i].Reason, host.MaxReasonBytes) // package host does the same for plugins
	}
	return answers, err
}

// splitIntoCalls splits objects into slices that each fit in one call.
func splitIntoCalls(objects []placement.Object) [][]placement.Object {
	var out [][]placement.Object
	first, bytes := 0, 0
	for i, o := range objects {
		size := sizeOf(&o)
		if i > first && (i-first >= maxCallObjects || bytes+size > maxCallBytes) {
			out = append(out, objects[first:i])
			first, bytes = i, 0
		}
		bytes += size
	}
	return append(out, objects[first:])
}

// timedCall makes one policy call with a deadline and records it in the statistics.
func (c *placementRun) timedCall(ctx context.Context, f func(context.Context) ([]placement.Placement, error)) ([]placement.Placement, error) {
	// The plugin host enforces CallTimeout on the call itself, and counts a timeout as a failure of the plugin. The
	// deadline here is slightly longer, so that the host's timeout normally fires first. This deadline matters only
	// for a request that first spent time in the batcher's queue.
	limit := c.r.cfg.CallTimeout
	limited, cancel := context.WithTimeout(ctx, limit+limit/4)
	defer cancel()
	began := time.Now()
	answers, err := f(limited)
	took := time.Since(began)
	if errors.Is(err, host.ErrProcessChanged) {
		return nil, err // no call was made
	}
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = fmt.Errorf("plugin did not respond within %s", limit)
	}
	failed := 0
	if err != nil && ctx.Err() == nil {
		failed = 1
	}
	c.count(1, failed)
	c.stats.recordLatency(took)
	return answers, err
}

func (c *placementRun) count(calls, failed int) {
	for _, t := range []*policyStats{c.stats, &c.r.total} {
		t.calls.Add(int64(calls))
		t.errors.Add(int64(failed))
	}
}

// applyPlacement uses the policy's placement for row i if it is valid, and applies the fallback otherwise.
func (c *placementRun) applyPlacement(i int, answer placement.Placement) error {
	to, current := object.PartitionID(answer.Partition), c.current(i)
	switch {
	case current != 0 && (to == 0 || to == current):
		c.out.Partitions[i], c.out.Reasons[i] = current, answer.Reason
		return nil
	case to == 0 || c.view.snap.Partition(to) == nil:
		c.invalidPartition = true
		return c.applyFallback(i, fmt.Sprintf("policy chose partition %d, which does not exist", to))
	}
	if why, ok := c.view.allows(to, c.bytes(i)); !ok {
		return c.applyFallback(i, fmt.Sprintf("policy chose partition %d, but %s", to, why))
	}
	c.out.Partitions[i], c.out.Reasons[i] = to, answer.Reason
	return nil
}

// applyFallback handles a row that has no valid placement. An existing object stays in place, and a new one is
// placed by the table's fallback.
func (c *placementRun) applyFallback(i int, why string) error {
	if c.firstFailure == "" {
		c.firstFailure = why
	}
	if current := c.current(i); current != 0 {
		c.stayed++
		c.out.Partitions[i] = current
		return nil
	}
	to, err := c.view.fallBack(c.request, i)
	if err != nil {
		return err
	}
	c.fallbackCount++
	c.out.Partitions[i] = to
	c.out.Reasons[i] = host.TruncateText(fmt.Sprintf("fall-back %s, for policy %s: %s", fallback(c.request.Table), c.request.Table.Placement.Policy, why), host.MaxReasonBytes)
	return nil
}

func (c *placementRun) current(i int) object.PartitionID {
	if c.request.Current == nil {
		return 0
	}
	return c.request.Current[i]
}

// bytes returns the size of row i, or 0 if the row is new.
func (c *placementRun) bytes(i int) int64 {
	if c.request.Bytes == nil {
		return 0
	}
	return c.request.Bytes[i]
}

// finish records which policy placed the objects: the table's policy, or its fallback if that placed all of them. If
// the table's policy was not followed for some object, finish also sets the client's warning, updates the statistics
// and logs the failure.
func (c *placementRun) finish() {
	c.out.Version = c.version
	if c.invalidPartition {
		c.count(0, 1)
	}
	policy, total := c.request.Table.Placement.Policy, len(c.request.Rows)
	if c.fallbackCount > 0 && c.fallbackCount == total {
		c.out.Policy, c.out.Version = fallback(c.request.Table), builtinVersion(c.r, fallback(c.request.Table))
	}
	if c.firstFailure == "" {
		return
	}
	what := fmt.Sprintf("%d of %d objects were placed by fallback policy %q", c.fallbackCount, total, fallback(c.request.Table))
	if c.fallbackCount == 0 {
		what = fmt.Sprintf("%d of %d objects were not moved", c.stayed, total)
	}
	c.out.Notice = fmt.Sprintf("placement policy %q was not followed: %s; %s", policy, c.firstFailure, what)
	if c.r.onFallback != nil {
		c.r.onFallback(c.fallbackCount, c.firstFailure)
	}
	if c.request.DryRun {
		return
	}
	c.r.total.fallBacks.Add(int64(c.fallbackCount))
	if c.stats == nil {
		return
	}
	c.stats.fallBacks.Add(int64(c.fallbackCount))
	c.stats.recordFailure(time.Now(), c.noResponse, c.firstFailure)
	if since, ok := c.stats.mayLog(time.Now(), c.fallbackCount+c.stayed); ok {
		reason := c.firstFailure
		if c.view.regional && c.noResponse { // the plugin's error may quote a row
			reason = "see ssmr.policies"
		}
		c.r.log.Warn("placement policy was not followed", "policy", policy, "table", c.request.Table.Name, "reason", reason, "objects", since)
	}
}

func builtinVersion(r *Registry, name string) string {
	if b := r.builtin[name]; b != nil {
		return b.policy.Version()
	}
	return ""
}

// fallback returns the name of the policy that places a table's objects if its own policy fails.
func fallback(t *catalog.Table) string {
	if t.Rules.Fallback != "" {
		return t.Rules.Fallback
	}
	return "hash"
}

// Allowed returns an error unless partition p may receive objects of table t with the given approximate size.
func (r *Registry) Allowed(t *catalog.Table, p object.PartitionID, bytes int64) error {
	v := r.partitionViewFor(r.deps.Catalog.Catalog(), &routing.PlacementRequest{Table: t})
	if why, ok := v.allows(p, bytes); !ok {
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "objects of table %q cannot be placed in partition %d", t.Name, p).
			WithDetail("%s", sentence(why))
	}
	return nil
}

// sentence capitalizes s and appends a period.
func sentence(s string) string { return strings.ToUpper(s[:1]) + s[1:] + "." }
