//go:build integration

package pgcompare

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var agreeing = flag.Int("agreeing", 2*perSchema, "the number of random queries that must give the same result with every plan")

// joinMethods are planner settings that either allow all join methods or force one method whenever it is
// applicable.
var joinMethods = []string{
	"",
	"SET enable_mergejoin = off; SET enable_nestloop = off",
	"SET enable_hashjoin = off; SET enable_nestloop = off",
	"SET enable_hashjoin = off; SET enable_mergejoin = off",
}

// TestRandomQueriesAgree checks that the result of a query does not depend on the number of partitions, the join
// method, the enabled rules, whether it runs in a transaction, or concurrent moves of objects. It does not need PostgreSQL.
func TestRandomQueriesAgree(t *testing.T) {
	t.Parallel()
	var sites []*site
	for _, partitions := range []int{1, 4, 16} {
		cluster := harness.Prepare(t, 1, harness.Hash, "--partitions", strconv.Itoa(partitions))
		if partitions > 1 { // the server that ships has the right results
			cluster.Nodes[0].UseBinary(harness.FaultBinary(t))
		}
		cluster.Start()
		dsn := cluster.Nodes[0].DSN()
		sites = append(sites, &site{partitions: partitions, conn: dial(t, dsn), mover: dial(t, dsn)})
	}
	seed := testrand.Seed(t)
	r := rand.New(rand.NewPCG(seed, 1))
	planned := map[string]int{}
	for first := 0; first < *agreeing && !t.Failed(); first += perSchema {
		g := newGenerator(r, false)
		if first/perSchema%2 == 1 { // without statistics, the planner assumes large tables
			g.schema = append(g.schema, "ANALYZE")
		}
		func() {
			for _, s := range sites {
				for _, sql := range g.schema {
					rowsOf(t, s.conn, own.Replace(sql))
				}
				defer s.move(t, r.Uint64())()
			}
			for range perSchema {
				agree(t, sites, g, r, planned)
			}
		}()
	}
	for _, method := range []string{"Hash Cond", "Merge Cond", "Nested Loop", "Bloom Filter"} {
		if planned[method] == 0 && !t.Failed() {
			t.Errorf("no plan contained a %s: %v", method, planned)
		}
	}
	if moved := sites[1].moved + sites[2].moved; moved == 0 {
		t.Error("no object has moved")
	}
}

const beginSerializable = "BEGIN ISOLATION LEVEL SERIALIZABLE"

// agree runs a random query on every site with every join method and with random rules, and checks that the results are
// equal. It counts the operators of the plans in planned.
func agree(t *testing.T, sites []*site, g *generator, r *rand.Rand, planned map[string]int) {
	q := g.statement()
	plain := func() string { return sites[0].rows(t, "", "", q.String()) }
	want := plain()
	agreesWith := func(settings string, sites []*site) bool {
		for _, s := range sites {
			for _, begin := range []string{"", []string{beginSerializable, beginSerializable + " READ ONLY", "BEGIN"}[r.IntN(3)]} {
				other := func() string { return s.rows(t, settings, begin, q.String()) }
				if got := other(); got != want {
					shrink(q, func() bool { return other() != plain() })
					t.Errorf("%s;\n%s;\n  with %d partitions, after %q and %q: %s\n  with one: %s\n  originally: %s\n  and: %s",
						strings.Join(g.schema, ";\n"), q, s.partitions, settings, begin, other(), plain(), got, want)
					return false
				}
			}
		}
		return true
	}
	if !agreesWith(randomChoice(r).String(), sites[1:]) {
		return
	}
	for _, method := range joinMethods {
		if !agreesWith(method, sites) {
			return
		}
		plan := sites[0].rows(t, method, "", "EXPLAIN "+q.String())
		for _, has := range []string{"Hash Cond", "Merge Cond", "Nested Loop", "Bloom Filter"} {
			planned[has] += strings.Count(plan, has)
		}
	}
}

// site is a server with a particular number of partitions.
type site struct {
	partitions  int
	conn, mover *pgconn.PgConn
	moving      sync.Mutex // held during each MOVE
	moved       int64      // number of objects moved; owned by the mover until it stops
}

// rows is like rowsOf, but first executes the SET statements in settings. If begin is not empty, the query runs in a
// transaction that begin starts.
func (s *site) rows(t *testing.T, settings, begin, sql string) string {
	if result := rowsOf(t, s.conn, "RESET ALL; "+settings); strings.HasPrefix(result, "ERROR") {
		t.Fatalf("%s: %s", settings, result)
	}
	if begin == "" {
		return rowsOf(t, s.conn, sql)
	}
	within := func() string {
		rowsOf(t, s.conn, begin)
		defer rowsOf(t, s.conn, "COMMIT")
		return rowsOf(t, s.conn, sql)
	}
	rows := within()
	if begin == beginSerializable && strings.HasPrefix(rows, "ERROR 40001") { // an object moved out of a range that was read
		s.moving.Lock()
		defer s.moving.Unlock()
		return within()
	}
	return rows
}

// move keeps moving objects of all tables in the background until stop is called.
func (s *site) move(t *testing.T, seed uint64) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for r := rand.New(rand.NewPCG(seed, 0)); s.partitions > 1 && ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			sql := fmt.Sprintf("MOVE r%d WHERE a = %d TO PARTITION %d", r.IntN(4), r.IntN(5), 1+r.IntN(s.partitions))
			s.moving.Lock()
			o, err := run(s.mover, sql)
			s.moving.Unlock()
			if err != nil || o.Code != "" {
				t.Errorf("%s: %v, %v", sql, o, err)
				return
			}
			s.moved += pgconn.NewCommandTag(o.Tag).RowsAffected()
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}
