package planner

import (
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/deparse"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/settings"
	"github.com/ssmr/ssmr/planner/status"
)

// catalogSource returns the source from which pg_catalog is computed for this session. It also resolves names such
// as 'account'::regclass.
func (s *Session) catalogSource() *pgcatalog.Source {
	snap := s.catalog()
	if have := s.derived.path.source; have != nil && have.Snapshot == snap {
		return have
	}
	s.derived.path.source = &pgcatalog.Source{
		SnapshotIndex: s.backend.indexes.Of(snap),
		Session: pgcatalog.Session{
			Actor: s.derived.path.actor, User: s.derived.acting.name, Path: s.derived.path.schemas, Database: s.startup.Database, FirstDatabase: s.backend.firstDatabase(),
			Settings: s.listSettings, Cursors: s.listCursors, Prepared: s.listPrepared, Size: s.tableSize, Statistics: s.backend.deps.Executor.Statistics().Peek, LastValue: s.lastValue, Sessions: s.listActivity, AdvisoryLocks: s.listLocks,
			LockState: s.listContention, Deparse: s.deparse, Placements: s.shownPlacements,
			Now: s.backend.deps.Clock.Now, Usage: &s.backend.usage, Access: s.backend.cfg.Access,
		},
	}
	if s.login == 0 {
		s.derived.path.source.Guest = s.startup.User
	}
	return s.derived.path.source
}

// shownPlacements determines for which tables pg_catalog includes placement options. For psql it includes all of
// them, because psql displays them to the user in \d.
func (s *Session) shownPlacements() pgcatalog.PlacementVisibility {
	if shown, _ := s.settingValue("ssmr.show_placement"); shown == "off" {
		return pgcatalog.NoPlacements
	}
	if client, _ := s.settingValue("application_name"); client == "psql" {
		return pgcatalog.AllPlacements
	}
	return pgcatalog.ExplicitPlacements
}

// deparse calls deparse.View and charges the memory to the session.
func (s *Session) deparse(view *catalog.Table) (string, bool) {
	held := memory.Reservation{Account: s.startup.Memory}
	defer held.Release()
	take, source := func(bytes int64) error { return held.Add(s.ctx, bytes) }, s.catalogSource()
	return deparse.View(s.ctx, view, bind.Config{
		Catalog: source.Snapshot, Format: s.derived.format, Database: s.startup.Database, Role: s.role(), SearchPath: s.derived.path.schemas,
		TempSchema: s.temporary.schema, Parse: dialect.Parse, Reserve: take, ReservePlanMemory: take, TimeSlices: s.backend.cfg.Turns,
	}, source)
}

// listCursors returns the session's cursors, sorted by name.
func (s *Session) listCursors() (list []pgcatalog.Cursor) {
	for _, name := range slices.Sorted(maps.Keys(s.portals)) {
		if p := s.portals[name]; name != "" && p.run.st != nil {
			list = append(list, pgcatalog.Cursor{Name: name, Text: p.run.st.source(), Holdable: p.hold, Binary: p.binary, Scrollable: p.scroll != nil, Since: p.createdAt})
		}
	}
	return list
}

// listPrepared returns the session's prepared statements, sorted by name.
func (s *Session) listPrepared() (list []pgcatalog.PreparedStatement) {
	for _, name := range slices.Sorted(maps.Keys(s.statements)) {
		if st := s.statements[name]; name != "" {
			list = append(list, pgcatalog.PreparedStatement{Name: name, Text: st.source(), Since: st.preparedAt, Params: st.description.Params, SQL: st.fromSQL})
		}
	}
	return list
}

// lastValue returns the last value that a sequence generated, or NULL if it has not generated any.
func (s *Session) lastValue(sequence object.OID) (datum.Datum, error) {
	p, err := s.backend.deps.Executor.SequencePosition(s.ctx, s.tx.txn, sequence)
	if err != nil || !p.Called {
		return datum.Null, err
	}
	return datum.NewInt(p.Last), nil
}

// catalogNames implements datum.CatalogNames with the session's catalog. It is used to convert reg* and enum values to and
// from text.
type catalogNames struct{ *Session }

// NameOf implements datum.CatalogNames.
func (n catalogNames) NameOf(t datum.Type, oid uint32) string {
	return n.catalogSource().NameOf(t, oid)
}

// OIDOf implements datum.CatalogNames.
func (n catalogNames) OIDOf(t datum.Type, name string) (uint32, error) {
	return n.catalogSource().OIDOf(t, name)
}

// Stored returns the name resolver for the text of a stored view or row security policy. Privileges on those names
// were checked when the object was created.
func (n catalogNames) Stored() datum.CatalogNames { return uncheckedNames{n} }

// uncheckedNames resolves names without checking the privileges on their schemas.
type uncheckedNames struct{ catalogNames }

// OIDOf implements datum.CatalogNames.
func (n uncheckedNames) OIDOf(t datum.Type, name string) (uint32, error) {
	return n.catalogSource().UncheckedOIDOf(t, name)
}

// EnumValues implements datum.CatalogNames.
func (n catalogNames) EnumValues(t datum.Type) (name string, values []datum.Datum) {
	return n.catalog().EnumValues(t)
}

// callCatalog implements system information functions such as pg_get_expr.
func (s *Session) callCatalog(function string, args []datum.Datum) (datum.Datum, error) {
	switch function {
	case "pg_postmaster_start_time", "pg_conf_load_time":
		return datum.NewTimestampTZ(datum.Micros(s.backend.started)), nil
	case "inet_client_addr", "inet_client_port", "inet_server_addr", "inet_server_port":
		end := s.startup.Local
		if strings.HasPrefix(function, "inet_client") {
			end = s.startup.Remote
		}
		addr, port := pgcatalog.Address(end)
		if strings.HasSuffix(function, "port") {
			return port, nil
		}
		return addr, nil
	case "pg_stat_statements_reset":
		return s.resetUsage(args)
	case "txid_current", "txid_current_if_assigned":
		return datum.NewInt(s.transactionNumber()), nil
	}
	return s.catalogSource().Call(function, args)
}

// transactionNumber returns the result of txid_current. The number increases with the transaction's start time and
// includes part of the process ID, so it is unique in practice.
func (s *Session) transactionNumber() int64 {
	const sessions = 1 << 12
	return s.functions.TransactionTime*sessions + int64(s.startup.PID)%sessions
}

// statementTableSizes caches the table sizes that the partitions reported, for the duration of one statement.
type statementTableSizes struct {
	statementTime int64 // start time of the statement
	size          map[object.TableID]status.Size
}

// tableSize returns the number of objects in a table and their size in bytes. It queries the partitions only once
// per statement.
func (s *Session) tableSize(table object.TableID) (objects, bytes int64, err error) {
	if s.sizes.size == nil || s.sizes.statementTime != s.functions.StatementTime {
		size, err := s.backend.deps.Executor.TableSizes(s.ctx)
		if err != nil {
			return 0, 0, err
		}
		s.sizes = statementTableSizes{s.functions.StatementTime, size}
	}
	size := s.sizes.size[table]
	return size.Objects, size.Bytes, nil
}

// listSettings returns the contents of pg_settings, sorted by name.
func (s *Session) listSettings() []pgcatalog.Setting {
	list := make([]pgcatalog.Setting, len(settings.All))
	for i, known := range settings.All {
		x := known.Describe()
		x.Value, _ = s.settingValue(known.Key)
		if reset, given := s.resets[known.Key]; given {
			x.Reset = reset
		}
		if _, set := s.explicitSetting(known.Key); set {
			x.Source = "session"
			if known.ServerOnly() {
				x.Source = "configuration file"
			}
		}
		list[i] = x
	}
	return list
}
