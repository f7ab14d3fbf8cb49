package status

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// StatementRows returns the rows of ssmr.statements. It hides a statement's text and query ID unless the session may
// monitor the role that ran the statement.
func StatementRows(in *pgcatalog.Source) (out [][]datum.Datum) {
	databases := in.DatabaseNames()
	for _, st := range in.Statements() {
		id, query := in.ShownQuery(&st)
		role := datum.Null
		if r := in.RoleByID(st.Role); r != nil {
			role = text(r.Name)
		}
		out = append(out, []datum.Datum{
			query, datum.NewInt(st.Calls),
			datum.NewFloat(milliseconds(st.Time)), datum.NewFloat(milliseconds(st.Mean())), datum.NewFloat(milliseconds(st.Slowest)),
			datum.NewInt(st.Rows), datum.NewInt(st.Partitions), datum.NewInt(st.Rounds), role, textOrNull(databases[st.Database]), id,
			datum.NewInt(st.RowsRead), datum.NewFloat(st.ReadPerRow()),
		})
	}
	return out
}
