package execution

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// typeChangeCost counts the tables that a change of a type affects.
type typeChangeCost struct{ changed, locked, rewritten int }

// TestCostOfChangingSharedTypes changes types that many tables use. As in PostgreSQL, only a validation may visit the tables.
// The exceptions are the changes that stored values depend on.
func TestCostOfChangingSharedTypes(t *testing.T) { testcluster.Run(t, testCostOfChangingSharedTypes) }

func testCostOfChangingSharedTypes(t *testing.T) {
	tables := effort.Pick(20, 200)
	s := startNode(t, "--partitions", "2")
	s.exec(`CREATE ROLE keeper; CREATE SCHEMA shared; CREATE TYPE mood AS ENUM ('sad'); CREATE TYPE pair AS (a int);
		CREATE DOMAIN amount AS int CONSTRAINT positive CHECK (VALUE > 0); CREATE DOMAIN price AS amount`)
	eachTable := func(sql string) {
		for from := 0; from < tables; from += 20 {
			s.exec(fmt.Sprintf("DO $$ BEGIN FOR i IN %d..%d LOOP EXECUTE format($f$ %s $f$, i); END LOOP; END $$", from, from+19, sql))
		}
	}
	eachTable("CREATE TABLE t%s (id int PRIMARY KEY, a amount, p price, m mood, c pair)")
	eachTable("INSERT INTO t%s VALUES (1, 1, 1, 'sad', ROW(1))")
	revisions := func() (list []string) {
		for i := range tables {
			list = append(list, s.exec(fmt.Sprintf("SELECT xmin FROM t%d", i)))
		}
		return list
	}
	var (
		constant = typeChangeCost{}
		scans    = typeChangeCost{changed: tables, locked: tables}
		rewrites = typeChangeCost{changed: tables, locked: tables, rewritten: tables}
	)
	rows := revisions()
	for _, c := range []struct {
		sql  string
		want typeChangeCost
	}{
		{"ALTER DOMAIN amount SET DEFAULT 1", constant},
		{"ALTER DOMAIN amount DROP DEFAULT", constant},
		{"ALTER DOMAIN amount ADD CONSTRAINT small CHECK (VALUE < 100) NOT VALID", constant},
		{"ALTER DOMAIN amount VALIDATE CONSTRAINT small", scans},
		{"ALTER DOMAIN amount RENAME CONSTRAINT small TO little", constant},
		{"ALTER DOMAIN amount DROP CONSTRAINT little", constant},
		{"ALTER DOMAIN amount ADD CHECK (VALUE < 100)", scans},
		{"ALTER DOMAIN amount SET NOT NULL", scans},
		{"ALTER DOMAIN amount DROP NOT NULL", constant},
		{"ALTER DOMAIN amount OWNER TO keeper", constant},
		{"ALTER DOMAIN amount RENAME TO quantity", constant},
		{"ALTER DOMAIN quantity SET SCHEMA shared", constant},
		{"ALTER TYPE mood ADD VALUE 'happy' BEFORE 'sad'", constant},
		{"ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'", constant},
		{"ALTER TYPE mood OWNER TO keeper", constant},
		{"ALTER TYPE mood RENAME TO feeling", constant},
		{"ALTER TYPE feeling SET SCHEMA shared", constant},
		{"ALTER TYPE pair ADD ATTRIBUTE b int", constant},
		{"ALTER TYPE pair RENAME ATTRIBUTE b TO c", constant},
		{"ALTER TYPE pair DROP ATTRIBUTE c", rewrites},
		{"ALTER TYPE pair RENAME TO couple", constant},
	} {
		var got typeChangeCost
		before, oldRows := testcluster.Server(s.node).Catalog(), rows
		s.exec("BEGIN; " + c.sql)
		got.locked, _ = strconv.Atoi(s.exec("SELECT count(DISTINCT relation) FROM pg_locks WHERE relation::regclass::text ~ '^t[0-9]+$'"))
		s.exec("COMMIT")
		rows = revisions()
		for i := range rows {
			if rows[i] != oldRows[i] {
				got.rewritten++
			}
		}
		for range persistent.Diff(before.TablesByOID, testcluster.Server(s.node).Catalog().TablesByOID) {
			got.changed++
		}
		if got != c.want {
			t.Errorf("%s: affects %+v of %d tables, want %+v", c.sql, got, tables, c.want)
		}
	}
}

// TestRenamedLabelsInCluster renames labels that are in placement keys, and uses them on other nodes, in the binary format and
// after restores.
func TestRenamedLabelsInCluster(t *testing.T) { testcluster.Run(t, testRenamedLabelsInCluster) }

func testRenamedLabelsInCluster(t *testing.T) {
	nodes := startNodes(t, 3, harness.Hash, "--partitions", "4")
	admin, before, after := nodes[0], "'file://"+t.TempDir()+"'", "'file://"+t.TempDir()+"'"
	admin.exec(`CREATE TYPE tier AS ENUM ('free', 'paid');
		CREATE TABLE plan (tier tier PRIMARY KEY, price int UNIQUE) WITH ('placement.group' = 'tier');
		CREATE TABLE account (id int PRIMARY KEY, tier tier NOT NULL REFERENCES plan, past tier[]) WITH ('placement.follow' = 'account_tier_fkey');
		INSERT INTO plan VALUES ('free', 0), ('paid', 9); INSERT INTO account VALUES (1, 'free', '{paid}'), (2, 'paid', '{free}')`)
	check := func(s session, cheap, dear string) {
		s.Helper()
		s.want("SELECT price FROM plan WHERE tier = '"+cheap+"'", "0")
		s.want("SELECT id FROM account WHERE tier::text = '"+dear+"'", "2")
		s.want("SELECT tier, past FROM account JOIN plan USING (tier) WHERE price = 0", cheap+" {"+dear+"}")
		s.want("INSERT INTO plan VALUES ('"+dear+"', 1)", pgerror.UniqueViolation)
		s.want("SELECT * FROM ssmr.check_table('account')", "")
		binary := []int16{1}
		row := s.conn.ExecParams(s.Context(), "SELECT tier, past, a FROM account a WHERE tier = $1", [][]byte{[]byte(cheap)}, nil, binary, binary).Read()
		if row.Err != nil || len(row.Rows) != 1 {
			s.Fatalf("binary query returns %q, %v", row.Rows, row.Err)
		}
		got := row.Rows[0]
		if string(got[0]) != cheap || !strings.HasSuffix(string(got[1]), dear) || !strings.HasSuffix(string(got[2]), dear) {
			s.Errorf("binary row is %q, want the labels %s and %s", got, cheap, dear)
		}
	}
	for _, s := range nodes {
		check(s, "free", "paid")
	}
	admin.exec("BACKUP DATABASE postgres TO " + before)

	// The rename waits neither for a reader nor for a writer.
	writer := nodes[1].another()
	writer.exec("BEGIN; TABLE plan; INSERT INTO account VALUES (3, 'free')")
	admin.exec("ALTER TYPE tier RENAME VALUE 'paid' TO 'gold'")
	admin.exec("ALTER TYPE tier RENAME VALUE 'free' TO 'paid'")
	writer.want("DELETE FROM account WHERE id = 3 RETURNING tier, tier::text", "paid paid")
	writer.exec("COMMIT")
	for _, s := range nodes {
		check(s, "paid", "gold")
	}
	if plan := admin.exec("EXPLAIN (COSTS OFF) SELECT FROM account WHERE past = ARRAY['gold'::tier] OR past[1] = 'gold'"); strings.Count(plan, "gold") != 2 {
		t.Errorf("the plan lacks the current label: %s", plan)
	}
	admin.exec("BACKUP DATABASE postgres TO " + after)
	admin.exec("RESTORE DATABASE postgres AS earlier FROM " + before)
	admin.exec("RESTORE DATABASE postgres AS later FROM " + after)
	check(nodes[1].in("earlier"), "free", "paid")
	check(nodes[2].in("later"), "paid", "gold")
}

// TestExtendedCompositesInCluster adds an attribute while other sessions use the type, and restores values that lack it.
func TestExtendedCompositesInCluster(t *testing.T) {
	testcluster.Run(t, testExtendedCompositesInCluster)
}

func testExtendedCompositesInCluster(t *testing.T) {
	nodes := startNodes(t, 3, harness.Hash, "--partitions", "2")
	admin, other, url := nodes[0], nodes[1], "'file://"+t.TempDir()+"'"
	admin.exec(`CREATE TYPE pair AS (a int); CREATE TABLE t (id int PRIMARY KEY, c pair) WITH ('placement.group' = 'id');
		INSERT INTO t VALUES (1, ROW(1))`)
	const (
		all      = "SELECT to_jsonb(c) FROM t ORDER BY id"
		complete = "ALTER TABLE t ADD CHECK (NOT c IS NOT NULL OR (c).a < 0) NOT VALID"
		want     = `{"a": 1, "b": null},{"a": 2, "b": null}`
	)
	nodes[2].want(all, `{"a": 1}`)

	// A constraint on whole values conflicts with the change, whichever commits first.
	other.exec("BEGIN; " + complete)
	admin.exec("ALTER TYPE pair RENAME ATTRIBUTE a TO x")
	other.want("COMMIT", pgerror.SerializationFailure)
	admin.exec("BEGIN; ALTER TYPE pair RENAME ATTRIBUTE x TO a")
	other.exec("CREATE INDEX whole ON t (c)")
	admin.want("COMMIT", pgerror.SerializationFailure)
	admin.exec("DROP INDEX whole; ALTER TYPE pair RENAME ATTRIBUTE x TO a")

	// A writer does not.
	other.exec("BEGIN; INSERT INTO t VALUES (2, ROW(2))")
	admin.exec("ALTER TYPE pair ADD ATTRIBUTE b int")
	other.want(all, want)
	other.exec("COMMIT")
	nodes[2].want(all, want)

	admin.exec("BACKUP DATABASE postgres TO " + url)
	admin.exec("RESTORE DATABASE postgres AS restored FROM " + url)
	other.in("restored").want(all, want)
	admin.want("CREATE INDEX CONCURRENTLY ON t (c)", pgerror.FeatureNotSupported)
	admin.exec("DELETE FROM t WHERE id = 1; " + complete)
	admin.exec("RESTORE GROUP t WHERE id = 1 FROM " + url)
	admin.exec("UPDATE t SET id = id")
	admin.want(all, want)
}

// TestWritesFollowDomainChanges repeats each kind of write while its domain changes and its table does not. The statements
// keep their texts, so they use cached plans.
func TestWritesFollowDomainChanges(t *testing.T) { testcluster.Run(t, testWritesFollowDomainChanges) }

func testWritesFollowDomainChanges(t *testing.T) {
	s := startNode(t, "--partitions", "2")
	s.exec(`CREATE DOMAIN base AS int; CREATE DOMAIN d AS base; ALTER DOMAIN d SET DEFAULT 7;
		CREATE FUNCTION is_lucky(n int) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN n = 7; END';
		CREATE TABLE plain (id int PRIMARY KEY, code int UNIQUE, v d); INSERT INTO plain VALUES (1, 1, 1);
		CREATE TABLE keyed (id d PRIMARY KEY); INSERT INTO keyed VALUES (1);
		CREATE TABLE computed (id int PRIMARY KEY, n int, v d GENERATED ALWAYS AS (n + 1) STORED); INSERT INTO computed VALUES (1, 1);
		CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1), (2), (8);
		CREATE TABLE child (id int PRIMARY KEY, v d REFERENCES parent ON UPDATE CASCADE); INSERT INTO child VALUES (1, 1);
		CREATE TABLE owner (id int PRIMARY KEY); INSERT INTO owner VALUES (1), (7);
		CREATE TABLE owned (id int PRIMARY KEY, v d REFERENCES owner ON DELETE SET DEFAULT); INSERT INTO owned VALUES (1, 1);
		CREATE TABLE divided (id int PRIMARY KEY, v d) PARTITION BY HASH (id);
		CREATE TABLE part PARTITION OF divided FOR VALUES WITH (MODULUS 1, REMAINDER 0); INSERT INTO divided VALUES (1, 1);
		CREATE TABLE liked (LIKE plain); INSERT INTO liked VALUES (1, 1, 1);
		CREATE TABLE copied AS SELECT * FROM plain;
		CREATE VIEW shown AS SELECT * FROM plain`)
	writes := []string{
		"INSERT INTO plain VALUES (2, 2, 7)",
		"INSERT INTO plain (id) VALUES (2)",
		"INSERT INTO plain SELECT g, g, g FROM generate_series(2, 9) g",
		"UPDATE plain SET v = 7 WHERE id = 1",
		"UPDATE plain SET v = v + 6",
		"UPDATE plain SET v = 7, code = 2 WHERE code = 1 RETURNING v",
		"UPDATE plain SET v = 7 FROM parent WHERE parent.id = plain.id",
		"INSERT INTO plain VALUES (1, 1, 1) ON CONFLICT (id) DO UPDATE SET v = plain.v + 6",
		"INSERT INTO plain VALUES (2, 1, 1) ON CONFLICT (code) DO UPDATE SET v = 7",
		"MERGE INTO plain USING parent ON parent.id = plain.id WHEN MATCHED THEN UPDATE SET v = 7",
		"UPDATE shown SET v = 7",
		"UPDATE keyed SET id = 7",
		"UPDATE computed SET n = 6",
		"UPDATE parent SET id = 7 WHERE id = 1",
		"DELETE FROM owner WHERE id = 1",
		"INSERT INTO divided VALUES (2, 7)",
		"UPDATE divided SET v = 7",
		"INSERT INTO divided VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET v = 7",
		"UPDATE part SET v = 7",
		"UPDATE liked SET v = 7",
		"UPDATE copied SET v = 7",
		"ALTER TABLE plain ADD more d",
		"ALTER TABLE plain ADD more d DEFAULT 7 + (random() * 0)::int",
		"ALTER TABLE liked ALTER code TYPE d USING 7",
	}
	writer := s.another()
	for _, c := range []struct {
		change  string
		rejects bool
	}{
		{"SELECT", false},
		{"ALTER DOMAIN base ADD CONSTRAINT c CHECK (VALUE <> 7) NOT VALID", true},
		{"ALTER DOMAIN base VALIDATE CONSTRAINT c", true},
		{"ALTER DOMAIN base DROP CONSTRAINT c", false},
		{"ALTER DOMAIN d ADD CONSTRAINT c CHECK (NOT is_lucky(VALUE)) NOT VALID", true},
		{"ALTER DOMAIN d DROP CONSTRAINT c", false},
		{"ALTER DOMAIN d ADD CONSTRAINT c CHECK (VALUE <> 7)", true},
		{"ALTER DOMAIN d RENAME CONSTRAINT c TO renamed", true},
		{"ALTER DOMAIN d DROP CONSTRAINT renamed", false},
	} {
		s.exec(c.change)
		for _, sql := range writes {
			writer.exec("BEGIN")
			if got, err := writer.query(sql); c.rejects && got != pgerror.CheckViolation || !c.rejects && err != nil {
				t.Errorf("after %q, %s returns %q (%v), want a violation: %t", c.change, sql, got, err, c.rejects)
			}
			writer.exec("ROLLBACK")
			if c.rejects {
				writer.want(sql, pgerror.CheckViolation) // outside a transaction
			}
		}
		writer.want("UPDATE plain SET v = 7 WHERE id = 5 RETURNING v", "")
	}
	for i, c := range []struct{ change, want string }{{"SET DEFAULT 3", "3"}, {"SET DEFAULT 4", "4"}, {"DROP DEFAULT", "0"}} {
		s.exec("ALTER DOMAIN d " + c.change)
		writer.want(fmt.Sprintf("INSERT INTO plain (id) VALUES (%d) RETURNING coalesce(v, 0)", 10+i), c.want)
		writer.want("UPDATE shown SET v = DEFAULT WHERE id = 1 RETURNING coalesce(v, 0)", c.want)
	}
}

// TestDomainValidationCoversConcurrentWrites checks that no open transaction commits a value that a validation has missed.
func TestDomainValidationCoversConcurrentWrites(t *testing.T) {
	testcluster.Run(t, testDomainValidationCoversConcurrentWrites)
}

func testDomainValidationCoversConcurrentWrites(t *testing.T) {
	const (
		add      = "ALTER DOMAIN base ADD CONSTRAINT c CHECK (VALUE > 0)"
		validate = "ALTER DOMAIN base VALIDATE CONSTRAINT c"
		drop     = "ALTER DOMAIN base DROP CONSTRAINT c"
		create   = "CREATE TABLE fresh (v d); INSERT INTO fresh VALUES (0)"
	)
	s := startNode(t, "--partitions", "2")
	other := s.another()
	s.exec("CREATE DOMAIN base AS int; CREATE DOMAIN d AS base; CREATE TABLE old (v d); CREATE TABLE bare (id int); INSERT INTO bare VALUES (0)")

	// Only the validation waits for a writer.
	other.exec("BEGIN; INSERT INTO old VALUES (0)")
	s.exec("SET lock_timeout = '1s'; " + add + " NOT VALID")
	s.want(validate, pgerror.LockNotAvailable)
	other.exec("COMMIT")
	s.want(validate, pgerror.CheckViolation)
	s.exec("DELETE FROM old; " + drop)

	// The validation takes SHARE, so readers neither block it nor wait for it.
	other.exec("SET lock_timeout = '1s'; BEGIN; SELECT FROM old")
	s.exec("BEGIN; " + add)
	s.want("SELECT DISTINCT mode FROM pg_locks WHERE relation = 'old'::regclass AND mode <> 'AccessShareLock'", "ShareLock")
	other.exec("SELECT FROM old FOR SHARE; COMMIT")
	other.want("SELECT count(*) FROM old", "0")
	other.want("INSERT INTO old VALUES (0)", pgerror.LockNotAvailable)
	other.exec("BEGIN; SELECT FROM old")
	s.exec("COMMIT")
	other.want("INSERT INTO old VALUES (0)", pgerror.CheckViolation)
	other.exec("ROLLBACK")
	s.exec(drop)

	// The validation cannot see a new column, so whichever commits later fails.
	for _, sql := range []string{create, "ALTER TABLE bare ADD v d DEFAULT 0", "ALTER TABLE bare ALTER id TYPE d"} {
		other.exec("BEGIN; " + sql)
		s.exec(add + " NOT VALID")
		s.exec(validate)
		other.want("COMMIT", pgerror.SerializationFailure)
		s.exec(drop)
	}
	s.exec("BEGIN; " + add)
	other.exec(create)
	s.want("COMMIT", pgerror.SerializationFailure)

	// Other changes do not conflict with it.
	other.exec("BEGIN; DROP TABLE fresh; " + create)
	s.exec(add + " NOT VALID")
	other.exec("COMMIT")
	s.want(validate, pgerror.CheckViolation)
}
