package planner

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

func sqlState(err error) string {
	if e := pgerror.As(err); e != nil {
		return e.Code
	}
	return fmt.Sprint(err)
}

func TestBounds(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), Config{Statements: 3, Portals: 2})
	c := connect(t, b, nil)
	ctx := context.Background()
	for i := range 3 {
		if err := c.s.Parse(ctx, fmt.Sprint("s", i), "SELECT 1", nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.s.Parse(ctx, "s3", "SELECT 1", nil); sqlState(err) != pgerror.ConfigurationLimitExceeded {
		t.Errorf("fourth statement: %v", err)
	}
	c.s.CloseStatement("s0")
	if err := c.s.Parse(ctx, "s3", "SELECT 1", nil); err != nil {
		t.Errorf("after a close: %v", err)
	}
	for _, p := range []string{"p", "q"} {
		if err := c.s.Bind(ctx, p, "s1", nil, nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.s.Bind(ctx, "r", "s1", nil, nil); sqlState(err) != pgerror.ConfigurationLimitExceeded {
		t.Errorf("third portal: %v", err)
	}
	c.s.Close()
	c.s.Close()
}

// TestStartupOptions checks that startup options set parameters, and that RESET restores their values.
func TestStartupOptions(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), Config{Settings: map[string]string{"work_mem": "1MB"}})
	c := connect(t, b, map[string]string{"timezone": "Europe/Berlin", "my.own": "x", "datestyle": "ISO, DMY", "application_name": "a"})
	if got := c.s.Parameters(); got["TimeZone"] != "Europe/Berlin" || got["DateStyle"] != "ISO, DMY" || got["session_authorization"] != "postgres" ||
		got["server_version"] != settings.ServerVersion || got["standard_conforming_strings"] != "on" {
		t.Errorf("parameters are %v", got)
	}
	if out := c.take(); out != "" {
		t.Errorf("sent before startup finished: %s", out)
	}
	_ = c.query(context.Background(), "SET timezone = UTC; RESET timezone; SHOW timezone; SHOW my.own; SHOW work_mem; SET work_mem = '2MB'; RESET ALL; SHOW work_mem")
	if out := c.take(); strings.Count(out, "Europe/Berlin") != 2 || strings.Count(out, "1MB") != 2 {
		t.Errorf("RESET: %s", out)
	}
	for name, value := range map[string]string{"nope": "1", "server_version": "9", "statement_timeout": "x", "ssmr.nope": "1"} {
		_, err := b.Open(context.Background(), session.Startup{User: "postgres", Database: "test", Options: map[string]string{name: value}})
		if pgerror.As(err) == nil {
			t.Errorf("%s=%s: %v", name, value, err)
		}
	}
	if _, err := New(Config{Settings: map[string]string{"nope": "1"}}, b.deps); err == nil {
		t.Error("an unknown setting was accepted")
	}
}

// TestSharedPlans checks that sessions share plans, unless they differ in a setting that affects how literals are
// parsed.
func TestSharedPlans(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), Config{})
	one, two := connect(t, b, nil), connect(t, b, map[string]string{"timezone": "Asia/Tokyo"})
	for _, c := range []*client{one, two, one, two} {
		if err := c.query(context.Background(), "SELECT '2026-01-01 00:00:00'::timestamptz = '2026-01-01 00:00:00+00'"); err != nil {
			t.Fatal(err)
		}
	}
	if got := one.take(); strings.Count(got, "\nt\n") != 2 {
		t.Errorf("in UTC: %s", got)
	}
	if got := two.take(); strings.Count(got, "\nf\n") != 2 {
		t.Errorf("in Tokyo: %s", got)
	}
	if err := one.query(context.Background(), "SELECT ' today'::timestamptz"); err != nil {
		t.Fatal(err) // not cacheable: the plan contains today's date
	}
	if n := len(b.plans.Entries()); n != 2 {
		t.Errorf("%d plans are cached", n)
	}
}

// TestStatementsWaitForFencedTable checks that statements on a table that is fenced for DDL wait until the new descriptor is published.
func TestStatementsWaitForFencedTable(t *testing.T) { bubble.Test(t, testStatementsWaitForFencedTable) }

func testStatementsWaitForFencedTable(t *testing.T) {
	w := memcluster.New(t, 2)
	b := newBackend(t, w, Config{})
	c := connect(t, b, nil)
	ctx := context.Background()
	if err := c.query(ctx, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); SELECT * FROM t WHERE id = 1"); err != nil {
		t.Fatal(err)
	}
	c.take()
	table := *w.Catalog().Relation("public", "t")
	ddl := w.BeginCatalogTxn(w.NewTransaction(), catalog.BootstrapRole)
	if _, err := ddl.AlterTable(ctx, catalog.TableChange{Base: catalog.TableRef{ID: table.ID, Version: table.Version, Name: "t"}, Table: &table}); err != nil {
		t.Fatal(err)
	}
	refreshes := 0
	w.SetHook(func(step string, _ object.PartitionID) error {
		if step != "refresh" {
			return nil
		}
		if refreshes++; refreshes == 3 {
			_, err := ddl.Prepare(ctx, true)
			return err
		}
		return nil
	})
	if err := c.query(ctx, "SELECT * FROM t WHERE id = 1"); err != nil || refreshes < 3 {
		t.Errorf("%v after %d refreshes: %s", err, refreshes, c.take())
	}
}

// TestTraffic updates a few rows from several sessions while the rows are moved and the table is altered. Every
// acknowledged update must be applied exactly once.
func TestTraffic(t *testing.T) { bubble.Test(t, testTraffic) }

func testTraffic(t *testing.T) {
	w := memcluster.NewDistributed(t, 3)
	b := newBackend(t, w, Config{})
	c := connect(t, b, nil)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := c.query(ctx, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT g, 0 FROM generate_series(0, 4) AS g"); err != nil {
		t.Fatal(err, c.take())
	}
	const seed = 1 // fixed, so that only a code change can make the test fail
	var wg sync.WaitGroup
	var mu sync.Mutex
	done := 0
	for worker := range 4 {
		s := connect(t, b, nil)
		r := rand.New(rand.NewPCG(seed, uint64(worker)))
		wg.Go(func() {
			for range 100 {
				err := s.query(ctx, fmt.Sprintf("UPDATE t SET n = n + 1 WHERE id = %d", r.IntN(5)))
				if out := s.take(); err == nil && strings.Contains(out, "UPDATE 1") {
					mu.Lock()
					done++
					mu.Unlock()
				} else {
					t.Errorf("update: %v %s", err, out)
				}
			}
		})
	}
	mover := connect(t, b, nil)
	r := rand.New(rand.NewPCG(seed, 99))
	wg.Go(func() {
		for i := range 100 {
			sql := fmt.Sprintf("MOVE t WHERE id = %d TO PARTITION %d", r.IntN(5), r.IntN(3)+1)
			if i%20 == 10 {
				sql = fmt.Sprintf("ALTER TABLE t ADD COLUMN c%d int", i)
			}
			if err := mover.query(ctx, sql); err != nil {
				t.Errorf("%s: %v", sql, err)
			}
			mover.take()
		}
	})
	wg.Wait()
	if err := c.query(ctx, "SELECT 'sum', sum(n), count(*) FROM t"); err != nil {
		t.Fatal(err)
	}
	if out := c.take(); !strings.Contains(out, fmt.Sprintf("sum | %d | 5", done)) || done != 400 {
		t.Errorf("%d updates were acknowledged; %s", done, out)
	}
}

// TestWorkMemIsCapped checks that Config.MaxWorkMem overrides a larger work_mem setting.
func TestWorkMemIsCapped(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), Config{MaxWorkMem: 1 << 20})
	c := connect(t, b, nil)
	ctx := context.Background()
	err := c.query(ctx, "SET work_mem = '2000GB'; SELECT g FROM generate_series(1, 100000) AS g ORDER BY g DESC")
	if e := pgerror.As(err); e == nil || e.Code != pgerror.OutOfMemory {
		t.Errorf("got %v, want %s", err, pgerror.OutOfMemory)
	}
	if err := c.query(ctx, "SELECT g FROM generate_series(1, 1000) AS g ORDER BY g DESC"); err != nil {
		t.Error(err)
	}
}

// TestConcurrentSchemaChanges alters one table from several sessions concurrently. DDL that was planned against an old
// descriptor must be replanned, and no change may be lost.
func TestConcurrentSchemaChanges(t *testing.T) { bubble.Test(t, testConcurrentSchemaChanges) }

func testConcurrentSchemaChanges(t *testing.T) {
	w := memcluster.NewDistributed(t, 2)
	b := newBackend(t, w, Config{})
	c := connect(t, b, nil)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := c.query(ctx, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 10)"); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	for worker := range 4 {
		s := connect(t, b, nil)
		wg.Go(func() {
			for i := range 5 {
				if err := s.query(ctx, fmt.Sprintf("ALTER TABLE t ADD COLUMN c%d_%d int", worker, i)); err != nil {
					t.Errorf("%v", err)
				}
			}
		})
	}
	wg.Wait()
	if n := len(w.Catalog().Relation("public", "t").Columns); n != 21 {
		t.Errorf("%d columns", n)
	}
}

// TestParsingHonorsTimeout checks that statement_timeout also applies while a long statement is being
// parsed.
func TestParsingHonorsTimeout(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), Config{})
	list := "SELECT 1 IN (1" + strings.Repeat(", 1", 400_000) + ")"
	for _, sql := range []string{list, "SELECT 1; " + list} {
		c := connect(t, b, map[string]string{"statement_timeout": "1"})
		_ = c.query(context.Background(), sql)
		if got := c.take(); !strings.Contains(got, "57014: canceling statement due to statement timeout") {
			t.Errorf("%.20s...: %.300s", sql, got)
		}
		c.s.Close()
	}
}
