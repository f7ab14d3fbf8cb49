package pgcatalog

import (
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
