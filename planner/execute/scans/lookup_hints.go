package scans

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/grouphints"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

const (
	// groupHintBytes is the capacity of each of a node's two caches of hints. It suffices for about 200,000 integer keys.
	groupHintBytes = 16 << 20

	// hintLoadTimeout ends a load that waits for an unavailable partition.
	hintLoadTimeout = 30 * time.Second
)

// groupHints holds a node's hints and counts their use.
type groupHints struct {
	*grouphints.Cache
	rows     *grouphints.Cache // row hints; see lookup_unique.go
	schedule grouphints.Schedule

	mu      sync.Mutex           // guards pending
	pending []*globalindex.Index // the indexes whose hints are to be loaded; the first is being loaded

	hits   atomic.Int64 // keys whose rows were found without the global index
	misses atomic.Int64 // keys that were looked up in the global index
	loads  atomic.Int64 // times that all hints of a table were loaded
}

func (h *groupHints) counters() []status.Counter {
	return []status.Counter{
		{Name: "group_hint_hits", Value: h.hits.Load()},
		{Name: "group_hint_misses", Value: h.misses.Load()},
		{Name: "group_hint_loads", Value: h.loads.Load()},
		{Name: "group_hint_bytes", Value: h.Bytes() + h.rows.Bytes()},
	}
}

// RememberGroup records the placement group of an index entry that is being created, if its index enforces the primary
// key. The index may still be being built, as after a table rewrite.
func (sc *Scanner) RememberGroup(n *globalindex.Index, entry object.ID, values []datum.Datum) {
	if !n.Def.Primary || n.Def.InGroup || !n.Table.Grouped() {
		return
	}
	if row, err := n.RowOf(values); err == nil {
		sc.svc.hints.PutInserted(entry, n.Table.DirectoryID(row))
	}
}

// loadHintsIfDue counts keys that were found in a unique index, and may start to load its hints in the
// background. One index is loaded at a time.
func (svc *Service) loadHintsIfDue(n *globalindex.Index, found int) {
	h := &svc.hints
	if svc.cfg.HintLoadBytes < 0 || !h.schedule.Miss(n.Def.Entries, found) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.pending = append(h.pending, n); len(h.pending) > 1 {
		return
	}
	svc.deps.Background(func(ctx context.Context) {
		for ; n != nil; n = h.nextPending() {
			if err := svc.loadHints(ctx, n); err != nil {
				svc.cfg.Logger.Debug("could not load placement group hints", "table", n.Table.Name, "error", err)
			}
			h.schedule.Loaded(n.Def.Entries)
		}
	})
}

// nextPending removes the first pending index and returns the next one, or nil.
func (h *groupHints) nextPending() *globalindex.Index {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.pending = h.pending[1:]; len(h.pending) == 0 {
		h.pending = nil
		return nil
	}
	return h.pending[0]
}

// loadHints reads a unique index and stores its entries as hints, unless they exceed execute.Config.HintLoadBytes.
// It takes no snapshot, because a hint may be wrong or missing.
func (svc *Service) loadHints(ctx context.Context, n *globalindex.Index) (err error) {
	defer svc.router.RecoverPanic(&err)
	ctx, cancel := context.WithTimeout(ctx, hintLoadTimeout)
	defer cancel()
	t, program := n.EntryTable, projection.KeyAndColumns(n.EntryTable, n.RowColumns())
	read := &command.Read{
		Table: t.ID, Schema: t.Version, Spans: []command.Span{command.TableSpan(t.ID)},
		PushdownExpr: command.EncodePushdownExpr(&program), Limit: -1, ChunkBytes: svc.cfg.ChunkBytes,
	}
	cache := svc.hints.rows
	if n.Def.Primary {
		cache = svc.hints.Cache
	}
	hints, bytes := make(map[object.ID]object.ID), int64(0)
	for _, p := range svc.deps.Catalog.Catalog().Partitions {
		err := svc.readPartition(ctx, p.ID, t, read, len(program.Project), func(values []datum.Datum) (bool, error) {
			key, err := plan.KeyOf(t, values)
			if err != nil {
				return false, err
			}
			row, err := n.RowOf(values)
			if err != nil {
				return false, err
			}
			if hints[key] = row; n.Def.Primary {
				hints[key] = n.Table.DirectoryID(row)
			}
			bytes += grouphints.Size(key, hints[key])
			return bytes <= svc.cfg.HintLoadBytes, nil
		})
		if err != nil || bytes > svc.cfg.HintLoadBytes {
			return err
		}
	}
	for key, hint := range hints {
		cache.Put(key, hint)
	}
	svc.hints.loads.Add(1)
	return nil
}
