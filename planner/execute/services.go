package execute

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/checktable"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/statistics"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// This file has the entry points for work that is not the execution of a plan.

// Transactions returns the manager that begins transactions, and locks tables and sequences.
func (x *Executor) Transactions() *txn.Manager { return x.txns }

// Scans returns the service for reads outside statements, such as exports.
func (x *Executor) Scans() *scans.Service { return x.scans }

// DML returns the service for writes outside statements, such as table loads.
func (x *Executor) DML() *dml.Service { return x.dml }

// VerifyColocatedKeys calls ddl.Service.VerifyColocatedKeys.
func (x *Executor) VerifyColocatedKeys(ctx context.Context, table object.OID, settings *stmt.Settings) error {
	wr := x.dml.Open(ctx, stmt.Spec{Plan: &plan.Plan{}, Settings: settings, Role: stmt.NoUserCode})
	defer wr.Close()
	return x.ddl.VerifyColocatedKeys(ctx, wr, table)
}

// RestoreColocatedKey calls ddl.Service.RestoreColocatedKey.
func (x *Executor) RestoreColocatedKey(ctx context.Context, table, key object.OID, settings *stmt.Settings) error {
	wr := x.dml.Open(ctx, stmt.Spec{Plan: &plan.Plan{}, Settings: settings, Role: stmt.NoUserCode})
	defer wr.Close()
	return x.ddl.RestoreColocatedKey(ctx, wr, table, key)
}

// AbortBuild calls ddl.Service.AbortBuild.
func (x *Executor) AbortBuild(ctx context.Context, p *plan.Plan, settings *stmt.Settings) error {
	wr := x.dml.Open(ctx, stmt.Spec{Plan: p, Settings: settings, Role: stmt.NoUserCode})
	defer wr.Close()
	return x.ddl.AbortBuild(ctx, wr)
}

// Begin starts a transaction. It sends no requests.
func (x *Executor) Begin(opts txn.Options) *txn.Transaction { return x.txns.Begin(opts) }

// NextValue returns the next value of a sequence. tx is the session's transaction, or nil.
func (x *Executor) NextValue(ctx context.Context, tx *txn.Transaction, s *stmt.Settings, sequence *catalog.Definition) (int64, error) {
	values, err := x.txns.AllocateSequence(ctx, tx, s.LockTimeout, sequence.OID, 1, s.OrdersNextValues(sequence))
	return values.First, err
}

// InitEnv prepares an environment in which a session evaluates expressions without an execution.
func (x *Executor) InitEnv(env *expr.Env, settings *stmt.Settings) { settings.InitEnv(env, x.cfg.Rand) }

// TableSizes returns the number of objects and bytes of each table, as reported by the partitions. If tables are given, it may
// omit the others.
func (x *Executor) TableSizes(ctx context.Context, tables ...object.TableID) (map[object.TableID]status.Size, error) {
	if x.deps.Status == nil {
		return nil, nil
	}
	return x.deps.Status.TableSizes(ctx, tables...)
}

// Partitions returns the status of every partition.
func (x *Executor) Partitions(ctx context.Context) ([]status.Partition, error) {
	if x.deps.Status == nil {
		return nil, nil
	}
	return x.deps.Status.Partitions(ctx)
}

// RoundTrip returns the network's round trip to the most distant node.
func (x *Executor) RoundTrip() time.Duration { return x.txns.RoundTrip() }

// Contention returns the table and row locks that transactions hold, and the transactions that they are waiting
// for.
func (x *Executor) Contention(ctx context.Context) (pgcatalog.LockState, error) {
	if x.deps.Status == nil {
		return pgcatalog.LockState{}, nil
	}
	return status.Contention(ctx, x.deps.Status)
}

// ResetSamples discards the samples of all reachable nodes.
func (x *Executor) ResetSamples(ctx context.Context) error {
	if x.deps.ResetSamples == nil {
		return nil
	}
	return x.deps.ResetSamples(ctx)
}

// Statistics returns this node's copy of the table statistics.
func (x *Executor) Statistics() *statistics.Cache { return x.statistics }

// CheckTable verifies that a table is consistent with the directory, its indexes and the tables that its foreign keys
// reference, a reference table with its copies, and a following table's placement groups with those of its parents. It reads
// them from one snapshot and compares in both directions. It returns one line per inconsistency, up to a limit. For
// an index that is still being built, only the existing entries are checked.
//
// Only the table's owner may call CheckTable. The error may be routing.ErrReplan or routing.ErrRestart.
func (x *Executor) CheckTable(ctx context.Context, table object.OID, settings *stmt.Settings) ([]string, error) {
	t := x.deps.Catalog.Catalog().TableByOID(table)
	if t == nil {
		return nil, pgerror.New(pgerror.UndefinedTable, "relation with OID %d does not exist", table)
	}
	if t.IsView() {
		return nil, pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a table", t.Name)
	}
	p := &plan.Plan{Tables: []*catalog.Table{t}, RequiredPrivileges: []catalog.RequiredPrivilege{{OID: t.OID, Class: catalog.TableClass, Owner: true}}}
	if err := x.CheckPrivileges(ctx, p, settings); err != nil {
		return nil, err
	}
	sc := x.scans.Open(ctx, stmt.Spec{Plan: p, Settings: settings, Role: stmt.AsTableOwner})
	defer sc.Close()
	tables := []*catalog.Table{t}
	for i := range t.ForeignKeys {
		if parent := sc.Catalog().TableByOID(t.ForeignKeys[i].Parent); parent != nil {
			tables = append(tables, parent)
		}
	}
	var err error
	if sc.Snapshot, err = x.txns.Snapshots.ForStatement(ctx, tables...); err != nil {
		return nil, err
	}
	return checktable.Run(ctx, sc, t)
}

// ReferenceRows returns the number of rows that a reference table may have.
func (x *Executor) ReferenceRows() int { return x.cfg.ReferenceRows }
