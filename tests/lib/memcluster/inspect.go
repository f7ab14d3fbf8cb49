package memcluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Where returns the partitions that hold an object.
func (w *Cluster) Where(id object.ID) (holders []object.PartitionID) {
	for _, p := range w.partitionIDs {
		if rows := w.rows(p, command.Read{Table: id.Table(), Targets: []command.Target{{ID: id}}}, nil); len(rows) > 0 {
			holders = append(holders, p)
		}
	}
	return holders
}

// IDs returns the IDs of a table's objects in ascending order.
func (w *Cluster) IDs(table object.TableID) (ids []object.ID) {
	t := w.Cache.Catalog().Tables.Get(table)
	var columns []expr.Expr
	for _, c := range t.PrimaryKey {
		columns = append(columns, expr.NewColumn(c, t.Columns[c].Type, t.Columns[c].Name))
	}
	for _, p := range w.partitionIDs {
		for _, row := range w.rows(p, command.Read{Table: table, Spans: []command.Span{command.TableSpan(table)}}, columns) {
			key, err := datum.DecodeTuple(row, nil)
			w.check(err)
			id, err := plan.KeyOf(t, key)
			w.check(err)
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// rows executes a read under whichever descriptor the partition has. It waits for the second phase of a commit that
// has written the rows, and returns nothing if the read is rejected for another reason.
func (w *Cluster) rows(p object.PartitionID, r command.Read, project []expr.Expr) (rows [][]byte) {
	ctx := context.Background()
	r.Limit, r.PushdownExpr = -1, command.EncodePushdownExpr(&command.PushdownExpr{Project: project})
	var chunk *command.ReadChunk
	var err error
	w.check(poll.Retry(poll.Timeout, func() error {
		chunk, err = w.Client.Read(ctx, p, &r)
		for err == nil && chunk.Rejection != nil && chunk.Rejection.Schema > r.Schema {
			r.Schema = chunk.Rejection.Schema
			chunk, err = w.Client.Read(ctx, p, &r)
		}
		if err == nil && chunk.Rejection != nil && chunk.Rejection.Reason == command.NotArrived {
			return errors.New("a row still has a staged change")
		}
		return nil
	}))
	for err == nil {
		if chunk.Err != nil {
			err = chunk.Err
		} else if rows = append(rows, chunk.Rows...); chunk.Cursor.IsZero() {
			break
		} else {
			chunk, err = w.Client.Next(ctx, p, chunk.Cursor)
		}
	}
	w.check(err)
	return rows
}

// directoryID returns the key of an object's directory entry.
func (w *Cluster) directoryID(id object.ID) object.ID {
	return w.Entries([]catalog.LocationAssignment{{ID: id}})[0].ID
}

// Directory returns an object's location according to the oracle.
func (w *Cluster) Directory(id object.ID) object.Location {
	locations, _, err := w.oracle.Locate([]object.ID{w.directoryID(id)})
	if w.check(err); err != nil {
		return object.Location{}
	}
	return locations[0]
}

// Pinned reports whether a user has pinned an object by moving it manually.
func (w *Cluster) Pinned(id object.ID) bool {
	placed, err := w.oracle.CurrentPlacement(w.directoryID(id))
	w.check(err)
	return placed.Pinned
}

// Cursors returns the number of open cursors.
func (w *Cluster) Cursors() int { return w.service.Status()[0].Cursors }

// Held lists the row locks that are held or awaited. It omits those of two-phase commits, which end in the background.
func (w *Cluster) Held() []rpc.Lock {
	held, _ := w.locks()
	return held
}

// locks returns the result of Held, and whether a two-phase commit is in flight.
func (w *Cluster) locks() (held []rpc.Lock, committing bool) {
	prepared := make(map[object.TransactionID]bool)
	for _, t := range w.Client.Transactions(context.Background(), w.partitionIDs) {
		prepared[t.ID] = prepared[t.ID] || len(t.Participants) > 0 && !t.Waiting
	}
	all := w.Client.Locks(context.Background(), w.partitionIDs)
	held = slices.DeleteFunc(all, func(l rpc.Lock) bool { return prepared[l.Transaction] })
	return held, len(held) < len(all)
}

// settledStatus returns the status of the partitions after the two-phase commits in flight have ended, so that sizes,
// and the plans that depend on them, are reproducible.
func (w *Cluster) settledStatus() []rpc.Status {
	w.SettleCommits()
	return w.service.Status()
}

// Locks returns the number of row locks that are held or awaited.
func (w *Cluster) Locks() int { return len(w.Held()) }

// HasWaiter reports whether a request is waiting for a row lock.
func (w *Cluster) HasWaiter() bool {
	return slices.ContainsFunc(w.Held(), func(l rpc.Lock) bool { return l.Waiting })
}

// LoseLocks releases a transaction's row locks without telling it, as the failure of a leader would.
func (w *Cluster) LoseLocks(owner object.TransactionID) {
	for _, p := range w.partitionIDs {
		w.Client.UnlockObjects(p, owner, nil)
	}
}

// statusSource supplies the tables of schema ssmr. Those that only a server can fill are empty.
type statusSource struct{ w *Cluster }

func (statusSource) Self() object.NodeID                                 { return node }
func (s statusSource) CacheStats() catalog.CacheStats                    { return s.w.CacheStats() }
func (s statusSource) Moves(ctx context.Context) ([]catalog.Move, error) { return s.w.Moves(ctx) }

func (statusSource) Archive() *status.Archive { return nil }

func (statusSource) Usage(context.Context) (catalog.Weights, error) { return catalog.Weights{}, nil }

func (statusSource) ChangeLog(context.Context) (changelog.Status, error) {
	return changelog.Status{}, nil
}

func (statusSource) AllocatorSteps(context.Context) ([]status.AllocatorStep, error) { return nil, nil }
func (statusSource) Counters(context.Context) ([]status.Counter, error)             { return nil, nil }
func (statusSource) Groups(context.Context, *catalog.Snapshot, map[object.TableID]*catalog.Table, func(object.ID) error) ([]status.PlacementGroup, error) {
	return nil, nil
}
func (statusSource) Rebalancing(context.Context) ([]status.Rebalancing, error)  { return nil, nil }
func (statusSource) Replicas(context.Context) ([]status.Replica, error)         { return nil, nil }
func (statusSource) Transactions(context.Context) ([]status.Transaction, error) { return nil, nil }
func (statusSource) IsRebuilding(context.Context, *catalog.Cluster) bool        { return false }

func (statusSource) Nodes(context.Context) (map[object.NodeID]status.Node, error) {
	return map[object.NodeID]status.Node{node: {Version: "test", Leads: map[object.RaftGroupID]uint64{object.OracleRaftGroup: 1}}}, nil
}

func (s statusSource) Partitions(context.Context) (list []status.Partition, _ error) {
	for _, p := range s.w.settledStatus() {
		objects := make(map[object.TableID]int64)
		for id, size := range p.Tables {
			objects[id] = size.Objects
		}
		list = append(list, status.Partition{
			Partition: p.Partition, Leader: p.Leader, Known: true, Size: status.Size{Objects: p.Size.Objects, Bytes: p.Size.Bytes},
			Applied: p.Applied, TableObjects: objects, Unbuilt: p.UnbuiltIndexes,
		})
	}
	return list, nil
}

func (s statusSource) TableSizes(_ context.Context, tables ...object.TableID) (map[object.TableID]status.Size, error) {
	sizes := make(map[object.TableID]status.Size)
	for _, p := range s.w.settledStatus() {
		for id := range s.w.Cache.Catalog().Tables.Keys() {
			if len(tables) > 0 && !slices.Contains(tables, id) {
				continue
			}
			sizes[id] = status.Size{Objects: sizes[id].Objects + p.Tables[id].Objects, Bytes: sizes[id].Bytes + p.Tables[id].Bytes}
		}
	}
	return sizes, nil
}

func (s statusSource) Policies(context.Context) ([]status.PlacementPolicy, error) {
	return []status.PlacementPolicy{
		{Name: "hash", Kind: "builtin", Static: true, State: "ready"},
		{Name: "chosen", Kind: "builtin", State: "failed", Error: fmt.Sprintf("%d partitions only", len(s.w.partitionIDs))},
	}, nil
}

func (s statusSource) Locks(context.Context) (list []status.Lock, _ error) {
	for _, l := range s.w.Held() {
		if l.Object != "" {
			l.Span = command.Span{Start: l.Object}
		}
		list = append(list, status.Lock{
			Partition: l.Partition, Table: l.Span.Start.Table(), Span: l.Span, Mode: l.Mode, Transaction: l.Transaction, Granted: !l.Waiting,
		})
	}
	return list, nil
}
