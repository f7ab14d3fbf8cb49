package rebalance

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
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/plugins/placement"
)

// sweepInterval is the time between two rounds that show a placement.Governor the groups that are not in use.
const sweepInterval = time.Minute

var errTooManyGroups = errors.New("there are too many placement groups")

// answer is a call in which a policy has returned terms.
type answer struct {
	*placement.Balance
	groups  []status.PlacementGroup // indexed like Balance.Groups
	version string
}

// withIdleGroups returns all groups instead of the busy ones if a sweep is due. A statement that searches for a tenant's row can
// change it without making its group busy. A schema group has no such row.
func (r *round) withIdleGroups(ctx context.Context, busy []status.PlacementGroup) []status.PlacementGroup {
	if time.Now().Before(r.nextSweep) || r.table.InSchemaGroup() || !r.deps.Policies.Governs(r.table) {
		return busy
	}
	r.nextSweep = time.Now().Add(sweepInterval)
	listed := 0
	all, err := r.deps.Monitor.Groups(ctx, r.deps.Oracle.Catalog(), map[object.TableID]*catalog.Table{r.id: r.table}, func(object.ID) error {
		if listed++; listed > maxGroups {
			return errTooManyGroups
		}
		return nil
	})
	if err != nil {
		r.log.Debug("could not list the placement groups", "reason", err)
		return busy
	}
	return all
}

// applyTerms gives the groups the limits and the nodes that the policy has asked for, and reports the terms that it rejects.
// It changes only what differs, so the next round repeats whatever fails or is interrupted.
func (r *round) applyTerms(ctx context.Context) {
	if _, ok := r.budget(); !ok || len(r.answers) == 0 || !r.deps.Active() {
		return
	}
	var rejected []error
	limits := make(map[catalog.KeyDigest]catalog.GroupLimits)
	for _, a := range r.answers {
		unavailable := make(map[string]error) // by Terms.Node, so that a silent node delays the round only once
		for _, t := range a.Terms {
			key, l := catalog.DigestOf(a.groups[t.Group].ID), catalog.GroupLimits{Size: t.SizeLimit, Rate: t.RateLimit}
			if _, repeated := limits[key]; repeated {
				continue
			}
			if invalid := l.Check(); invalid != nil {
				rejected = append(rejected, invalid)
				continue
			}
			limits[key] = l
			if err := r.applyNode(ctx, a, t, unavailable); err != nil {
				rejected = append(rejected, err)
			}
		}
	}
	err := r.deps.Tenants.ChangeLimits(ctx, r.id, func(set *catalog.LimitSet) {
		if set.Policy != r.report.Policy {
			set.Policy = r.report.Policy
			clear(set.ByPolicy)
		}
		for key, l := range limits {
			set.ByPolicy.Set(key, l)
		}
	})
	if err != nil {
		rejected = append(rejected, err)
	}
	r.reject(rejected)
}

// applyNode gives a group the node of its terms, or takes its node back. It leaves the choice of a user alone.
func (r *round) applyNode(ctx context.Context, a answer, t placement.Terms, unavailable map[string]error) error {
	g := &a.groups[t.Group]
	pin := r.deps.Oracle.Catalog().Cluster.GroupPin(g.ID)
	switch {
	case pin == nil && (t.Node == "" || g.Placed.Pinned), pin != nil && pin.IsByUser():
		return nil
	case t.Node == "":
		return r.releaseNode(ctx, a, t.Group, pin)
	case pin != nil && pin.Node != "" && (t.Node == placement.AnyNode || t.Node == string(pin.Node)):
		return nil
	case unavailable[t.Node] != nil:
		return unavailable[t.Node]
	}
	node := object.NodeID(t.Node)
	if t.Node == placement.AnyNode {
		node = ""
	}
	if unavailable[t.Node] = r.deps.GiveNode(ctx, g.ID, node); unavailable[t.Node] == nil {
		r.log.Info("giving a placement group a node", "name", r.name(), "policy", r.report.Policy)
	}
	return unavailable[t.Node]
}

// releaseNode unpins a group, which makes the oracle withdraw its pin. If the group is in its dedicated partition, it moves to
// the smallest one that is open.
func (r *round) releaseNode(ctx context.Context, a answer, group int, pin *catalog.NodePin) error {
	g := &a.groups[group]
	to := g.Placed.To
	if to == pin.Partition {
		open := slices.DeleteFunc(slices.Clone(a.Partitions), func(p placement.Partition) bool { return p.Closed })
		if len(open) == 0 {
			return errors.New("no partition can take the placement group back")
		}
		to = object.PartitionID(slices.MinFunc(open, func(a, b placement.Partition) int { return cmp.Compare(a.Bytes, b.Bytes) }).ID)
	}
	results, err := r.deps.Oracle.Move(ctx, catalog.MoveRequest{
		To: to, IDs: []object.ID{g.ID}, Pin: catalog.Unpin, Bytes: []int64{a.Groups[group].Bytes},
		Origin: catalog.PlacementOrigin{Policy: r.report.Policy, Version: a.version, Reason: "gave up its node"},
	})
	if slices.Contains(results, catalog.Moved) {
		r.log.Info("took the node of a placement group back", "name", r.name(), "policy", r.report.Policy)
	}
	return err
}

// reject reports the reasons for which terms were not applied. It logs the first one, unless it was the latest in the log.
func (r *round) reject(reasons []error) {
	if len(reasons) == 0 {
		return
	}
	r.rejected.Add(int64(len(reasons)))
	reason := reasons[0].Error() + "."
	if e := pgerror.As(reasons[0]); e != nil {
		reason = strings.TrimSpace(e.Message + ". " + e.Detail)
	}
	r.report.Status = strings.TrimSpace(fmt.Sprintf("%s Rejected terms: %d. The first: %s", r.report.Status, len(reasons), reason))
	if reason != r.rejection {
		r.rejection = reason
		r.log.Warn("rejected the terms of a placement policy", "name", r.name(), "policy", r.report.Policy, "count", len(reasons), "reason", reason)
	}
}
