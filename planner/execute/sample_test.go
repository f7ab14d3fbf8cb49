package execute_test

import (
	"context"
	"errors"
	"math"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// TestAnalyze samples a table that is small enough to be read completely, and larger tables whose keys have gaps or are skewed.
func TestAnalyze(t *testing.T) { bubble.Test(t, testAnalyze) }

func testAnalyze(t *testing.T) {
	if testing.Short() {
		t.Skip("loads large tables")
	}
	f := newFixture(t)
	f.run("CREATE TABLE large (id int PRIMARY KEY, a int)")
	f.run("INSERT INTO large SELECT g * 3, g / 5 FROM generate_series(1, 20000) AS g")
	f.run("CREATE TABLE gaps (id int PRIMARY KEY, a int)")
	f.run("INSERT INTO gaps SELECT g + g / 2000 * 100000, g FROM generate_series(1, 20000) AS g")
	f.run("CREATE TABLE tenants (id int, a int, PRIMARY KEY (a, id))")
	f.run("INSERT INTO tenants SELECT g, g % 10 * 1000 FROM generate_series(1, 20000) AS g")
	f.run("CREATE TABLE periodic (id int PRIMARY KEY, a int)")
	f.run("INSERT INTO periodic SELECT g, g % 1200 FROM generate_series(1, 30000) AS g")
	f.run("CREATE TABLE skewed (id int, a int, PRIMARY KEY (a, id))")
	f.run("INSERT INTO skewed SELECT g, greatest(g - 16000, 1) FROM generate_series(1, 20000) AS g")
	f.run("CREATE TABLE wide (id int PRIMARY KEY, a int, note text)")
	f.run("INSERT INTO wide SELECT g, g / 100, repeat('x', 20000) FROM generate_series(1, 2000) AS g")
	for _, c := range []struct {
		table    string
		rows, as float64
	}{
		{"t", 200, 10}, {"large", 20000, 4000}, {"gaps", 20000, 20000}, {"tenants", 20000, 10}, {"periodic", 30000, 1200},
		{"skewed", 20000, 4000}, {"wide", 2000, 20},
	} {
		table := f.plan("SELECT * FROM " + c.table).Tables[0]
		before := f.x.Statistics().Version()
		if err := f.x.Statistics().Refresh(context.Background(), table, false); err != nil {
			t.Fatal(err)
		}
		s := f.x.Statistics().Peek(table)
		if s == nil || f.x.Statistics().Version() == before {
			t.Fatalf("%s has no statistics", c.table)
		}
		if s.Count != c.rows || math.Abs(s.Columns[0].Distinct-c.rows) > 0.3*c.rows || math.Abs(s.Columns[1].Distinct-c.as) > 0.3*c.as {
			t.Errorf("%s: %v rows, %v and %v values, want %v, %v and %v", c.table, s.Count, s.Columns[0].Distinct, s.Columns[1].Distinct, c.rows, c.rows, c.as)
		}
		if common := s.Columns[1].Common; c.table == "skewed" && (len(common) != 1 || math.Abs(common[0].Share-0.8) > 0.02) {
			t.Errorf("the common values are %v, want one for 80 %% of the rows", common)
		}
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		if err := f.x.Statistics().Refresh(ctx, table, false); !errors.Is(err, context.Canceled) {
			t.Errorf("a canceled ANALYZE returned %v", err)
		}
	}
}
