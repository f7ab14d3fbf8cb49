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
	if have := s.now.path.source; have != nil && have.Snapshot == snap {
		return have
	}
	s.now.path.source = &pgcatalog.Source{
		Index: s.backend.indexes.Of(snap),
		Session: pgcatalog.Session{
			Actor: s.now.path.of, User: s.now.acting.name, Path: s.now.path.schemas, Database: s.start.Database, FirstDatabase: s.backend.firstDatabase(),
			Settings: s.listSettings, Cursors: s.listCursors, Prepared: s.listPrepared, Size: s.tableSize, Statistics: s.backend.deps.Executor.Statistics().Known, LastValue: s.lastValue, Sessions: s.listActivity, Locks: s.listLocks,
			Contention: s.listContention, Deparse: s.deparse, Placements: s.shownPlacements,
			Now: s.backend.deps.Clock.Now, Usage: &s.backend.usage, Access: s.backend.cfg.Access,
		},
	}
	if s.login == 0 {
		s.now.path.source.Guest = s.start.User
	}
	return s.now.path.source
}

// shownPlacements determines for which tables pg_catalog includes placement options. For psql it includes all of
// them, because psql displays them to the user in \d.
func (s *Session) shownPlacements() pgcatalog.Placements {
	if shown, _ := s.value("ssmr.show_placement"); shown == "off" {
		return pgcatalog.NoPlacements
	}
	if client, _ := s.value("application_name"); client == "psql" {
		return pgcatalog.AllPlacements
	}
	return pgcatalog.ChosenPlacements
}

// deparse calls deparse.View and charges the memory to the session.
func (s *Session) deparse(view *catalog.Table) (string, bool) {
	held := memory.Hold{Account: s.start.Memory}
	defer held.Release()
	take, source := func(bytes int64) error { return held.Add(s.ctx, bytes) }, s.catalogSource()
	return deparse.View(s.ctx, view, bind.Config{
		Catalog: source.Snapshot, Format: s.now.format, Database: s.start.Database, Role: s.role(), Path: s.now.path.schemas,
		Temporary: s.temporary.schema, Parse: dialect.Parse, Reserve: take, Grow: take, Turns: s.backend.cfg.Turns,
	}, source)
}

// listCursors returns the session's cursors, sorted by name.
func (s *Session) listCursors() (list []pgcatalog.Cursor) {
	for _, name := range slices.Sorted(maps.Keys(s.portals)) {
		if p := s.portals[name]; name != "" && p.run.st != nil {
			list = append(list, pgcatalog.Cursor{Name: name, Text: p.run.st.source(), Holdable: p.hold, Binary: p.binary, CanGoBack: p.scroll != nil, Since: p.since})
		}
	}
	return list
}

// listPrepared returns the session's prepared statements, sorted by name.
func (s *Session) listPrepared() (list []pgcatalog.Prepared) {
	for _, name := range slices.Sorted(maps.Keys(s.statements)) {
		if st := s.statements[name]; name != "" {
			list = append(list, pgcatalog.Prepared{Name: name, Text: st.source(), Since: st.since, Params: st.about.Params, SQL: st.sql})
		}
	}
	return list
}

// lastValue returns the last value that a sequence generated, or NULL if it has not generated any.
func (s *Session) lastValue(sequence object.OID) (datum.Datum, error) {
	p, err := s.backend.deps.Executor.SequencePosition(s.ctx, s.tx.work, sequence)
	if err != nil || !p.Called {
		return datum.Null, err
	}
	return datum.NewInt(p.Last), nil
}

// catalogNames implements datum.Names with the session's catalog. It is used to convert reg* and enum values to and
// from text.
type names struct{ *Session }

// NameOf implements datum.Names.
func (n names) NameOf(t datum.Type, oid uint32) string { return n.catalogSource().NameOf(t, oid) }

// OIDOf implements datum.Names.
func (n names) OIDOf(t datum.Type, name string) (uint32, error) {
	return n.catalogSource().OIDOf(t, name)
}

// Stored returns the name resolver for the text of a stored view or row security policy. Privileges on those names
// were checked when the object was created.
func (n names) Stored() datum.Names { return storedNames{n} }

// uncheckedNames resolves names without checking the privileges on their schemas.
type storedNames struct{ names }

// OIDOf implements datum.Names.
func (n storedNames) OIDOf(t datum.Type, name string) (uint32, error) {
	return n.catalogSource().UncheckedOIDOf(t, name)
}

// EnumValues implements datum.Names.
func (n names) EnumValues(t datum.Type) (name string, values []datum.Datum) {
	return n.catalog().EnumValues(t)
}

// callCatalog implements system information functions such as pg_get_expr.
func (s *Session) callCatalog(function string, args []datum.Datum) (datum.Datum, error) {
	switch function {
	case "pg_postmaster_start_time", "pg_conf_load_time":
		return datum.NewTimestampTZ(datum.Micros(s.backend.started)), nil
	case "inet_client_addr", "inet_client_port", "inet_server_addr", "inet_server_port":
		end := s.start.Local
		if strings.HasPrefix(function, "inet_client") {
			end = s.start.Remote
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
	return s.functions.TransactionTime*sessions + int64(s.start.PID)%sessions
}

// statementTableSizes caches the table sizes that the partitions reported, for the duration of one statement.
type tableSizes struct {
	at   int64 // start time of the statement
	size map[object.TableID]status.Size
}

// tableSize returns the number of objects in a table and their size in bytes. It queries the partitions only once
// per statement.
func (s *Session) tableSize(table object.TableID) (objects, bytes int64, err error) {
	if s.sizes.size == nil || s.sizes.at != s.functions.StatementTime {
		size, err := s.backend.deps.Executor.TableSizes(s.ctx)
		if err != nil {
			return 0, 0, err
		}
		s.sizes = tableSizes{s.functions.StatementTime, size}
	}
	size := s.sizes.size[table]
	return size.Objects, size.Bytes, nil
}

// listSettings returns the contents of pg_settings, sorted by name.
func (s *Session) listSettings() []pgcatalog.Setting {
	list := make([]pgcatalog.Setting, len(settings.All))
	for i, known := range settings.All {
		x := known.Describe()
		x.Value, _ = s.value(known.Key)
		if reset, given := s.resets[known.Key]; given {
			x.Reset = reset
		}
		if _, set := s.given(known.Key); set {
			x.Source = "session"
			if known.OfServer() {
				x.Source = "configuration file"
			}
		}
		list[i] = x
	}
	return list
}
