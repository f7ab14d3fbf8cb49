package publication

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Services holds the services of the node that replication slots and their streams use.
type Services struct {
	Log  *changelog.Log
	Node object.NodeID
	// SystemID identifies the cluster in the results of IDENTIFY_SYSTEM and pg_control_system.
	SystemID uint64
	// TimestampSnapshot is partitions.Client.TimestampSnapshot.
	TimestampSnapshot func(ctx context.Context, parts []object.PartitionID) (routing.Snapshot, hlc.Timestamp, error)
	LeaseSnapshot     snapshots.LeaseFunc
}

// Session owns a session's temporary slots, and the snapshot that its last command has exported.
type Session struct {
	Services *Services // nil if logical replication is not available
	Executor *execute.Executor
	Conn     *sessionenv.Connection
	Frame    *sessionenv.Frame
	Tx       *txnblock.Block
	Catalog  *sessionenv.Catalog
	Identity *sessionenv.Identity
	Settings *sessionenv.Settings
	Audit    func(*Command, error) // records a call of a function that changes a slot

	slots     *Slots // nil until it is needed
	endExport func()
	tenant    object.ID // the result of tenantGroup for tenantFor
	tenantFor tenantSettings
}

// ForgetExport ends the export of the last command's snapshot. Call it before each query.
func (s *Session) ForgetExport() {
	if s.endExport != nil {
		s.endExport()
		s.endExport = nil
	}
}

// Close releases the exported snapshot and the temporary slots.
func (s *Session) Close() {
	s.ForgetExport()
	if s.slots != nil {
		s.slots.Close()
	}
}

// openSlots returns the session's access to replication slots, without checking privileges.
func (s *Session) openSlots() (*Slots, error) {
	deps := s.Services
	if deps == nil {
		return nil, pgerror.NotSupported("logical replication here")
	}
	if s.slots == nil {
		s.slots = &Slots{Log: deps.Log, Database: s.Catalog.Database, PID: int32(s.Conn.PID)}
	}
	return s.slots, nil
}

// checkReplication fails unless the cluster supports logical replication and a role may use it. A stream bypasses all other
// privileges, so the check uses the latest catalog.
func (s *Session) checkReplication(ctx context.Context, role object.RoleID, action string) error {
	if err := s.Catalog.RefreshForStatement(ctx); err != nil {
		return err
	}
	snap := s.Catalog.Current()
	if a := snap.Actor(role); !a.Superuser && !a.Replication {
		return pgerror.New(pgerror.InsufficientPrivilege, "must be superuser or replication role to %s", action).
			WithHint("Use ALTER ROLE ... REPLICATION to give a role this attribute.")
	}
	return nil
}

// CheckLogin is checkReplication for the role of a replication connection.
func (s *Session) CheckLogin(ctx context.Context) error {
	return s.checkReplication(ctx, cmp.Or(s.Identity.Login, catalog.BootstrapRole), "start walsender")
}

// ListSlots returns the contents of pg_replication_slots.
func (s *Session) ListSlots() ([]pgcatalog.ReplicationSlot, error) {
	if s.Services == nil {
		return nil, nil
	}
	slots, err := s.openSlots()
	if err != nil {
		return nil, err
	}
	return slots.List(s.Frame.Ctx)
}

// CheckNoActiveSlot fails if a database that is being dropped has a slot in use. The oracle drops its other slots afterwards.
func CheckNoActiveSlot(ctx context.Context, deps *Services, database *catalog.Definition) error {
	if deps == nil {
		return nil
	}
	slots, err := (&Slots{Log: deps.Log}).List(ctx)
	if i := slices.IndexFunc(slots, func(s pgcatalog.ReplicationSlot) bool { return s.Active && s.Database == database.OID }); i >= 0 {
		return pgerror.New(pgerror.ObjectInUse, "database \"%s\" is used by an active logical replication slot", database.Name).
			WithDetail("Slot \"%s\" is active for PID %d.", slots[i].Name, slots[i].PID)
	}
	return err
}

// CurrentLSN implements pg_current_wal_lsn.
func (s *Session) CurrentLSN(ctx context.Context) (LSN, error) {
	slots, err := s.openSlots()
	if err != nil {
		return 0, err
	}
	return slots.Current(ctx)
}

// SystemID returns the column system_identifier of pg_control_system.
func (s *Session) SystemID() (datum.Datum, error) {
	if s.Services == nil {
		return datum.Null, pgerror.NotSupported("pg_control_system here")
	}
	return datum.NewInt(int64(s.Services.SystemID)), nil
}

// CallSlotFunction implements the functions that change replication slots.
func (s *Session) CallSlotFunction(ctx context.Context, function string, args []datum.Datum) (_ datum.Datum, err error) {
	sqlName, _, _ := strings.Cut(function, ".")
	defer func() { s.Audit(&Command{Name: sqlName, Slot: args[0].Text()}, err) }()
	slots, err := s.openSlots()
	if err = cmp.Or(err, s.checkReplication(ctx, s.Identity.Role(), "use replication slots")); err != nil {
		return datum.Null, err
	}
	if err := s.Tx.Replay.GuardSideEffect(); err != nil {
		return datum.Null, err
	}
	name, lsn := args[0].Text(), LSN(0)
	switch {
	case function == "pg_drop_replication_slot":
		return datum.NewText(""), slots.Drop(ctx, name, false)
	case function == "pg_replication_slot_advance.end_lsn":
		lsn, err = slots.Advance(ctx, name, LSN(args[1].LSN()))
	case len(args) > 3 && args[3].Bool():
		err = ErrTwoPhase()
	default:
		if err = s.checkNoWrites(); err == nil {
			lsn, err = slots.Create(ctx, name, args[1].Text(), len(args) > 2 && args[2].Bool(), nil)
		}
	}
	return lsn.Datum(), err
}

// checkNoWrites keeps the creation of a slot from waiting for a bulk load of its own transaction.
func (s *Session) checkNoWrites() error {
	if t := s.Tx.Txn; t != nil && (t.ReadWriteSet().Writes() > 0 || t.ReadWriteSet().AnySpilled()) {
		return pgerror.New(pgerror.ActiveSQLTransaction, "cannot create logical replication slot in transaction that has performed writes")
	}
	return nil
}

// Execute runs a replication command. START_REPLICATION calls streamStarted before it sends any data.
func (s *Session) Execute(ctx context.Context, c *Command, sink session.RowSink, streamStarted func()) error {
	if s.Tx.Aborted() {
		return txnblock.ErrAborted
	}
	slots, err := s.openSlots()
	if err = cmp.Or(err, s.CheckLogin(ctx)); err != nil {
		return err
	}
	switch c.Name {
	case CreateSlot:
		return s.createSlot(ctx, slots, c, sink)
	case DropSlot:
		return slots.Drop(ctx, c.Slot, c.Wait)
	case StartReplication:
		return s.stream(ctx, slots, c, streamStarted)
	}
	lsn, err := slots.Current(ctx)
	if err != nil {
		return err
	}
	columns := textColumns("systemid", "timeline", "xlogpos", "dbname")
	columns[1].Type = datum.Int4
	id := strconv.FormatUint(s.Services.SystemID, 10)
	return sendRow(sink, columns, datum.NewText(id), datum.NewInt(1), datum.NewText(lsn.String()), datum.NewText(s.Conn.Database))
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
func checkSnapshotMode(tx *txnblock.Block, mode string) error {
	var rule string
	switch {
	case mode == ExportSnapshot && tx.Explicit():
		rule = "must not be called inside a transaction"
	case mode != UseSnapshot:
		return nil
	case !tx.Explicit():
		rule = "must be called inside a transaction"
	case tx.Modes.Isolation != txnblock.LevelRepeatableRead:
		rule = "must be called in REPEATABLE READ isolation mode transaction"
	case !tx.Modes.ReadOnly:
		rule = "must be called in a read-only transaction"
	case tx.Queried || len(tx.Savepoints) > 0:
		rule = "must be called before any query or savepoint"
	default:
		return nil
	}
	return pgerror.New(pgerror.ActiveSQLTransaction, "%s ... (SNAPSHOT '%s') %s", CreateSlot, mode, rule)
}

// createSlot executes CREATE_REPLICATION_SLOT.
func (s *Session) createSlot(ctx context.Context, slots *Slots, c *Command, sink session.RowSink) error {
	if err := cmp.Or(checkSnapshotMode(s.Tx, c.Snapshot), s.checkNoWrites()); err != nil {
		return err
	}
	deps, exported := s.Services, datum.Null
	var takeSnapshot func() (hlc.Timestamp, error)
	if c.Snapshot != NoSnapshot {
		takeSnapshot = func() (at hlc.Timestamp, err error) {
			snapshot, err := s.Executor.Transactions().Snapshots.TakeWith(ctx, s.Catalog.Database,
				func(ctx context.Context, parts []object.PartitionID) (pinned routing.Snapshot, err error) {
					pinned, at, err = deps.TimestampSnapshot(ctx, parts)
					return pinned, err
				})
			switch {
			case err != nil:
			case c.Snapshot == UseSnapshot:
				s.Tx.UseSnapshot(snapshot)
			default:
				// The consumer may open each connection through a load balancer, so any node must be able to import it.
				id, end := s.Executor.Transactions().Snapshots.Export(snapshot, s.Catalog.Database, deps.Node)
				exported = datum.NewText(id)
				s.endExport = end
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
func (s *Session) stream(ctx context.Context, slots *Slots, c *Command, started func()) error {
	client, ok := s.Conn.Client.(session.Streamer)
	if !ok {
		return pgerror.NotSupported("%s by this client", c.Name)
	}
	if s.Tx.Explicit() {
		return txnblock.ErrNotInTransaction(c.Name)
	}
	timeout, _ := strconv.ParseInt(s.Settings.Values.Get("wal_sender_timeout"), 10, 64)
	return slots.Stream(ctx, c, StreamConfig{
		Client: auditedStreamer{client, started}, Catalog: s.Catalog.Node, Format: s.Settings.Derived.Format, Timeout: time.Duration(timeout) * time.Millisecond,
		Memory: s.Conn.Memory, Disk: s.Conn.Disk, WorkMem: s.Settings.Derived.Execution.WorkMem, Progress: s.Conn.Activity.SetStreamProgress,
	})
}

// auditedStreamer records a stream before its first row is sent, because a stream may never end.
type auditedStreamer struct {
	session.Streamer
	started func()
}

// CopyBoth implements session.Streamer.
func (a auditedStreamer) CopyBoth(ctx context.Context, receive func([]byte) error, send func(context.Context) error) error {
	a.started()
	return a.Streamer.CopyBoth(ctx, receive, send)
}
