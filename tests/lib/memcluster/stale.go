package memcluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// Catalog returns the node's copy of the catalog.
func (w *Cluster) Catalog() *catalog.Snapshot {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.lagging != nil {
		return w.lagging
	}
	return w.Cache.Catalog()
}

// UnfencedCatalog returns Catalog once no table is fenced. A schema change may return before the oracle has lifted its
// fences. A session waits for that when it plans a statement, and a test that plans statements itself must do so too.
func (w *Cluster) UnfencedCatalog() *catalog.Snapshot {
	w.check(poll.Retry(poll.Timeout, func() error {
		if n := w.Cache.Catalog().FencedTables.Len(); n > 0 {
			return fmt.Errorf("%d tables are fenced", n)
		}
		return nil
	}))
	return w.Catalog()
}

// SetCatalogLag stops or resumes the updates of the node's catalog. Only Refresh updates a catalog that lags.
func (w *Cluster) SetCatalogLag(lag bool) {
	if lag {
		w.SetNodeCatalog(w.Catalog())
	} else {
		w.SetNodeCatalog(nil)
	}
}

// SetNodeCatalog makes the node's catalog lag at an earlier snapshot, as if another node had made the changes since.
func (w *Cluster) SetNodeCatalog(earlier *catalog.Snapshot) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lagging = earlier
}

// Refresh has the step "refresh".
func (w *Cluster) Refresh(ctx context.Context) error { return w.refresh(ctx, w.Cache.Refresh) }

// RefreshPlaces has the step "refresh".
func (w *Cluster) RefreshPlaces(ctx context.Context) error {
	return w.refresh(ctx, w.Cache.RefreshPlaces)
}

// TryRefresh has the step "refresh".
func (w *Cluster) TryRefresh(ctx context.Context) { _ = w.RefreshPlaces(ctx) }

func (w *Cluster) refresh(ctx context.Context, fetch func(context.Context) error) error {
	if err := w.hook("refresh", 0); err != nil {
		return err
	}
	err := fetch(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.lagging != nil {
		w.lagging = w.Cache.Catalog()
	}
	return err
}

// SetCached overrides an object's location in the node's cache. The override ends when a partition redirects the node, or
// when the node asks the oracle for the location. A zero location evicts the entry.
func (w *Cluster) SetCached(id object.ID, l object.Location) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stale[id] = l
}

// keepCached hides the oracle's next updates of a location from the node. They would reach it at an unpredictable time.
func (w *Cluster) keepCached(id object.ID) {
	if _, ok := w.staleLocation(id); !ok {
		cached, _ := w.Cache.Lookup(id)
		w.SetCached(id, cached.Location)
	}
}

func (w *Cluster) staleLocation(id object.ID) (catalog.LocationInfo, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l, ok := w.stale[id]
	return catalog.LocationInfo{Location: l, Cached: !l.IsZero()}, ok
}

func (w *Cluster) forgetStale(ids ...object.ID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range ids {
		delete(w.stale, id)
	}
}

// Lookup has the step "lookup". An error from the hook makes it miss.
func (w *Cluster) Lookup(id object.ID) (catalog.LocationInfo, bool) {
	if w.hook("lookup", 0) != nil {
		return catalog.LocationInfo{}, false
	}
	if l, ok := w.staleLocation(id); ok {
		return l, l.Cached
	}
	return w.Cache.Lookup(id)
}

// Locate has the step "locate".
func (w *Cluster) Locate(ctx context.Context, ids []object.ID) ([]catalog.LocationInfo, error) {
	return hooked(w, "locate", "", 0, func() ([]catalog.LocationInfo, error) {
		found, err := w.Cache.Locate(ctx, ids)
		for i := 0; err == nil && i < len(ids); i++ {
			switch l, ok := w.staleLocation(ids[i]); {
			case l.Cached:
				found[i] = l
			case ok:
				var fetched []catalog.LocationInfo
				fetched, err = w.confirm(ctx, ids[i:i+1])
				copy(found[i:], fetched)
			}
		}
		return found, err
	})
}

// Confirm has the step "confirm".
func (w *Cluster) Confirm(ctx context.Context, ids []object.ID) ([]catalog.LocationInfo, error) {
	return hooked(w, "confirm", "", 0, func() ([]catalog.LocationInfo, error) { return w.confirm(ctx, ids) })
}

func (w *Cluster) confirm(ctx context.Context, ids []object.ID) ([]catalog.LocationInfo, error) {
	defer w.forgetStale(ids...)
	return w.Cache.Confirm(ctx, ids)
}

// Assign has the step "assign".
func (w *Cluster) Assign(ctx context.Context, assignments []catalog.LocationAssignment) ([]object.Location, error) {
	return hooked(w, "assign", "", 0, func() ([]object.Location, error) {
		defer w.forgetStale(assignedIDs(assignments)...)
		return w.Cache.Assign(ctx, assignments)
	})
}

func assignedIDs(assignments []catalog.LocationAssignment) (ids []object.ID) {
	for i := range assignments {
		ids = append(ids, assignments[i].ID)
	}
	return ids
}

// Learn passes redirects to the cache, and ends the effect of SetCached for the objects that they locate.
func (w *Cluster) Learn(redirects []command.Redirect) {
	w.Cache.Learn(redirects)
	for _, r := range redirects {
		if l, _ := w.staleLocation(r.ID); !r.Location.IsZero() && r.Location.Version >= l.Version {
			w.forgetStale(r.ID)
		}
	}
}

// descriptor identifies one partition's copy of a table's descriptor.
type descriptor struct {
	partition object.PartitionID
	table     object.TableID
}

// missingDescriptors holds the descriptors that partitions pretend not to have. The value is true if AwaitInstalled
// delivers the descriptor. A map is never modified after Cluster.withheld has returned it.
type missingDescriptors map[descriptor]bool

// ForgetDescriptor makes a partition reject the node's requests for a table as if it had not received the descriptor
// yet, until the node installs it.
func (w *Cluster) ForgetDescriptor(p object.PartitionID, t object.TableID) {
	w.editMissing(func(m missingDescriptors) { m[descriptor{p, t}] = false })
}

// DelayInstall is like ForgetDescriptor, but AwaitInstalled also delivers the descriptor.
func (w *Cluster) DelayInstall(p object.PartitionID, t object.TableID) {
	w.editMissing(func(m missingDescriptors) { m[descriptor{p, t}] = true })
}

// AwaitInstalled also delivers the descriptors that DelayInstall has withheld.
func (w *Cluster) AwaitInstalled(ctx context.Context) {
	w.Cache.AwaitInstalled(ctx)
	w.editMissing(func(m missingDescriptors) {
		maps.DeleteFunc(m, func(_ descriptor, delayed bool) bool { return delayed })
	})
}

func (w *Cluster) editMissing(edit func(missingDescriptors)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	next := make(missingDescriptors)
	maps.Copy(next, w.missing)
	edit(next)
	w.missing = next
}

func (w *Cluster) withheld() missingDescriptors {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.missing
}

// reject returns a rejection if a partition lacks the descriptor of a table, and nil otherwise.
func (m missingDescriptors) reject(p object.PartitionID, t object.TableID) *command.Rejection {
	if _, missing := m[descriptor{p, t}]; missing {
		return &command.Rejection{Reason: command.SchemaNew}
	}
	return nil
}

func (m missingDescriptors) rejectPart(p object.PartitionID, part *command.TransactionPart) (r *command.Rejection) {
	for _, t := range part.Tables {
		r = cmp.Or(r, m.reject(p, t.Table))
	}
	for _, write := range part.Writes {
		r = cmp.Or(r, m.reject(p, write.Table))
	}
	return r
}

// rejectTransaction returns the votes of a transaction if a participant lacks a descriptor, and nil otherwise.
func (m missingDescriptors) rejectTransaction(t *command.Transaction) []*command.Vote {
	votes := make([]*command.Vote, len(t.Parts))
	for i := range t.Parts {
		votes[i] = &command.Vote{Rejection: m.rejectPart(t.Parts[i].Partition, &t.Parts[i].Part)}
	}
	if slices.ContainsFunc(votes, func(v *command.Vote) bool { return !v.Yes() }) {
		return votes
	}
	return nil
}
