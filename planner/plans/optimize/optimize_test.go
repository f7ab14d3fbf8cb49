package optimize_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/plans/statistics"
	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
)

// TestGolden runs the scripts in testdata. Their commands are:
//
//	ddl      applies schema changes and prints only errors
//	analyze  gives tables row counts and statistics; see analyze
//	plan     prints plans; the argument disable=(HashJoin, MergeJoin) disables rules
func TestGolden(t *testing.T) {
	bindtest.RunScripts(t, "testdata", func(t *testing.T) bindtest.Runner {
		c, stats := bindtest.NewCatalog(), map[string]*statistics.Table{}
		c.Base.Role = catalog.BootstrapRole          // owns the tables, but is no superuser in this catalog
		c.Base.DefaultPlacement = catalog.HashPolicy // the plans show how requests are routed
		c.Base.Statistics = func(t *catalog.Table) *statistics.Table { return stats[t.Name] }
		c.Base.Rows = func(t *catalog.Table) (int64, bool) {
			if s := stats[t.Name]; s != nil {
				return int64(s.Count), true
			}
			return 0, false
		}
		return func(d *datadriven.TestData, line string) (lines []string, err error) {
			switch d.Cmd {
			case "ddl":
				_, err = c.Run(line, nil)
				finishIndexBuilds(c.Snapshot)
			case "analyze":
				words := strings.Fields(line)
				stats[words[0]], err = analyze(c.Snapshot.Relation("public", words[0]), words[1], words[2:])
			case "plan":
				var names []string
				d.MaybeScanArgs(t, "disable", &names)
				if c.Base.Rules, err = rule.ParseDisabled(strings.Join(names, ",")); err != nil {
					return nil, err
				}
				lines, err = c.Run(line, nil)
				if p, failure := c.Bind(line, nil); failure == nil {
					checkScansEncoded(t, line, p)
				}
			default:
				d.Fatalf(t, "unknown command %q", d.Cmd)
			}
			return lines, err
		}
	})
}

// finishIndexBuilds makes new global indexes usable, as the executor would.
func finishIndexBuilds(s *catalog.Snapshot) {
	for t := range s.Tables.Values() {
		for i := range t.Indexes {
			if x := &t.Indexes[i]; x.Global() {
				x.Entries, x.Building = t.ID*100+object.TableID(i), false
			}
		}
	}
}

// sampleRows is the size of the samples that analyze generates.
const sampleRows = 1000

// analyze returns the statistics for a line such as "orders 100000 customer=5000 status=4", which gives a table's
// row count and the number of distinct values in some of its columns. A column with n distinct values holds 0 to
// n-1 equally often, and the other columns are unique. Only integer and text columns have values.
func analyze(t *catalog.Table, rowCount string, distinctCounts []string) (*statistics.Table, error) {
	count, err := strconv.Atoi(rowCount)
	if err != nil {
		return nil, err
	}
	distinct := map[string]int{}
	for _, word := range distinctCounts {
		name, n, _ := strings.Cut(word, "=")
		if distinct[name], err = strconv.Atoi(n); err != nil {
			return nil, err
		}
	}
	size := min(count, sampleRows)
	sample := statistics.Sample{Count: float64(count), Whole: size == count}
	for i := range size {
		row := make([]datum.Datum, len(t.Columns))
		for k, c := range t.Columns {
			value := i * (count / size)
			if n := distinct[c.Name]; n > 0 {
				value = i % n * max(n/size, 1)
			}
			switch {
			case c.Type.Is(datum.Int4), c.Type.Is(datum.Int8):
				row[k] = datum.NewInt(int64(value))
			case c.Type.Is(datum.Text):
				row[k] = datum.NewText(strconv.Itoa(value))
			default:
				row[k] = datum.Null
			}
		}
		sample.Rows = append(sample.Rows, row)
	}
	s, err := statistics.Compute(sample, len(t.Columns), func() error { return nil })
	if err != nil {
		return nil, err
	}
	for k, c := range t.Columns {
		s.Columns[k].Name, s.Columns[k].Type = c.Name, c.Type.OID
		if n := distinct[c.Name]; n > 0 {
			s.Columns[k].Distinct = float64(n) // the sample may be too small to show it
		}
	}
	return s, nil
}
