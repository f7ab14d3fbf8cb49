package execute_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// listen starts recording the notices sent to the client, each as "code message".
func (f *fixture) listen() *[]string {
	reported := new([]string)
	f.s.Notice = func(n plan.Notice) { *reported = append(*reported, n.Code+" "+n.Message) }
	return reported
}

// history returns the placement history of account n. Each entry has the form "from>to user/policy/version:
// reason".
func (b *bank) history(n int64) string {
	b.t.Helper()
	places, err := b.w.History(context.Background(), b.id(n))
	if err != nil {
		b.t.Fatal(err)
	}
	var out []string
	for _, p := range places {
		text := fmt.Sprintf("%d>%d %s/%s/%s: %s", p.From, p.To, p.User, p.Policy, p.Version, p.Reason)
		if p.Pinned {
			text += " (pinned)"
		}
		out = append(out, text)
	}
	return strings.Join(out, "; ")
}

// chosen runs a test on accounts that are placed by a placement policy. It runs once with separate location
// assignment and insert, and once with both in one round trip (AtomicCreator).
func chosen(t *testing.T, run func(t *testing.T, b *bank)) {
	for _, placement := range []string{"chosen", "founded"} {
		bubble.Run(t, placement, func(t *testing.T) { run(t, newBank(t, placement)) })
	}
}

func (b *bank) limit(p object.PartitionID, l catalog.PartitionLimits) {
	b.t.Helper()
	if err := b.w.ChangePartition(context.Background(), catalog.PartitionChange{Partition: p, Limits: l}); err != nil {
		b.t.Fatal(err)
	}
}

// TestExistingRowsDoNotCallPolicy checks that reading, updating or deleting existing rows never calls the placement policy.
func TestExistingRowsDoNotCallPolicy(t *testing.T) { bubble.Test(t, testExistingRowsDoNotCallPolicy) }

func testExistingRowsDoNotCallPolicy(t *testing.T) {
	for _, sql := range []string{
		"SELECT n FROM a WHERE id = 1",
		"SELECT n FROM a WHERE id IN (1, 2, 3, 70)",
		"SELECT sum(n) FROM a",
		"UPDATE a SET n = n + 1 WHERE id = 1",
		"UPDATE a SET n = n + 1 WHERE id IN (1, 2, 70) RETURNING n",
		"UPDATE a SET n = n + 1",
		"DELETE FROM a WHERE id = 1",
		"DELETE FROM a WHERE id IN (1, 2, 70)",
		"DELETE FROM a",
		"INSERT INTO a VALUES (1, 1) ON CONFLICT DO NOTHING",
		"INSERT INTO a VALUES (1, 1), (2, 2) ON CONFLICT (id) DO UPDATE SET n = excluded.n",
		"MOVE a WHERE id = 1 TO PARTITION 1",
		"EXPLAIN ANALYZE UPDATE a SET n = 1",
	} {
		for _, way := range []string{"alone", "founded", "in a transaction", "after a change of the table"} {
			placement := "chosen"
			if way == "founded" {
				placement = way
			}
			b := newBank(t, placement)
			if way == "after a change of the table" {
				b.run("ALTER TABLE a ADD COLUMN m int")
			}
			calls := b.count("place", "replace", "check")
			if way == "in a transaction" && !strings.HasPrefix(sql, "MOVE") {
				tx := b.x.Begin(txn.Options{})
				b.must(tx, sql)
				b.commit(tx)
			} else if _, _, err := b.rows(context.Background(), sql); err != nil && !strings.HasPrefix(sql, "EXPLAIN") {
				t.Fatalf("%s: %v", sql, err)
			}
			b.x.Close()
			if n := calls.Load(); n != 0 {
				t.Errorf("%s, %s: %d calls of the policy", sql, way, n)
			}
		}
	}
}

// TestInsertCallsPolicyOnce checks that a statement that inserts new rows calls the placement policy exactly once.
func TestInsertCallsPolicyOnce(t *testing.T) { chosen(t, testInsertCallsPolicyOnce) }

func testInsertCallsPolicyOnce(t *testing.T, b *bank) {
	for _, sql := range []string{
		"INSERT INTO a VALUES (11, 1)",
		"INSERT INTO a SELECT g, 1 FROM generate_series(20, 50) AS g",
		"INSERT INTO a VALUES (1, 1), (71, 1) ON CONFLICT DO NOTHING",
	} {
		calls := b.count("place", "replace")
		b.must(nil, sql)
		if n := calls.Load(); n != 1 {
			t.Errorf("%s: %d calls of the policy", sql, n)
		}
	}
}

// unlockRows makes a transaction give up its row locks, because the ID of a locked row is not released.
func (b *bank) unlockRows(tx *txn.Transaction) {
	if err := tx.Locks.UnlockOthers(context.Background(), 0, nil); err != nil {
		b.t.Fatal(err)
	}
}

// TestOrigins checks that the oracle records the user, placement policy and reason behind each location.
func TestOrigins(t *testing.T) { chosen(t, origins) }

func origins(t *testing.T, b *bank) {
	b.s.Session.User = "ann"
	b.must(nil, "INSERT INTO a VALUES (11, 1)")
	tx := b.x.Begin(txn.Options{})
	b.must(tx, "INSERT INTO a VALUES (12, 1)")
	b.must(tx, "INSERT INTO a VALUES (13, 1)")
	b.unlockRows(tx)
	b.w.Release([]object.ID{b.id(12)})
	if b.w.Sweep() != 1 { // releases the uncommitted row's location; COMMIT assigns a new one
		t.Fatal("the id was not released")
	}
	b.commit(tx)
	const chosen = "ann/chosen/1.0: chosen said so"
	for n, want := range map[int64]string{11: "0>3 " + chosen, 12: "0>1 " + chosen, 13: "0>2 " + chosen} {
		if got := b.history(n); got != want {
			t.Errorf("of %d: %s, want %s", n, got, want)
		}
	}

	b.must(nil, "MOVE a WHERE id = 11 TO PARTITION 1")
	b.must(nil, "MOVE a WHERE id = 12 TO PARTITION 2 NO PIN")
	b.must(nil, "MOVE a WHERE id >= 11 TO POLICY")
	if got, want := b.history(11), "0>3 "+chosen+"; 3>1 ann//:  (pinned)"; got != want {
		t.Errorf("of 11: %s, want %s", got, want)
	}
	if got, want := b.history(12), "0>1 "+chosen+"; 1>2 ann//: ; 2>1 "+chosen; got != want {
		t.Errorf("of 12: %s, want %s", got, want)
	}
}

// TestPins checks that an explicit MOVE pins rows, and that placement policies do not move pinned rows.
func TestPins(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		reported := b.listen()
		b.must(nil, "MOVE a WHERE id IN (1, 2) TO PARTITION 3")
		if at := b.w.Where(b.id(3))[0]; true { // moving a row to its current partition also pins it
			b.must(nil, fmt.Sprintf("MOVE a WHERE id = 3 TO PARTITION %d", at))
			b.must(nil, fmt.Sprintf("MOVE a WHERE id >= 3 AND id < 4 TO PARTITION %d", at))
		}
		if !b.w.Pinned(b.id(3)) {
			t.Error("a row that was already at the destination was not pinned")
		}
		*reported = nil
		b.must(nil, "MOVE a TO POLICY")
		if len(*reported) != 1 || !strings.Contains((*reported)[0], "one object was not moved because it is pinned") && !strings.Contains((*reported)[0], "2 objects were not moved because they are pinned") {
			t.Errorf("notices: %q", *reported)
		}
		for _, n := range []int64{1, 2} {
			if at := b.w.Where(b.id(n)); at[0] != 3 {
				t.Errorf("%d was moved to %v although it was pinned", n, at)
			}
		}
		*reported = nil
		b.must(nil, "MOVE a TO POLICY UNPIN")
		if len(*reported) != 0 || b.w.Pinned(b.id(1)) || b.w.Pinned(b.id(3)) {
			t.Errorf("still pinned; notices: %q", *reported)
		}
		b.want(nil, "SELECT count(*), sum(n) FROM a", "6,600")
	})
}

// TestMoveToClosedPartition checks that MOVE to a closed partition fails, whether or not the node's catalog already shows the
// partition as closed.
func TestMoveToClosedPartition(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		for _, lag := range []bool{false, true} {
			b.w.SetCatalogLag(lag)
			b.limit(2, catalog.PartitionLimits{Closed: true})
			e := b.fails(nil, "MOVE a WHERE id > 0 TO PARTITION 2", pgerror.ObjectNotInPrerequisiteState)
			if !strings.Contains(e.Message, "partition 2") {
				t.Errorf("lag %v: %v", lag, e)
			}
			b.w.SetCatalogLag(false)
			b.limit(2, catalog.PartitionLimits{})
		}
	})
}

// TestInsertAvoidsClosedPartitionWithStaleCatalog checks that inserts avoid a closed partition that the node's stale catalog still
// shows as open.
func TestInsertAvoidsClosedPartitionWithStaleCatalog(t *testing.T) {
	bubble.Test(t, testInsertAvoidsClosedPartitionWithStaleCatalog)
}

func testInsertAvoidsClosedPartitionWithStaleCatalog(t *testing.T) {
	for _, way := range []string{"statement", "founded", "transaction", "commit"} {
		placement := "chosen"
		if way == "founded" {
			placement = way
		}
		b := newBank(t, placement)
		reported := b.listen()
		closing := func() {
			b.w.SetCatalogLag(true)
			b.limit(3, catalog.PartitionLimits{Closed: true})
		}
		switch way {
		case "statement", "founded":
			closing()
			b.must(nil, "INSERT INTO a VALUES (11, 1), (12, 1)")
		case "transaction":
			closing()
			tx := b.x.Begin(txn.Options{})
			b.must(tx, "INSERT INTO a VALUES (11, 1), (12, 1)")
			b.commit(tx)
		case "commit": // the row's location is released before the commit
			tx := b.x.Begin(txn.Options{})
			b.must(tx, "INSERT INTO a VALUES (11, 1), (12, 1)")
			closing()
			b.unlockRows(tx)
			b.w.Release([]object.ID{b.id(11)})
			b.w.Sweep()
			b.commit(tx)
		}
		if at := b.w.Where(b.id(11)); len(at) != 1 || at[0] == 3 {
			t.Errorf("%s: the object is in %v", way, at)
		}
		if at := b.w.Where(b.id(12)); len(at) != 1 || at[0] != 1 {
			t.Errorf("%s: the other object is in %v", way, at)
		}
		if way != "commit" && !slices.Equal(*reported, []string{"01000 partition 3 accepts no objects"}) {
			t.Errorf("%s: notices: %q", way, *reported)
		}
	}
}

// TestNoPartitionAccepts closes all partitions. Inserts must fail, while updates and deletes still work.
func TestNoPartitionAccepts(t *testing.T) { chosen(t, noPartitionAccepts) }

func noPartitionAccepts(t *testing.T, b *bank) {
	for p := range object.PartitionID(3) {
		b.limit(p+1, catalog.PartitionLimits{Closed: true})
	}
	b.fails(nil, "INSERT INTO a VALUES (11, 1)", pgerror.ObjectNotInPrerequisiteState)
	b.want(nil, "UPDATE a SET n = 5 WHERE id = 1 RETURNING n", "5")
	b.must(nil, "DELETE FROM a WHERE id = 1")
}

// TestReadMissingKeyWithClosedHome checks that a writing transaction can read a nonexistent key whose home partition is
// closed.
func TestReadMissingKeyWithClosedHome(t *testing.T) { bubble.Test(t, testReadMissingKeyWithClosedHome) }

func testReadMissingKeyWithClosedHome(t *testing.T) {
	for _, lag := range []bool{false, true} {
		b := newBank(t, "chosen")
		b.w.SetCatalogLag(lag)
		table := b.w.Catalog().Relation("public", "a")
		b.limit(b.w.Catalog().Home(table, b.id(70)).Partition, catalog.PartitionLimits{Closed: true})
		b.want(nil, "UPDATE a SET n = 5 WHERE id IN (1, 70) RETURNING id", "1")
		tx := b.x.Begin(txn.Options{})
		b.want(tx, "SELECT count(*) FROM a WHERE id = 70", "0")
		b.must(tx, "UPDATE a SET n = 6 WHERE id = 1")
		b.commit(tx)
	}
}

// TestClosedHome checks that an insert into a statically placed table fails if the row's home partition is closed.
func TestClosedHome(t *testing.T) { bubble.Test(t, testClosedHome) }

func testClosedHome(t *testing.T) {
	b := newBank(t, "hash")
	table := b.w.Catalog().Relation("public", "a")
	const exists = 1
	home, absent := b.w.Where(b.id(exists))[0], int64(70)
	for b.w.Catalog().Home(table, b.id(absent)).Partition != home {
		absent++
	}
	insert := fmt.Sprintf("INSERT INTO a VALUES (%d, 1)", absent)
	b.limit(home, catalog.PartitionLimits{Closed: true})
	e := b.fails(nil, insert, pgerror.ObjectNotInPrerequisiteState)
	if !strings.Contains(e.Message, fmt.Sprintf("partition %d", home)) || e.Hint == "" {
		t.Errorf("%+v", e)
	}
	tx := b.x.Begin(txn.Options{})
	b.fails(tx, fmt.Sprintf("INSERT INTO a SELECT g, 1 FROM generate_series(%d, %d) AS g", absent, absent+10), pgerror.ObjectNotInPrerequisiteState)
	tx.Rollback()
	other := absent + 1
	for b.w.Catalog().Home(table, b.id(other)).Partition == home {
		other++
	}
	b.must(nil, fmt.Sprintf("INSERT INTO a VALUES (%d, 1)", other))
	b.want(nil, "UPDATE a SET n = 1 RETURNING n", "1 1 1 1 1 1 1")

	// ON CONFLICT may still target a row that already exists in the closed partition.
	for _, tx := range []*txn.Transaction{nil, b.x.Begin(txn.Options{})} {
		for _, action := range []string{"NOTHING", "UPDATE SET n = a.n + excluded.n"} {
			b.must(tx, fmt.Sprintf("INSERT INTO a VALUES (%d, 1) ON CONFLICT (id) DO %s", exists, action))
			b.fails(tx, fmt.Sprintf("INSERT INTO a VALUES (%d, 1), (%d, 1) ON CONFLICT (id) DO %s", exists, absent, action), pgerror.ObjectNotInPrerequisiteState)
		}
		if tx != nil {
			b.commit(tx)
		}
	}
	b.want(nil, fmt.Sprintf("SELECT n FROM a WHERE id = %d", exists), "3")
	b.limit(home, catalog.PartitionLimits{})
	b.must(nil, insert)
}

// TestFallbackWarnsOnce checks that a multi-row statement sends the client only one warning if the placement
// policy fails.
func TestFallbackWarnsOnce(t *testing.T) { chosen(t, testFallbackWarnsOnce) }

func testFallbackWarnsOnce(t *testing.T, b *bank) {
	b.w.Choose = func(routing.PlacementRequest) ([]object.PartitionID, error) { return nil, errors.New("crashed") }
	for _, sql := range []string{
		"INSERT INTO a VALUES (11, 1), (12, 1), (13, 1)",
		"INSERT INTO a SELECT id + 100, n FROM a",
		"MOVE a TO POLICY",
	} {
		reported := b.listen()
		b.must(nil, sql)
		if !slices.Equal(*reported, []string{pgerror.Warning + " the policy failed"}) {
			t.Errorf("%s: notices: %q", sql, *reported)
		}
	}
}

// TestPlacementPolicyDDL creates, alters and drops a placement policy. The plugin must be checked before the change
// is sent to the oracle.
func TestPlacementPolicyDDL(t *testing.T) { bubble.Test(t, testPlacementPolicyDDL) }

func testPlacementPolicyDDL(t *testing.T) {
	b := newBank(t, "hash")
	reported := b.listen()
	checks := b.count("check")
	asked := func(sql string, n int64) {
		t.Helper()
		if got := checks.Swap(0); got != n {
			t.Errorf("%s: %d checks", sql, got)
		}
	}
	b.must(nil, "CREATE PLACEMENT POLICY geo FROM 'geo-policy'")
	asked("CREATE", 1)
	b.must(nil, "ALTER PLACEMENT POLICY geo USING 'geo-policy-v2'")
	asked("ALTER", 1)
	b.fails(nil, "ALTER PLACEMENT POLICY geo USING 'missing'", pgerror.UndefinedObject)
	if p := b.w.Catalog().Policies; len(p) != 1 || p[0].Plugin != "geo-policy-v2" {
		t.Errorf("policies %+v", p)
	}
	checks.Store(0)

	// A plan built from an older catalog must be replanned.
	tree, err := dialect.Parse(context.Background(), "CREATE PLACEMENT POLICY other FROM 'geo-policy'")
	if err != nil {
		t.Fatal(err)
	}
	p, err := define.Statement(context.Background(), tree, bind.Config{Environment: resolve.Environment{Catalog: b.w.Catalog()}, PlacementPolicies: b.w})
	if err != nil {
		t.Fatal(err)
	}
	b.must(nil, "CREATE TABLE g (id int PRIMARY KEY) WITH (placement = 'geo')")
	b.fails(nil, "DROP PLACEMENT POLICY geo", pgerror.DependentObjectsStillExist)
	b.must(nil, "DROP TABLE g")
	b.must(nil, "DROP PLACEMENT POLICY geo")
	asked("DROP", 0)
	b.must(nil, "DROP PLACEMENT POLICY IF EXISTS geo")
	if len(*reported) != 1 || !strings.Contains((*reported)[0], "does not exist, skipping") {
		t.Errorf("notices: %q", *reported)
	}
	b.must(nil, "CREATE PLACEMENT POLICY other FROM 'geo-policy'")
	_, err = b.x.Start(context.Background(), p, nil, &b.s, nil)
	if code(err) != pgerror.DuplicateObject {
		t.Errorf("created twice: %v", err)
	}

	tx := b.x.Begin(txn.Options{})
	b.fails(tx, "CREATE PLACEMENT POLICY x FROM 'geo-policy'", pgerror.ActiveSQLTransaction)
	b.fails(tx, "ALTER PARTITION 1 SET (accepting = false)", pgerror.ActiveSQLTransaction)
	tx.Rollback()
	b.must(nil, "ALTER PARTITION 1 SET (accepting = false, labels = 'region=eu')")
	if l := b.w.Catalog().Partition(1).PartitionLimits; !l.Closed || l.Labels["region"] != "eu" {
		t.Errorf("limits %+v", l)
	}
}

// TestHistory checks the output of SHOW PLACEMENT HISTORY.
func TestHistory(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		b.s.Session.User = "ann"
		show := func() []string {
			t.Helper()
			e, err := b.start(context.Background(), "SHOW PLACEMENT HISTORY FOR a WHERE id = 1")
			if err != nil {
				t.Fatal(err)
			}
			defer e.Close()
			var out []string
			for {
				row, ok, err := e.Next(context.Background())
				if err != nil {
					t.Fatal(err)
				}
				if !ok {
					break
				}
				out = append(out, fmt.Sprintf("%v %v>%d by %v: %v", row[0].IsNull(), row[1].IsNull(), row[2].Int(), row[3].IsNull(), row[7].Bool()))
			}
			if tag := e.Tag(int64(len(out))); tag != "SHOW" {
				t.Errorf("tag %q", tag)
			}
			return out
		}
		at := b.w.Where(b.id(1))[0]
		new := b.w.Catalog().Relation("public", "a").Placement.Static // static placement records no initial choice
		want := []string{fmt.Sprintf("%v true>%d by true: false", new, at)}
		if got := show(); !slices.Equal(got, want) {
			t.Errorf("for a row that never moved: %q, want %q", got, want)
		}
		if new {
			want = nil
		}
		b.must(nil, fmt.Sprintf("MOVE a WHERE id = 1 TO PARTITION %d", at%3+1))
		if got := show(); !slices.Equal(got, append(want, fmt.Sprintf("false false>%d by false: true", at%3+1))) {
			t.Errorf("for a row that moved: %q", got)
		}
	})
}

// TestStaleLocationsFromStaticPlacement inserts rows in transactions while the directory cache holds locations from when the
// table was statically placed. The oracle has no directory entries for these locations.
func TestStaleLocationsFromStaticPlacement(t *testing.T) {
	bubble.Test(t, testStaleLocationsFromStaticPlacement)
}

func testStaleLocationsFromStaticPlacement(t *testing.T) {
	for name, statements := range map[string][]string{
		"created":          {"INSERT INTO a VALUES (70, 5)"},
		"read before":      {"SELECT n FROM a WHERE id = 70", "INSERT INTO a VALUES (70, 5)"},
		"created twice":    {"INSERT INTO a VALUES (70, 4)", "DELETE FROM a WHERE id = 70", "INSERT INTO a VALUES (70, 5)"},
		"created or found": {"INSERT INTO a VALUES (70, 5) ON CONFLICT (id) DO UPDATE SET n = 1"},
	} {
		b := newBank(t, "hash")
		b.must(nil, "INSERT INTO a VALUES (70, 1)")
		home := b.w.Where(b.id(70))[0]
		b.must(nil, fmt.Sprintf("MOVE a WHERE id = 70 TO PARTITION %d", home%3+1))
		b.must(nil, "MOVE a WHERE id = 70 TO POLICY UNPIN")
		l := b.w.Directory(b.id(70)) // the home partition no longer marks the row as moved
		b.must(nil, "DELETE FROM a WHERE id = 70")
		b.w.Release([]object.ID{b.id(70)})
		b.w.Sweep()
		b.w.RaiseVersionFloor()
		b.must(nil, "DELETE FROM a") // remaining rows would have no directory entries
		b.must(nil, "ALTER TABLE a SET (placement = 'chosen')")
		remember := func() { b.w.SetCached(b.id(70), l) }

		tx := b.x.Begin(txn.Options{})
		for _, sql := range statements {
			remember()
			b.must(tx, sql)
		}
		remember()
		b.commit(tx)
		at := b.w.Where(b.id(70))
		if dir := b.w.Directory(b.id(70)); len(at) != 1 || at[0] != dir.Partition {
			t.Errorf("%s: the object is in %v, but the oracle has %v", name, at, dir)
		}
		b.w.SetCached(b.id(70), object.Location{})
		b.want(nil, "SELECT n FROM a WHERE id = 70", "5")
	}
}

// TestExplainWarnsOfFailingMove checks that EXPLAIN sends a notice if the MOVE would fail.
func TestExplainWarnsOfFailingMove(t *testing.T) { bubble.Test(t, testExplainWarnsOfFailingMove) }

func testExplainWarnsOfFailingMove(t *testing.T) {
	b := newBank(t, "hash")
	reported := b.listen()
	explain := func() {
		t.Helper()
		e, err := b.start(context.Background(), "EXPLAIN MOVE a WHERE id = 1 TO PARTITION 2")
		if err != nil {
			t.Fatal(err)
		}
		e.Close()
	}
	if explain(); len(*reported) != 0 {
		t.Errorf("notices: %q", *reported)
	}
	b.limit(2, catalog.PartitionLimits{Closed: true})
	if explain(); !slices.Equal(*reported, []string{"01000 the statement would fail: partition 2 accepts no objects"}) {
		t.Errorf("notices: %q", *reported)
	}
}
