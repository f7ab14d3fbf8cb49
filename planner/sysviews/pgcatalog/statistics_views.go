package pgcatalog

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
)

func (s *Source) countersIn(database object.OID) (counters.Totals, error) {
	if s.Counters == nil {
		return nil, nil
	}
	return s.Counters(database)
}

// relationCounter returns a function such as pg_stat_get_numscans, which reads one counter of a table or another of an index.
func relationCounter(ofTable, ofIndex counters.Kind) func(*Source, []datum.Datum) (datum.Datum, error) {
	return func(s *Source, args []datum.Datum) (datum.Datum, error) {
		id, kind := object.OID(args[0].Int()), ofIndex
		if s.TableByOID(id) != nil {
			kind = ofTable
		}
		totals, err := s.countersIn(s.DatabaseOID())
		return integer(totals[id][kind]), err
	}
}

// setZeros sets the numeric columns in a space-separated list to 0. They count things that ssmr does not have.
func (r *rowEmitter) setZeros(columns string) {
	for name := range strings.FieldsSeq(columns) {
		if r.relation.Columns[r.relation.index[name]].Type.Is(datum.Float8) {
			r.set(name, datum.NewFloat(0))
		} else {
			r.set(name, integer(0))
		}
	}
}

// eventTime returns NULL if the event has not happened.
func eventTime(micros int64) datum.Datum {
	if micros == 0 {
		return datum.Null
	}
	return datum.NewTimestampTZ(micros)
}

// statTables computes pg_stat_user_tables and the related views.
func statTables(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != tableKind && c.kind != matviewKind || !r.statViewIncludes(c) {
			continue
		}
		r.set("relid", integer(c.oid))
		r.set("schemaname", text(r.SchemaName(c.schema)))
		r.set("relname", text(c.name))
		if _, counts := r.relation.index["n_live_tup"]; counts && c.table != nil {
			if r.err = r.tableCounters(c.table, r.set); r.err != nil {
				return
			}
			r.setZeros("n_dead_tup n_tup_hot_upd vacuum_count autovacuum_count")
		}
		if !r.emit() {
			return
		}
	}
}

// tableCounters calls set for each column of pg_stat_all_tables that has a count or a time for t.
func (s *Source) tableCounters(t *catalog.Table, set func(column string, v datum.Datum)) error {
	if s.Size != nil {
		objects, _, err := s.Size(t.ID)
		if err != nil {
			return err
		}
		set("n_live_tup", integer(objects))
	}
	totals, err := s.countersIn(s.DatabaseOID())
	v := totals[t.OID]
	set("seq_scan", integer(v[counters.SeqScans]))
	set("seq_tup_read", integer(v[counters.SeqRows]))
	if !t.HiddenKey() || len(t.Indexes) > 0 || t.Grouped() {
		set("idx_scan", integer(v[counters.IndexScans]))
		set("idx_tup_fetch", integer(v[counters.IndexRows]))
	}
	set("n_tup_ins", integer(v[counters.Inserted]))
	set("n_tup_upd", integer(v[counters.Updated]))
	set("n_tup_del", integer(v[counters.Deleted]))
	if s.UnanalyzedChanges != nil {
		set("n_mod_since_analyze", integer(s.UnanalyzedChanges(t.OID)))
	}
	set("analyze_count", integer(v[counters.Analyzes]))
	set("autoanalyze_count", integer(v[counters.AutoAnalyzes]))
	set("last_analyze", eventTime(v[counters.LastAnalyze]))
	set("last_autoanalyze", eventTime(v[counters.LastAutoAnalyze]))
	return err
}

// tableCounter returns a function such as pg_stat_get_live_tuples, which reads one column of pg_stat_all_tables. Its
// result is absent if the OID is not that of a table.
func tableCounter(column string, absent datum.Datum) catalogFunction {
	return func(s *Source, args []datum.Datum) (datum.Datum, error) {
		t := s.table(object.OID(oidOf(args[0])))
		if t == nil || t.IsView() {
			return absent, nil
		}
		result := datum.Null
		err := s.tableCounters(t, func(name string, v datum.Datum) {
			if name == column {
				result = v
			}
		})
		return result, err
	}
}

// statViewIncludes reports whether the statistics view being computed lists c. Depending on its name, a view lists
// all tables, user tables (pg_stat_user_tables) or system tables (pg_stat_sys_tables).
func (r *rowEmitter) statViewIncludes(c *classRow) bool {
	_, kind, _ := strings.Cut(strings.TrimPrefix(r.relation.Name, "pg_stat"), "_")
	kind = strings.TrimPrefix(kind, "xact_")
	return !strings.HasPrefix(kind, "user_") && !strings.HasPrefix(kind, "sys_") || (c.table == nil) == strings.HasPrefix(kind, "sys_")
}

// statIndexes computes pg_stat_user_indexes and the related views.
func statIndexes(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != indexKind {
			continue
		}
		r.set("relid", integer(c.table.OID))
		r.set("indexrelid", integer(c.oid))
		r.set("schemaname", text(r.SchemaName(c.schema)))
		r.set("relname", text(c.table.Name))
		r.set("indexrelname", text(c.name))
		if _, counts := r.relation.index["idx_scan"]; counts {
			totals, err := r.countersIn(r.DatabaseOID())
			if r.err = err; err != nil {
				return
			}
			v := totals[object.OID(c.oid)]
			r.set("idx_scan", integer(v[counters.IndexScans]))
			r.set("idx_tup_read", integer(v[counters.IndexRows]))
			r.set("idx_tup_fetch", integer(v[counters.IndexRows]))
		}
		if !r.emit() {
			return
		}
	}
}

// statSequences computes pg_statio_all_sequences and the related views.
func statSequences(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != sequenceKind {
			continue
		}
		r.set("relid", integer(c.oid))
		r.set("schemaname", text(r.SchemaName(c.schema)))
		r.set("relname", text(c.name))
		if !r.emit() {
			return
		}
	}
}

// statDatabases computes pg_stat_database.
func statDatabases(r *rowEmitter) {
	var sessions []Activity
	totals, err := r.countersIn(0)
	if err == nil && r.Sessions != nil {
		sessions, err = r.Sessions()
	}
	if r.err = err; err != nil {
		return
	}
	backends := make(map[object.OID]int)
	for i := range sessions {
		backends[catalog.DatabaseOrInitial(sessions[i].DatabaseOID)]++
	}
	r.eachDatabase(func(oid object.OID, name string) bool {
		v := totals[oid]
		r.set("datid", integer(oid))
		r.set("datname", text(name))
		r.set("numbackends", integer(backends[oid]))
		r.set("xact_commit", integer(v[counters.Commits]))
		r.set("xact_rollback", integer(v[counters.Rollbacks]))
		r.set("tup_returned", integer(v[counters.SeqRows]+v[counters.IndexRows]))
		r.set("tup_fetched", integer(v[counters.IndexRows]))
		r.set("tup_inserted", integer(v[counters.Inserted]))
		r.set("tup_updated", integer(v[counters.Updated]))
		r.set("tup_deleted", integer(v[counters.Deleted]))
		r.set("deadlocks", integer(v[counters.Deadlocks]))
		r.set("sessions", integer(v[counters.Sessions]))
		r.setZeros("conflicts blk_read_time blk_write_time") // blks_hit and blks_read stay NULL, because tools divide by their sum
		r.set("stats_reset", eventTime(v[counters.LastReset]))
		return r.emit()
	})
}

// statDatabaseConflicts computes pg_stat_database_conflicts, which counts only on a standby server.
func statDatabaseConflicts(r *rowEmitter) {
	r.eachDatabase(func(oid object.OID, name string) bool {
		r.set("datid", integer(oid))
		r.set("datname", text(name))
		r.setZeros("confl_tablespace confl_lock confl_snapshot confl_bufferpin confl_deadlock")
		return r.emit()
	})
}

// statBackgroundWriter computes pg_stat_bgwriter. Monitoring tools require its one row.
func statBackgroundWriter(r *rowEmitter) {
	r.setZeros(`checkpoints_timed checkpoints_req checkpoint_write_time checkpoint_sync_time buffers_checkpoint buffers_clean
		maxwritten_clean buffers_backend buffers_backend_fsync buffers_alloc`)
	r.set("stats_reset", eventTime(r.Started))
	r.emit()
}

// statArchiver computes pg_stat_archiver, as for a server that archives no WAL files.
func statArchiver(r *rowEmitter) {
	r.setZeros("archived_count failed_count")
	r.set("stats_reset", eventTime(r.Started))
	r.emit()
}
