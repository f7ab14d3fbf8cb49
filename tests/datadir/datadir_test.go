// Package datadir opens a data directory and restores a backup of each supported format version. They were written
// earlier and are checked in, to show that the current code still reads them. See docs/formats.md.
package datadir

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/plugins/host/hosttest"
	"github.com/ssmr/ssmr/plugins/placement"
	"github.com/ssmr/ssmr/server"
)

var regenerate = flag.Bool("regenerate", false, "write the fixtures of the current format version, from the SQL scripts")

// lastPartition is the placement plugin of the fixture. The test binary serves it.
type lastPartition struct{}

func (lastPartition) Name() string    { return "last" }
func (lastPartition) Version() string { return "1.0" }

func (lastPartition) Place(_ context.Context, batch *placement.Batch) ([]placement.Placement, error) {
	placed := make([]placement.Placement, len(batch.Objects))
	for i := range placed {
		placed[i] = placement.Placement{Partition: 4, Reason: "always the last"}
	}
	return placed, nil
}

func TestMain(m *testing.M) {
	if _, ok := hosttest.PluginName(); ok {
		placement.Serve(lastPartition{})
		return
	}
	m.Run()
}

func TestFixtures(t *testing.T) {
	if *regenerate {
		writeFixtures(t)
	}
	fixtures := []fixture{{created: oldestVersion, version: 12}}
	for version := format.MinVersion; version <= format.Version; version++ {
		fixtures = append(fixtures, fixture{version, version})
	}
	for _, f := range fixtures {
		t.Run(fmt.Sprint("data directory of version ", f), func(t *testing.T) {
			checkUnappliedEntries(t, f)
			node := start(t, extract(t, f.dataDir()))
			conn := connect(t, node)
			if got, want := run(t, conn, "SELECT version FROM ssmr.cluster"), fmt.Sprintln(max(f.version, format.ServedVersion)); got != want {
				t.Fatalf("the cluster has version %q, want %q", got, want)
			}
			check(t, node, "testdata/contents", f.created, false)
			check(t, node, "testdata/gated", f.version, false)
			mustExec(t, conn, "ALTER CLUSTER FINALIZE UPGRADE")
			check(t, node, "testdata/writes", f.created, false)
		})
		t.Run(fmt.Sprint("backup of version ", f), func(t *testing.T) {
			node := start(t, t.TempDir())
			conn := connect(t, node)
			mustExec(t, conn, "RESTORE FROM 'file://"+extract(t, f.backup())+"'")
			mustExec(t, conn, "ANALYZE shop.purchase") // a backup has no statistics
			awaitPlugin(t, node)
			check(t, node, "testdata/contents", f.created, true)
			check(t, node, "testdata/writes", f.created, true)
		})
	}
}

const upgradeAdvice = "Upgrade through release 0.1.0"

func TestOlderDataDirIsRejected(t *testing.T) {
	dir := extract(t, fixture{oldestVersion, oldestVersion}.dataDir())
	checkUntouched(t, dir, func() {
		if _, err := tryStart(t, dir); err == nil || !strings.Contains(err.Error(), upgradeAdvice) {
			t.Errorf("starting the node returned %v, want an error with %q", err, upgradeAdvice)
		}
	})
}

func TestOlderBackupIsRejected(t *testing.T) {
	dir := extract(t, fixture{oldestVersion, oldestVersion}.backup())
	conn := connect(t, start(t, t.TempDir()))
	checkUntouched(t, dir, func() {
		_, err := conn.Exec(t.Context(), "RESTORE FROM 'file://"+dir+"'")
		if failure, ok := errors.AsType[*pgconn.PgError](err); !ok || !strings.Contains(failure.Hint, upgradeAdvice) {
			t.Errorf("RESTORE returned %#v, want a hint with %q", err, upgradeAdvice)
		}
	})
}

// checkUntouched fails the test if action changes the names, modes or bytes of the files in dir.
func checkUntouched(t *testing.T, dir string, action func()) {
	before := archiveOf(t, dir)
	action()
	if !bytes.Equal(before, archiveOf(t, dir)) {
		t.Errorf("the files in %s have changed", dir)
	}
}

// check runs a script against the fixture of a version. It skips the directives whose argument "since" is a later
// version, and those whose argument "before" is not. If the fixture was restored, it also skips the placement history,
// which a backup lacks.
func check(t *testing.T, node *server.Node, script string, version int, restored bool) {
	datadriven.RunTest(t, script, func(t *testing.T, d *datadriven.TestData) string {
		since, before := 0, version+1
		d.MaybeScanArgs(t, "before", &before)
		if d.MaybeScanArgs(t, "since", &since); since > version || before <= version || restored && strings.HasPrefix(d.Input, "SHOW PLACEMENT HISTORY") {
			return d.Expected
		}
		conn := connect(t, node, func(c *pgx.ConnConfig) {
			d.MaybeScanArgs(t, "user", &c.User)
			d.MaybeScanArgs(t, "database", &c.Database)
		})
		defer conn.Close(t.Context())
		out := run(t, conn, d.Input)
		if d.HasArg("hide-times") {
			out = leadingTime.ReplaceAllString(out, "(time)")
			out = strings.ReplaceAll(out, "|test|", "|postgres|") // the user who made the fixtures before version 14
		}
		return out
	})
}

// leadingTime matches a timestamp in the first column of a row.
var leadingTime = regexp.MustCompile(`(?m)^20\d\d-[^|]+`)

// run executes statements and returns their rows and errors, one on each line.
func run(t *testing.T, conn *pgx.Conn, script string) string {
	var out strings.Builder
	for _, statement := range statements(script) {
		results, err := conn.PgConn().Exec(t.Context(), statement).ReadAll()
		if failure := new(pgconn.PgError); errors.As(err, &failure) {
			fmt.Fprintln(&out, strings.TrimSpace("ERROR "+failure.Code+" "+failure.ConstraintName))
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		for _, result := range results {
			for _, row := range result.Rows {
				for i, value := range row {
					if value == nil {
						row[i] = []byte("NULL")
					}
				}
				fmt.Fprintf(&out, "%s\n", bytes.Join(row, []byte("|")))
			}
		}
	}
	return out.String()
}

// statements splits a script after each line that ends with a semicolon.
func statements(script string) []string { return strings.SplitAfter(strings.TrimSpace(script), ";\n") }

// A collated index of release 0.1.0 has its sort keys in the rows. It keeps them until REINDEX, which rewrites no row.
func TestCollatedIndexOfBaseline(t *testing.T) {
	conn := connect(t, start(t, extract(t, fixture{format.MinVersion, format.MinVersion}.dataDir())))
	const revision = "SELECT _revision FROM parcel WHERE name = 'p9';"
	const version = "SELECT version FROM ssmr.tables WHERE name = 'parcel';"
	const lookup = "SELECT name FROM parcel WHERE name >= 'p9' AND name <= 'p10' ORDER BY name LIMIT 5;"
	for _, step := range []struct {
		sql      string
		replaces bool
	}{
		{"INSERT INTO parcel (name) VALUES ('p8'), ('p11')", false},
		{"ALTER CLUSTER FINALIZE UPGRADE", false},
		{"DELETE FROM parcel WHERE name = 'p10'; INSERT INTO parcel (name) VALUES ('p10')", false},
		{"REINDEX TABLE parcel", true},
		{"REINDEX TABLE parcel", false},
	} {
		oldRevision, oldVersion := run(t, conn, revision), run(t, conn, version)
		mustExec(t, conn, step.sql)
		if run(t, conn, revision) != oldRevision {
			t.Errorf("%s has rewritten the rows", step.sql)
		}
		if replaced := run(t, conn, version) != oldVersion; strings.HasPrefix(step.sql, "REINDEX") && replaced != step.replaces {
			t.Errorf("%s has replaced the index: %v, want %v", step.sql, replaced, step.replaces)
		}
		if got, plan := run(t, conn, lookup), run(t, conn, "EXPLAIN "+lookup); got != "p9\np10\n" || !strings.Contains(plan, "Index") {
			t.Errorf("after %s: got %q, want p9 and p10 from an index; the plan is\n%s", step.sql, got, plan)
		}
	}
}

// Release 0.1.0 has stored no sizes of placement groups.
func TestGroupSizesOfBaseline(t *testing.T) {
	conn := connect(t, start(t, extract(t, fixture{format.MinVersion, format.MinVersion}.dataDir())))
	const rooms = "SELECT key, objects, rows_written FROM ssmr.groups WHERE name = 'rooms' ORDER BY key;"
	want := func(after, want string) {
		if got := run(t, conn, rooms); got != want {
			t.Errorf("after %s: got %q, want %q", after, got, want)
		}
	}
	mustExec(t, conn, "INSERT INTO message SELECT 'a', generate_series(10, 3009)")
	want("a write", "a|3004|3000\nb|2|0\n")
	mustExec(t, conn, "ALTER CLUSTER FINALIZE UPGRADE")
	want("the finalization", "a|3004|3000\nb|2|0\n")
}

// Finalization ends only after the replicas have passed its barrier.
func TestFinalizationLeavesNoOldEntries(t *testing.T) {
	node := start(t, extract(t, fixture{format.MinVersion, format.MinVersion}.dataDir()))
	mustExec(t, connect(t, node), "ALTER CLUSTER FINALIZE UPGRADE")
	if c := node.Catalog().Cluster; c.Version != format.Version || c.OldEntries {
		t.Errorf("the cluster has version %d and OldEntries %v, want %d without old entries", c.Version, c.OldEntries, format.Version)
	}
}
