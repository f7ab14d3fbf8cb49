package pgcatalog

import (
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// hiddenQuery replaces the text of a statement that the session may not see.
const hiddenQuery = "<insufficient privilege>"

// mayMonitor reports whether the session may see the statements that a role executes.
func (s *Source) mayMonitor(role *catalog.Role) bool {
	return s.Actor == nil || s.Actor.Superuser || s.Actor.HasPrivilegesOf(catalog.Monitor) || role != nil && s.Actor.HasPrivilegesOf(role.ID)
}

// Statements returns the statement statistics that this node has collected.
func (s *Source) Statements() []usage.Statement {
	if s.Usage == nil {
		return nil
	}
	return s.Usage.Statements()
}

// ShownQuery returns the query ID and text of a statement. If the session may not see them, it returns NULL and a
// placeholder text.
func (s *Source) ShownQuery(st *usage.Statement) (id, query datum.Datum) {
	if !s.mayMonitor(s.RoleByID(st.Role)) {
		return datum.Null, text(hiddenQuery)
	}
	return integer(st.Query), text(st.Text)
}

// DatabaseNames returns the names of all databases, keyed by OID.
func (s *Source) DatabaseNames() map[object.OID]string {
	names := make(map[object.OID]string)
	s.eachDatabase(func(id object.OID, name string) bool {
		names[id] = name
		return true
	})
	return names
}

// pgStatStatements returns the function that computes pg_stat_statements, with or without the query texts.
// PostgreSQL's block, WAL and JIT counters are always 0.
func pgStatStatements(texts bool) func(*rowEmitter) {
	milliseconds := func(d time.Duration) datum.Datum { return datum.NewFloat(float64(d) / float64(time.Millisecond)) }
	return func(r *rowEmitter) {
		for _, st := range r.Statements() {
			id, query := r.ShownQuery(&st)
			r.set("userid", integer(st.Role))
			r.set("dbid", integer(st.Database))
			r.set("toplevel", yes)
			r.set("queryid", id)
			if texts {
				r.set("query", query)
			}
			r.set("calls", integer(st.Calls))
			r.set("total_exec_time", milliseconds(st.Time))
			r.set("min_exec_time", milliseconds(st.Fastest))
			r.set("max_exec_time", milliseconds(st.Slowest))
			r.set("mean_exec_time", milliseconds(st.Mean()))
			r.set("stddev_exec_time", milliseconds(st.Deviation()))
			r.set("rows", integer(st.Rows))
			if !r.emit() {
				return
			}
		}
	}
}

// pgStatStatementsInfo computes pg_stat_statements_info.
func pgStatStatementsInfo(r *rowEmitter) {
	if r.Usage == nil {
		return
	}
	evictions, reset := r.Usage.History()
	r.set("dealloc", integer(evictions))
	r.set("stats_reset", datum.TimestampTZOf(reset))
	r.emit()
}
