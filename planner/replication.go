package planner

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/publication"
)

// Replication holds the services of the node that replication slots and their streams use.
type Replication struct {
	Log  *changelog.Log
	Node object.NodeID
	// SystemID identifies the cluster in the result of IDENTIFY_SYSTEM.
	SystemID uint64
	// TimestampSnapshot is partitions.Client.TimestampSnapshot.
	TimestampSnapshot func(ctx context.Context, parts []object.PartitionID) (routing.Snapshot, hlc.Timestamp, error)
	LeaseSnapshot     snapshots.LeaseFunc
}

// replicationState owns a session's temporary slots, and the snapshot that its last command has exported.
type replicationState struct {
	slots     *publication.Slots // nil until it is needed
	endExport func()
}

func (r *replicationState) forgetExport() {
	if r.endExport != nil {
		r.endExport()
		r.endExport = nil
	}
}

func (r *replicationState) close() {
	if r.forgetExport(); r.slots != nil {
		r.slots.Close()
	}
}

// slots returns the session's access to replication slots, without checking privileges.
func (s *Session) slots() (*publication.Slots, error) {
	deps := s.backend.deps.Replication
	if deps == nil {
		return nil, pgerror.NotSupported("logical replication here")
	}
	if s.replication.slots == nil {
		s.replication.slots = &publication.Slots{Log: deps.Log, Database: s.catalog.database, PID: int32(s.conn.PID)}
	}
	return s.replication.slots, nil
}

// checkReplication fails unless the cluster supports logical replication and a role may use it. A stream bypasses all other
// privileges, so the check uses the latest catalog.
func (s *Session) checkReplication(ctx context.Context, role object.RoleID, action string) error {
	if err := s.catalog.refreshForStatement(ctx); err != nil {
		return err
	}
	snap := s.catalog.current()
	if a := snap.Actor(role); !a.Superuser && !a.Replication {
		return pgerror.New(pgerror.InsufficientPrivilege, "must be superuser or replication role to %s", action).
			WithHint("Use ALTER ROLE ... REPLICATION to give a role this attribute.")
	}
	return nil
}

// checkReplicationLogin is checkReplication for the role of a replication connection.
func (s *Session) checkReplicationLogin(ctx context.Context) error {
	return s.checkReplication(ctx, cmp.Or(s.identity.login, catalog.BootstrapRole), "start walsender")
}

// listSlots returns the contents of pg_replication_slots.
func (s *Session) listSlots() ([]pgcatalog.ReplicationSlot, error) {
	if s.backend.deps.Replication == nil {
		return nil, nil
	}
	slots, err := s.slots()
	if err != nil {
		return nil, err
	}
	return slots.List(s.frame.ctx)
}

// checkNoActiveSlot fails if a database that is being dropped has a slot in use. The oracle drops its other slots afterwards.
func checkNoActiveSlot(ctx context.Context, deps *Replication, database *catalog.Definition) error {
	if deps == nil {
		return nil
	}
	slots, err := (&publication.Slots{Log: deps.Log}).List(ctx)
	if i := slices.IndexFunc(slots, func(s pgcatalog.ReplicationSlot) bool { return s.Active && s.Database == database.OID }); i >= 0 {
		return pgerror.New(pgerror.ObjectInUse, "database \"%s\" is used by an active logical replication slot", database.Name).
			WithDetail("Slot \"%s\" is active for PID %d.", slots[i].Name, slots[i].PID)
	}
	return err
}

// currentLSN implements pg_current_wal_lsn.
func (s *Session) currentLSN(ctx context.Context) (publication.LSN, error) {
	slots, err := s.slots()
	if err != nil {
		return 0, err
	}
	return slots.Current(ctx)
}

// callSlotFunction implements the functions that change replication slots.
func (s *Session) callSlotFunction(ctx context.Context, function string, args []datum.Datum) (_ datum.Datum, err error) {
	sqlName, _, _ := strings.Cut(function, ".")
	defer func() { s.auditReplication(&publication.Command{Name: sqlName, Slot: args[0].Text()}, err) }()
	slots, err := s.slots()
	if err = cmp.Or(err, s.checkReplication(ctx, s.identity.role(), "use replication slots")); err != nil {
		return datum.Null, err
	}
	if err := s.tx.replay.guardSideEffect(); err != nil {
		return datum.Null, err
	}
	name, lsn := args[0].Text(), publication.LSN(0)
	switch {
	case function == "pg_drop_replication_slot":
		return datum.NewText(""), slots.Drop(ctx, name, false)
	case function == "pg_replication_slot_advance.end_lsn":
		lsn, err = slots.Advance(ctx, name, publication.LSN(args[1].LSN()))
	case len(args) > 3 && args[3].Bool():
		err = publication.ErrTwoPhase()
	default:
		if err = s.checkNoWrites(); err == nil {
			lsn, err = slots.Create(ctx, name, args[1].Text(), len(args) > 2 && args[2].Bool(), nil)
		}
	}
	return lsn.Datum(), err
}

// checkNoWrites keeps the creation of a slot from waiting for a bulk load of its own transaction.
func (s *Session) checkNoWrites() error {
	if t := s.tx.txn; t != nil && (t.ReadWriteSet().Writes() > 0 || t.ReadWriteSet().AnySpilled()) {
		return pgerror.New(pgerror.ActiveSQLTransaction, "cannot create logical replication slot in transaction that has performed writes")
	}
	return nil
}

// runReplicationCommand executes a query for which publication.IsCommand is true. statement_timeout does not apply.
func (s *Session) runReplicationCommand(ctx context.Context, query string, sink session.RowSink) (session.Completion, error) {
	_, end := s.beginCall(ctx)
	defer end()
	s.frame.ctx = ctx
	s.setActive(query)
	c, err := publication.Parse(query)
	if c == nil {
		c = &publication.Command{Name: publication.CommandName(query)}
	}
	var once sync.Once
	audit := func(err error) { once.Do(func() { s.auditReplication(c, err) }) }
	if err == nil {
		err = s.executeReplicationCommand(ctx, c, sink, func() { audit(nil) })
	}
	if err != nil {
		err = s.clientError(ctx, err)
		audit(err)
		s.abortOnError()
		return session.Completion{}, err
	}
	audit(nil)
	return session.Completion{Tag: c.Name}, nil
}

func (s *Session) executeReplicationCommand(ctx context.Context, c *publication.Command, sink session.RowSink, streamStarted func()) error {
	if s.tx.aborted() {
		return errAborted
	}
	slots, err := s.slots()
	if err = cmp.Or(err, s.checkReplicationLogin(ctx)); err != nil {
		return err
	}
	switch c.Name {
	case publication.CreateSlot:
		return s.createSlot(ctx, slots, c, sink)
	case publication.DropSlot:
		return slots.Drop(ctx, c.Slot, c.Wait)
	case publication.StartReplication:
		return s.stream(ctx, slots, c, streamStarted)
	}
	lsn, err := slots.Current(ctx)
	if err != nil {
		return err
	}
	columns := textColumns("systemid", "timeline", "xlogpos", "dbname")
	columns[1].Type = datum.Int4
	id := strconv.FormatUint(s.backend.deps.Replication.SystemID, 10)
	return sendRow(sink, columns, datum.NewText(id), datum.NewInt(1), datum.NewText(lsn.String()), datum.NewText(s.conn.Database))
}

func textColumns(names ...string) (columns []session.Column) {
	for _, name := range names {
		columns = append(columns, session.Column{Name: name, Type: datum.Text})
	}
	return columns
}

func sendRow(sink session.RowSink, columns []session.Column, row ...datum.Datum) error {
	if err := sink.Columns(columns); err != nil {
		return err
	}
	return sink.Row(row)
}

// checkSnapshotMode fails if the state of the transaction does not suit the option SNAPSHOT of CREATE_REPLICATION_SLOT.
func (tx *transaction) checkSnapshotMode(mode string) error {
	var rule string
	switch {
	case mode == publication.ExportSnapshot && tx.explicit():
		rule = "must not be called inside a transaction"
	case mode != publication.UseSnapshot:
		return nil
	case !tx.explicit():
		rule = "must be called inside a transaction"
	case tx.modes.isolation != levelRepeatableRead:
		rule = "must be called in REPEATABLE READ isolation mode transaction"
	case !tx.modes.readOnly:
		rule = "must be called in a read-only transaction"
	case tx.queried || len(tx.savepoints) > 0:
		rule = "must be called before any query or savepoint"
	default:
		return nil
	}
	return pgerror.New(pgerror.ActiveSQLTransaction, "%s ... (SNAPSHOT '%s') %s", publication.CreateSlot, mode, rule)
}

// createSlot executes CREATE_REPLICATION_SLOT.
func (s *Session) createSlot(ctx context.Context, slots *publication.Slots, c *publication.Command, sink session.RowSink) error {
	if err := cmp.Or(s.tx.checkSnapshotMode(c.Snapshot), s.checkNoWrites()); err != nil {
		return err
	}
	deps, exported := s.backend.deps.Replication, datum.Null
	var takeSnapshot func() (hlc.Timestamp, error)
	if c.Snapshot != publication.NoSnapshot {
		takeSnapshot = func() (at hlc.Timestamp, err error) {
			snapshot, err := s.backend.deps.Executor.Transactions().Snapshots.TakeWith(ctx, s.catalog.database,
				func(ctx context.Context, parts []object.PartitionID) (pinned routing.Snapshot, err error) {
					pinned, at, err = deps.TimestampSnapshot(ctx, parts)
					return pinned, err
				})
			switch {
			case err != nil:
			case c.Snapshot == publication.UseSnapshot:
				s.tx.useSnapshot(snapshot)
			default:
				// The consumer may open each connection through a load balancer, so any node must be able to import it.
				id, end := s.backend.deps.Executor.Transactions().Snapshots.Export(snapshot, s.catalog.database, deps.Node)
				exported, s.replication.endExport = datum.NewText(id), end
			}
			return at, err
		}
	}
	lsn, err := slots.Create(ctx, c.Slot, c.Plugin, c.Temporary, takeSnapshot)
	if err != nil {
		return err
	}
	columns := textColumns("slot_name", "consistent_point", "snapshot_name", "output_plugin")
	return sendRow(sink, columns, datum.NewText(c.Slot), datum.NewText(lsn.String()), exported, datum.NewText(c.Plugin))
}

// stream executes START_REPLICATION.
func (s *Session) stream(ctx context.Context, slots *publication.Slots, c *publication.Command, started func()) error {
	client, ok := s.conn.Client.(session.Streamer)
	if !ok {
		return pgerror.NotSupported("%s by this client", c.Name)
	}
	if s.tx.explicit() {
		return errNotInTransaction(c.Name)
	}
	timeout, _ := strconv.ParseInt(s.settings.values.Get("wal_sender_timeout"), 10, 64)
	return slots.Stream(ctx, c, publication.StreamConfig{
		Client: auditedStreamer{client, started}, Catalog: s.backend.deps.Catalog, Format: s.settings.derived.format, Timeout: time.Duration(timeout) * time.Millisecond,
		Memory: s.conn.Memory, Disk: s.conn.disk, WorkMem: s.settings.derived.execution.WorkMem, Progress: s.conn.activity.SetStreamProgress,
	})
}
