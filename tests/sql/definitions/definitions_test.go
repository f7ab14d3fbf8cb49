//go:build integration

package definitions

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var rounds = flag.Int("rounds", 2, "the number of databases with definitions")

const (
	generatedPerRound = 60
	changesPerRound   = 40

	writerSettings = `SET DateStyle = 'SQL, DMY'; SET TimeZone = 'Europe/Oslo'; SET IntervalStyle = sql_standard; SET search_path = app, ext`
	readerSettings = `SET DateStyle = 'ISO, MDY'; SET TimeZone = 'Asia/Tokyo'; SET search_path = decoy`
)

func TestDefinitionsKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	seed := testrand.Seed(t)
	cluster := harness.Start(t, 6)
	postgres := "postgres://postgres@" + harness.StartPostgres(t, 1, "fsync = off", "jit = off") + "/postgres?sslmode=disable"
	for _, server := range []string{cluster.Nodes[0].DSN(), postgres} {
		connect(t, server).must("CREATE ROLE reader")
	}
	for round := range *rounds {
		t.Run(fmt.Sprint("round ", round), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, uint64(round)))
			ssmr := cluster.Nodes[r.IntN(len(cluster.Nodes))].DSN()
			name := fmt.Sprint("round_", round)
			ours, theirs := newDatabase(t, ssmr, name), newDatabase(t, postgres, name)
			list := define(t, r, ours, theirs)
			compare(t, "after their creation", list, ours, theirs)
			a, b := connect(t, ours), connect(t, theirs)
			for range changesPerRound {
				change(t, r, a, b)
			}
			a.must(readFile(t, "testdata/changes.sql"))
			b.must(readFile(t, "testdata/changes.sql"))
			compare(t, "after the changes", list, ours, theirs)

			dump := run(t, "", "pg_dump", ours+"&options=-cssmr.show_placement%3Doff")
			for system, server := range map[string]string{"ssmr": ssmr, "PostgreSQL": postgres} {
				restored := newDatabase(t, server, name+"_restored")
				run(t, dump, "psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", restored)
				compare(t, "restored into "+system, list, restored, theirs)
			}
		})
	}
}

// definition is a group of statements that define something, and the statements that show what it means.
type definition struct{ create, probe string }

// define creates the schema, the handwritten definitions and some generated ones in both databases, and returns the definitions.
func define(t *testing.T, r *rand.Rand, ours, theirs string) (list []definition) {
	a, b := connect(t, ours), connect(t, theirs)
	for _, c := range []*client{a, b} {
		c.must(readFile(t, "testdata/schema.sql"))
		c.must(writerSettings)
	}
	add := func(d definition) bool {
		if b.exec(d.create) != nil {
			return false
		}
		if err := a.exec(d.create); err != nil {
			t.Errorf("%s\nfailed in ssmr: %v", d.create, err)
			return true
		}
		list = append(list, d)
		return true
	}
	for i, form := range strings.Split(readFile(t, "testdata/forms.sql"), "\n\n") {
		if d := formDefinition(fmt.Sprint("form_", i), form); !add(d) {
			t.Errorf("%s\nfailed in PostgreSQL: %v", d.create, b.exec(d.create))
		}
	}
	g, accepted := &generator{Rand: r}, 0
	for i := range generatedPerRound {
		if add(g.definition(fmt.Sprint("generated_", i))) {
			accepted++
		}
	}
	if accepted < generatedPerRound/4 {
		t.Errorf("PostgreSQL accepted %d of %d generated definitions, want a quarter", accepted, generatedPerRound)
	}
	return list
}

// formDefinition turns a paragraph of forms.sql into a definition. That file describes the kinds of paragraphs.
func formDefinition(name, form string) definition {
	lines := slices.DeleteFunc(strings.Split(form, "\n"), func(line string) bool { return strings.HasPrefix(line, "--") })
	form = strings.TrimSpace(strings.Join(lines, "\n"))
	if create, probe, ok := strings.Cut(form, "\n=> "); ok {
		return definition{create, probe}
	}
	if statements, ok := strings.CutPrefix(form, "ATOMIC "); ok {
		return asRoutine(name, statements)
	}
	return asView(name, form)
}

func asView(name, query string) definition {
	return definition{fmt.Sprintf("CREATE VIEW kept.%s AS %s", name, query), "TABLE kept." + name}
}

// asRoutine defines a routine whose last statement returns one column of text.
func asRoutine(name, statements string) definition {
	return definition{
		fmt.Sprintf("CREATE FUNCTION kept.%s(a int, s text) RETURNS SETOF text BEGIN ATOMIC %s; END", name, statements),
		fmt.Sprintf("SELECT * FROM kept.%s(2, 'two')", name),
	}
}

func asPolicy(name, condition string) definition {
	return definition{
		fmt.Sprintf(`CREATE TABLE kept.%s AS SELECT g AS n FROM generate_series(0, 5) g; GRANT SELECT ON kept.%[1]s TO reader;
			ALTER TABLE kept.%[1]s ENABLE ROW LEVEL SECURITY; CREATE POLICY visible ON kept.%[1]s USING (%s)`, name, condition),
		"SET LOCAL ROLE reader; TABLE kept." + name,
	}
}

// compare checks that each definition has the same answer in both databases.
func compare(t *testing.T, when string, list []definition, tested, reference string) {
	a, b := connect(t, tested), connect(t, reference)
	a.must(readerSettings)
	b.must(readerSettings)
	for _, d := range list {
		got, want := a.answer(d.probe), b.answer(d.probe)
		if !slices.Equal(got, want) {
			t.Errorf("%s:\n%s\n%s\n got %q\nwant %q", when, d.create, d.probe, got, want)
		}
	}
}

type client struct {
	t    *testing.T
	conn *pgconn.PgConn
}

func connect(t *testing.T, dsn string) *client {
	t.Helper()
	conn, err := pgconn.Connect(harness.StepContext(t), dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(t.Context()) })
	return &client{t, conn}
}

func (c *client) exec(sql string) error { return c.conn.Exec(harness.StepContext(c.t), sql).Close() }

func (c *client) must(sql string) {
	c.t.Helper()
	if err := c.exec(sql); err != nil {
		c.t.Fatalf("%.300s: %#v", sql, err)
	}
}

// answer returns the column names and the sorted rows of the last statement in sql, and undoes the statements' writes.
func (c *client) answer(sql string) []string {
	c.t.Helper()
	results, err := c.conn.Exec(harness.StepContext(c.t), "BEGIN; "+sql).ReadAll()
	c.must("ROLLBACK")
	if err != nil {
		c.t.Errorf("%s: %v", sql, err)
		return nil
	}
	last := results[len(results)-1]
	var names, rows []string
	for _, f := range last.FieldDescriptions {
		names = append(names, f.Name)
	}
	for _, row := range last.Rows {
		rows = append(rows, fmt.Sprintf("%s", row))
	}
	slices.Sort(rows)
	return append(names, rows...)
}

// newDatabase creates a database, and returns its connection string.
func newDatabase(t *testing.T, server, name string) string {
	connect(t, server).must("CREATE DATABASE " + name)
	u, err := url.Parse(server)
	if err != nil {
		t.Fatal(err)
	}
	u.Path = "/" + name
	return u.String()
}

func readFile(t *testing.T, name string) string {
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// run runs a client program, and returns its output.
func run(t *testing.T, input, program string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdin, cmd.Stderr, cmd.Env = strings.NewReader(input), &stderr, harness.Environ()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return string(out)
}
