package planner

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/deparse"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/planner/sysviews/privileges"
)

// newCatalogSource returns the source from which pg_catalog is computed for this session. The search path must be up
// to date with snap.
func (s *Session) newCatalogSource(snap *catalog.Snapshot) *pgcatalog.Source {
	return &pgcatalog.Source{
		SnapshotIndex: s.backend.indexes.Of(snap),
		Session: pgcatalog.Session{
			Actor: s.names.Path.Actor, Path: s.names.Path.Schemas,
			Database: s.conn.Database, FirstDatabase: s.backend.cfg.Database,
			Settings: s.settings.List, Cursors: s.portals.ListCursors, Prepared: s.statements.List, LastValue: s.sequences.LastValue,
			Size: s.cluster.TableSize, Sessions: s.cluster.ListActivity, AdvisoryLocks: s.cluster.ListLocks, LockState: s.cluster.ListContention,
			Statistics: s.backend.deps.Executor.Statistics().Peek, Deparse: s.deparse, Placements: s.settings.ShownPlacements,
			Now: s.backend.deps.Clock.Now, Usage: &s.backend.usage, Access: s.backend.cfg.Access, AvailableLocks: s.cluster.ListAvailableLocks,
			ReplicationSlots: s.replication.ListSlots, Counters: s.cluster.ReadCounters, Started: datum.Micros(s.backend.started),
			StatisticsSummary: s.backend.deps.Executor.Statistics().Summary, UnanalyzedChanges: s.cluster.UnanalyzedChanges,
			ViewColumns: s.viewColumns,
		},
	}
}

// deparse implements pgcatalog.Session.Deparse, and charges the memory to the session.
func (s *Session) deparse(source *pgcatalog.Source, text catalog.StoredText, pretty bool) (string, error) {
	held := memory.Reservation{Account: s.conn.Memory}
	defer held.Release()
	format := deparse.Text
	if pretty {
		format = deparse.Pretty
	}
	sql, err := format(s.frame.Ctx, text, s.viewConfig(source.Snapshot, &held), source)
	if isInvalidDefinition(err) { // it has no meaning to preserve, and its owner needs the text in order to repair it
		return text.Query(source.Snapshot), nil
	}
	return sql, err
}

// isInvalidDefinition reports whether err says that a stored text no longer fits the objects that it names.
func isInvalidDefinition(err error) bool {
	e := pgerror.As(err)
	return e != nil && slices.Contains([]string{"0A", "22", "3F", "42", "55"}, e.Code[:2])
}

// viewColumns calls bind.ViewColumns and charges the memory to the session.
func (s *Session) viewColumns(snap *catalog.Snapshot, view *catalog.Table) ([]session.Column, error) {
	held := memory.Reservation{Account: s.conn.Memory}
	defer held.Release()
	return bind.ViewColumns(s.frame.Ctx, view, s.viewConfig(snap, &held))
}

// viewConfig returns the configuration for binding a view's query in order to describe it.
func (s *Session) viewConfig(snap *catalog.Snapshot, held *memory.Reservation) bind.Config {
	take := func(bytes int64) error { return held.Add(s.frame.Ctx, bytes) }
	return bind.Config{
		Environment: resolve.Environment{
			Catalog: snap, Database: s.conn.Database, Role: s.identity.Role(), SearchPath: s.names.Path.Schemas, TempSchema: s.names.TempSchema,
		},
		Format: s.settings.Derived.Format, Parse: dialect.Parse, Reserve: take, ReservePlanMemory: take, TimeSlices: s.backend.cfg.TimeSlices,
	}
}

// callCatalog implements system information functions such as pg_get_expr.
func (s *Session) callCatalog(function string, args []datum.Datum) (datum.Datum, error) {
	if strings.HasSuffix(function, "_if_assigned") && s.tx.Number == 0 && !s.tx.MayWrite {
		return datum.Null, nil
	}
	switch function {
	case "pg_postmaster_start_time", "pg_conf_load_time":
		return datum.NewTimestampTZ(datum.Micros(s.backend.started)), nil
	case "inet_client_addr", "inet_client_port", "inet_server_addr", "inet_server_port":
		end := s.conn.Local
		if strings.HasPrefix(function, "inet_client") {
			end = s.conn.Remote
		}
		addr, port := pgcatalog.Address(end)
		if strings.HasSuffix(function, "port") {
			return port, nil
		}
		return addr, nil
	case "pg_stat_statements_reset":
		return s.cluster.ResetUsage(args)
	case "pg_stat_reset", "pg_stat_reset_single_table_counters":
		return datum.NewText(""), s.cluster.ResetCounters(function, args)
	case "pg_stat_clear_snapshot", "pg_stat_force_next_flush":
		s.cluster.ForgetCounters()
		return datum.NewText(""), nil
	case "pg_current_wal_lsn", "pg_current_wal_flush_lsn", "pg_current_wal_insert_lsn":
		lsn, err := s.replication.CurrentLSN(s.frame.Ctx)
		return lsn.Datum(), err
	case "pg_create_logical_replication_slot.lsn", "pg_replication_slot_advance.end_lsn", "pg_drop_replication_slot":
		return s.replication.CallSlotFunction(s.frame.Ctx, function, args)
	case "pg_control_system.system_identifier":
		return s.replication.SystemID()
	case "pg_logical_emit_message":
		content := args[2].Text()
		if args[2].Kind() == datum.KindBytes {
			content = args[2].ByteString()
		}
		lsn, err := s.replication.Emit(s.frame.Ctx, args[0].Bool(), args[1].Text(), content)
		return lsn.Datum(), err
	case "current_query":
		return datum.NewText(s.conn.Query), nil
	case "pg_trigger_depth":
		return datum.NewInt(int64(s.tx.Txn.TriggerDepth())), nil
	case "txid_current", "txid_current_if_assigned":
		return datum.NewInt(s.transactionNumber()), nil
	case "pg_current_xact_id", "pg_current_xact_id_if_assigned":
		return datum.NewXID8(uint64(s.transactionNumber())), nil
	case "pg_last_wal_receive_lsn", "pg_last_wal_replay_lsn", "pg_last_xact_replay_timestamp":
		return datum.Null, nil // as on a server that has never been a standby
	}
	if strings.HasPrefix(function, "to_reg") { // applications test with these functions whether an object exists
		s.catalog.CatchUpOnce()
	} else if queried := s.names.QueriedSource(); queried != s.names.Source() { // describe an object as the system relations list it
		if v, err := queried.Call(function, args); err == nil && !v.IsNull() {
			return v, nil
		}
	}
	return sessionenv.LookUpName(&s.catalog, func() (datum.Datum, error) { return s.names.Source().Call(function, args) })
}

// transactionNumber returns the result of txid_current, and assigns it on the first call in a transaction. Audit tables
// use it as a key, so it must be unique in the cluster. It consists of a time that the node uses only once, and the high
// bits of the process ID, which identify the node.
func (s *Session) transactionNumber() int64 {
	const pidBits, nodeBits = 31, 12
	for s.tx.Number == 0 {
		last := s.backend.lastNumbered.Load()
		next := max(last+1, datum.Micros(s.backend.deps.Clock.Now()))
		if s.backend.lastNumbered.CompareAndSwap(last, next) {
			s.tx.Number = next<<nodeBits | int64(s.conn.PID>>(pidBits-nodeBits))
		}
	}
	return s.tx.Number
}

// newFunctions returns the callbacks and the constant values that session-dependent SQL functions use.
func (s *Session) newFunctions() sqlfn.Session {
	b := s.backend
	return sqlfn.Session{
		Database:         s.conn.Database,
		Version:          "PostgreSQL " + settings.ServerVersion + " (ssmr " + b.cfg.Version + ")",
		PID:              int32(s.conn.PID),
		Clock:            func() int64 { return datum.Micros(b.deps.Clock.Now()) },
		Setting:          s.settings.CurrentSetting,
		SettingsVersion:  s.settings.Version,
		SetSetting:       s.settings.SetConfig,
		Sequence:         s.sequences.Call,
		SetSequence:      s.sequences.SetVal,
		CheckSchemaUsage: s.sequences.CheckSchemaUsage,
		Sleep:            s.frame.Sleep,
		CursorKey:        s.portals.CursorKey,
		Catalog:          s.callCatalog,
		AdvisoryLock:     s.advisory.Call,
		Notify:           s.channels.Notify,
		Channels:         s.channels.List,
		Signal:           s.cluster.Signal,
		Leader:           s.cluster.Leader,
		ExportSnapshot: func() (string, error) {
			return s.tx.ExportSnapshot(s.frame.Ctx, b.deps.Executor.Transactions().Snapshots, s.catalog.Database)
		},
		CheckTable: func(table uint32) ([]string, error) {
			return b.deps.Executor.CheckTable(s.frame.Ctx, object.OID(table), s.settings.Derived.Execution)
		},
		SerialSequence: func(table, column string) (string, error) {
			return sessionenv.LookUpName(&s.catalog, func() (string, error) { return s.sequences.SerialSequence(table, column) })
		},
		Privilege: func(function string, args []datum.Datum) (datum.Datum, error) {
			return sessionenv.LookUpName(&s.catalog, func() (datum.Datum, error) { return privileges.Has(s.names.Source(), &s.names, function, args) })
		},
	}
}
