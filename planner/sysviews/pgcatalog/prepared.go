package pgcatalog

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Cursor describes a cursor of the session. Since is its creation time, in the representation that
// datum.NewTimestampTZ takes.
type Cursor struct {
	Name, Text                   string
	Holdable, Binary, Scrollable bool
	Since                        int64
}

// PreparedStatement describes a prepared statement of the session.
type PreparedStatement struct {
	Name, Text string
	Since      int64
	Params     []datum.Type
	SQL        bool // true if created by the SQL command PREPARE
}

// pgCursors computes pg_cursors.
func pgCursors(r *rowEmitter) {
	if r.Session.Cursors == nil {
		return
	}
	for _, c := range r.Session.Cursors() {
		r.set("name", text(c.Name))
		r.set("statement", text(c.Text))
		r.set("is_holdable", datum.NewBool(c.Holdable))
		r.set("is_binary", datum.NewBool(c.Binary))
		r.set("is_scrollable", datum.NewBool(c.Scrollable))
		r.set("creation_time", datum.NewTimestampTZ(c.Since))
		if !r.emit() {
			return
		}
	}
}

// pgPreparedStatements computes pg_prepared_statements. The plan counters are always 0.
func pgPreparedStatements(r *rowEmitter) {
	if r.Session.Prepared == nil {
		return
	}
	for _, p := range r.Session.Prepared() {
		types := make([]datum.Datum, len(p.Params))
		for i, t := range p.Params {
			types[i] = integer(t.OID)
		}
		r.set("name", text(p.Name))
		r.set("statement", text(p.Text))
		r.set("prepare_time", datum.NewTimestampTZ(p.Since))
		r.set("parameter_types", datum.NewArray(datum.RegType, types))
		r.set("from_sql", datum.NewBool(p.SQL))
		r.set("generic_plans", integer(0))
		r.set("custom_plans", integer(0))
		if !r.emit() {
			return
		}
	}
}
