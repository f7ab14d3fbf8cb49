package planner

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/deparse"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/privileges"
	"github.com/ssmr/ssmr/planner/settings"
)

// newCatalogSource returns the source from which pg_catalog is computed for this session. The search path must be up
// to date with snap.
func (s *Session) newCatalogSource(snap *catalog.Snapshot) *pgcatalog.Source {
	source := &pgcatalog.Source{
		SnapshotIndex: s.backend.indexes.Of(snap),
		Session: pgcatalog.Session{
			Actor: s.names.path.actor, User: s.identity.acting.name, Path: s.names.path.schemas,
			Database: s.conn.Database, FirstDatabase: s.backend.firstDatabase(),
			Settings: s.settings.list, Cursors: s.portals.listCursors, Prepared: s.statements.list, LastValue: s.sequences.lastValue,
			Size: s.cluster.tableSize, Sessions: s.cluster.listActivity, AdvisoryLocks: s.cluster.listLocks, LockState: s.cluster.listContention,
			Statistics: s.backend.deps.Executor.Statistics().Peek, Deparse: s.deparse, Placements: s.settings.shownPlacements,
			Now: s.backend.deps.Clock.Now, Usage: &s.backend.usage, Access: s.backend.cfg.Access, AvailableLocks: s.cluster.listAvailableLocks,
			ReplicationSlots: s.listSlots, Counters: s.cluster.readCounters, Started: datum.Micros(s.backend.started),
		},
	}
	if s.identity.login == 0 {
		source.Guest = s.conn.User
	}
	return source
}

// deparse calls deparse.View and charges the memory to the session.
func (s *Session) deparse(view *catalog.Table) (string, bool) {
	held := memory.Reservation{Account: s.conn.Memory}
	defer held.Release()
	take, source := func(bytes int64) error { return held.Add(s.frame.ctx, bytes) }, s.names.source()
	return deparse.View(s.frame.ctx, view, bind.Config{
		Catalog: source.Snapshot, Format: s.settings.derived.format, Database: s.conn.Database, Role: s.identity.role(), SearchPath: s.names.path.schemas,
		TempSchema: s.names.tempSchema, Parse: dialect.Parse, Reserve: take, ReservePlanMemory: take, TimeSlices: s.backend.cfg.TimeSlices,
	}, source)
}

// catalogNames implements datum.CatalogNames with the session's catalog. It is used to convert reg* and enum values to and
// from text.
type catalogNames struct{ names *nameResolver }

// NameOf implements datum.CatalogNames.
func (n catalogNames) NameOf(t datum.Type, oid uint32) string {
	return n.names.source().NameOf(t, oid)
}

// OIDOf implements datum.CatalogNames.
func (n catalogNames) OIDOf(t datum.Type, name string) (uint32, error) {
	return lookUpName(n.names.catalog, func() (uint32, error) { return n.names.source().OIDOf(t, name) })
}

// Stored returns the name resolver for the text of a stored view or row security policy. Privileges on those names
// were checked when the object was created.
func (n catalogNames) Stored() datum.CatalogNames { return uncheckedNames{n} }

// uncheckedNames resolves names without checking the privileges on their schemas.
type uncheckedNames struct{ catalogNames }

// OIDOf implements datum.CatalogNames.
func (n uncheckedNames) OIDOf(t datum.Type, name string) (uint32, error) {
	return n.names.source().UncheckedOIDOf(t, name)
}

// EnumValues implements datum.CatalogNames.
func (n catalogNames) EnumValues(t datum.Type) (name string, values []datum.Datum) {
	return n.names.snapshot().EnumValues(t)
}

// Composite implements datum.CatalogNames.
func (n catalogNames) Composite(t datum.Type) *datum.Composite {
	return n.names.snapshot().Composite(t)
}

// callCatalog implements system information functions such as pg_get_expr.
func (s *Session) callCatalog(function string, args []datum.Datum) (datum.Datum, error) {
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
		return s.resetUsage(args)
	case "pg_stat_reset", "pg_stat_reset_single_table_counters":
		return datum.NewText(""), s.cluster.resetCounters(function, args)
	case "pg_stat_clear_snapshot", "pg_stat_force_next_flush":
		s.cluster.forgetCounters()
		return datum.NewText(""), nil
	case "pg_current_wal_lsn", "pg_current_wal_flush_lsn", "pg_current_wal_insert_lsn":
		lsn, err := s.currentLSN(s.frame.ctx)
		return lsn.Datum(), err
	case "pg_create_logical_replication_slot.lsn", "pg_replication_slot_advance.end_lsn", "pg_drop_replication_slot":
		return s.callSlotFunction(s.frame.ctx, function, args)
	case "current_query":
		return datum.NewText(s.conn.query), nil
	case "pg_trigger_depth":
		return datum.NewInt(int64(s.tx.txn.TriggerDepth())), nil
	case "txid_current", "txid_current_if_assigned":
		return datum.NewInt(s.transactionNumber()), nil
	}
	if strings.HasPrefix(function, "to_reg") { // applications test with these functions whether an object exists
		s.catalog.catchUpOnce()
	} else if queried := s.names.queriedSource(); queried != s.names.source() { // describe an object as the system relations list it
		if v, err := queried.Call(function, args); err == nil && !v.IsNull() {
			return v, nil
		}
	}
	return lookUpName(&s.catalog, func() (datum.Datum, error) { return s.names.source().Call(function, args) })
}

// transactionNumber returns the result of txid_current, and assigns it on the first call in a transaction. Audit tables
// use it as a key, so it must be unique in the cluster. It consists of a time that the node uses only once, and the high
// bits of the process ID, which identify the node.
func (s *Session) transactionNumber() int64 {
	const pidBits, nodeBits = 31, 12
	for s.tx.number == 0 {
		last := s.backend.lastNumbered.Load()
		next := max(last+1, datum.Micros(s.backend.deps.Clock.Now()))
		if s.backend.lastNumbered.CompareAndSwap(last, next) {
			s.tx.number = next<<nodeBits | int64(s.conn.PID>>(pidBits-nodeBits))
		}
	}
	return s.tx.number
}

// newFunctions returns the callbacks and the constant values that session-dependent SQL functions use.
func (s *Session) newFunctions() sqlfn.Session {
	b := s.backend
	return sqlfn.Session{
		Database:         s.conn.Database,
		Version:          "PostgreSQL " + settings.ServerVersion + " (ssmr " + b.cfg.Version + ")",
		PID:              int32(s.conn.PID),
		Clock:            func() int64 { return datum.Micros(b.deps.Clock.Now()) },
		Setting:          s.settings.currentSetting,
		SetSetting:       s.settings.setConfig,
		Sequence:         s.sequences.call,
		SetSequence:      s.sequences.setVal,
		CheckSchemaUsage: s.sequences.checkSchemaUsage,
		Sleep:            s.frame.sleep,
		CursorKey:        s.portals.cursorKey,
		Catalog:          s.callCatalog,
		AdvisoryLock:     s.advisory.call,
		Notify:           s.channels.notify,
		Channels:         s.channels.list,
		Signal:           s.cluster.signal,
		Leader:           s.leader,
		ExportSnapshot:   func() (string, error) { return s.exportSnapshot(s.frame.ctx) },
		CheckTable: func(table uint32) ([]string, error) {
			return b.deps.Executor.CheckTable(s.frame.ctx, object.OID(table), s.settings.derived.execution)
		},
		SerialSequence: func(table, column string) (string, error) {
			return lookUpName(&s.catalog, func() (string, error) { return s.sequences.serialSequence(table, column) })
		},
		Privilege: func(function string, args []datum.Datum) (datum.Datum, error) {
			return lookUpName(&s.catalog, func() (datum.Datum, error) { return privileges.Has(s.names.source(), &s.names, function, args) })
		},
	}
}
