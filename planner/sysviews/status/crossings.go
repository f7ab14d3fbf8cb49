package status

import (
	"math"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// LocalityRow returns the row of ssmr.locality for samples that are sorted by time.
func LocalityRow(samples []workload.Sample, snap *catalog.Snapshot) []datum.Datum {
	var tally workload.Tally
	for i := range samples {
		tally.Observe(&samples[i])
	}
	s, since := workload.Summarize(samples, snap), datum.Null
	if s.Samples > 0 {
		since = datum.TimestampTZOf(s.Since)
	}
	return []datum.Datum{
		rounded(s.Transactions), Ratio(s.SinglePartition / s.Transactions), Ratio(s.SingleRaftGroup / s.Transactions), integer(s.Samples), since,
		rounded(tally.Writes.Transactions), Ratio(tally.Reads.Share()), Ratio(tally.Writes.Share()),
		Ratio(tally.Reads.MeanRoundTrips()), Ratio(tally.Writes.MeanRoundTrips()), Ratio(tally.Skew(len(snap.Partitions))),
	}
}

// Ratio rounds a share or a mean to three decimal places. It returns NULL for NaN, which is the mean of no values.
func Ratio(x float64) datum.Datum {
	if math.IsNaN(x) {
		return datum.Null
	}
	return datum.NewFloat(math.Round(x*1000) / 1000)
}

// CrossingRows returns the rows of ssmr.crossings. It hides the text of a statement as ssmr.statements does.
func CrossingRows(s *workload.Summary, snap *catalog.Snapshot, in *pgcatalog.Source) (out [][]datum.Datum) {
	foreignKeys := make(map[object.OID]string)
	for t := range snap.Tables.Values() {
		for i := range t.ForeignKeys {
			foreignKeys[t.ForeignKeys[i].OID] = t.ForeignKeys[i].LastName()
		}
	}
	for _, c := range s.Crossings {
		t := snap.TableByOID(c.Table)
		if !isVisible(snap, t) {
			continue
		}
		cause, name := "row", ""
		switch {
		case c.ForeignKey != 0:
			cause, name = "foreign key", foreignKeys[c.ForeignKey]
		case c.Index != 0:
			cause, name = "index", indexName(t, c.Index)
		case c.Search:
			cause = "search"
		}
		st := usage.Statement{Text: c.Statement.Text}
		st.Role = c.Statement.Role
		_, query := in.ShownQuery(&st)
		role := datum.Null
		if r := in.RoleByID(st.Role); r != nil {
			role = text(r.Name)
		}
		out = append(out, []datum.Datum{
			query, text(t.Name), text(cause), textOrNull(name), rounded(c.Transactions), rounded(c.Partitions), rounded(c.RaftGroups),
			text(snap.SchemaName(t.Schema)), role,
		})
	}
	return out
}

func indexName(t *catalog.Table, index object.OID) string {
	for i := range t.Indexes {
		if t.Indexes[i].OID == index {
			return t.Indexes[i].Name
		}
	}
	return ""
}

func rounded(n float64) datum.Datum { return datum.NewInt(int64(math.Round(n))) }
