package pgcatalog

import (
	"strings"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// tables returns all tables, including system tables, in OID order.
func (r *rowEmitter) tables() (list []*classRow) {
	for _, c := range r.candidates() {
		if c.kind == tableKind {
			list = append(list, c)
		}
	}
	return list
}

// pgTables computes pg_tables.
func pgTables(r *rowEmitter) {
	for _, c := range r.tables() {
		r.set("schemaname", text(r.SchemaName(c.schema)))
		r.set("tablename", text(c.name))
		r.set("tableowner", text(r.roleName(r.ownerOf(c))))
		if r.tablespaceOf(c.table) != 0 {
			r.set("tablespace", text(tablespaceName(c.table)))
		}
		r.set("hasindexes", datum.NewBool(c.table != nil && (!c.table.HiddenKey() || len(c.table.Indexes) > 0)))
		r.set("hasrules", no)
		r.set("hastriggers", datum.NewBool(c.table != nil && len(c.table.Triggers)+len(c.table.ForeignKeys)+len(r.ReferencingKeys(c.table)) > 0))
		r.set("rowsecurity", datum.NewBool(c.table != nil && c.table.Security.Enabled))
		if !r.emit() {
			return
		}
	}
}

// pgIndexes computes pg_indexes.
func pgIndexes(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != indexKind {
			continue
		}
		r.set("schemaname", text(r.SchemaName(c.schema)))
		r.set("tablename", text(c.table.Name))
		r.set("indexname", text(c.name))
		r.set("indexdef", text(r.indexDefinition(c, true)))
		if !r.emit() {
			return
		}
	}
}

// mayReadSequence reports whether the session may see the last value of a sequence.
func (s *Source) mayReadSequence(c *classRow) bool {
	return s.Actor == nil || s.Actor.Rights(s.entryOf(c))&(privilege.Usage|privilege.Select) != 0
}

// pgSequences computes pg_sequences.
func pgSequences(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != sequenceKind {
			continue
		}
		seq := c.definition.Sequence
		r.set("schemaname", text(r.SchemaName(c.schema)))
		r.set("sequencename", text(c.name))
		r.set("sequenceowner", text(r.roleName(r.ownerOf(c))))
		r.set("data_type", integer(seq.Type.OID))
		r.set("start_value", integer(seq.Start))
		r.set("min_value", integer(seq.Min))
		r.set("max_value", integer(seq.Max))
		r.set("increment_by", integer(seq.Increment))
		r.set("cycle", datum.NewBool(seq.Cycle))
		r.set("cache_size", integer(seq.Cache))
		if r.LastValue != nil && r.mayReadSequence(c) {
			v, err := r.LastValue(c.definition.OID)
			if err != nil {
				r.err = err
				return
			}
			r.set("last_value", v)
		}
		if !r.emit() {
			return
		}
	}
}

// statTables computes pg_stat_user_tables and the related views. Of their counters, ssmr tracks only the number of
// rows.
func statTables(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != tableKind && c.kind != matviewKind || !r.statViewIncludes(c) {
			continue
		}
		r.set("relid", integer(c.oid))
		r.set("schemaname", text(r.SchemaName(c.schema)))
		r.set("relname", text(c.name))
		if _, counts := r.relation.index["n_live_tup"]; counts && c.table != nil && r.Size != nil {
			objects, _, err := r.Size(c.table.ID)
			if err != nil {
				r.err = err
				return
			}
			r.set("n_live_tup", integer(objects))
			r.set("n_dead_tup", integer(0))
		}
		if !r.emit() {
			return
		}
	}
}

// statViewIncludes reports whether the statistics view being computed lists c. Depending on its name, a view lists
// all tables, user tables (pg_stat_user_tables) or system tables (pg_stat_sys_tables).
func (r *rowEmitter) statViewIncludes(c *classRow) bool {
	_, kind, _ := strings.Cut(strings.TrimPrefix(r.relation.Name, "pg_stat"), "_")
	kind = strings.TrimPrefix(kind, "xact_")
	return !strings.HasPrefix(kind, "user_") && !strings.HasPrefix(kind, "sys_") || (c.table == nil) == strings.HasPrefix(kind, "sys_")
}

// statIndexes computes pg_stat_user_indexes and the related views. ssmr does not track index usage.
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

// statDatabases computes pg_stat_database. ssmr does not track any of its counters.
func statDatabases(r *rowEmitter) {
	r.eachDatabase(func(oid object.OID, name string) bool {
		r.set("datid", integer(oid))
		r.set("datname", text(name))
		return r.emit()
	})
}
