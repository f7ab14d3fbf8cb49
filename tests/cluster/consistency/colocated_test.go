//go:build cluster

package consistency

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestColocatedJoins checks that random joins return the same rows on tables that share placement groups as on
// ungrouped copies of those tables. It uses 1, 4 and 16 partitions, runs inside and outside a transaction that has
// written, and moves placement groups concurrently.
func TestColocatedJoins(t *testing.T) {
	from := testrand.Seed(t)
	for _, partitions := range []int{1, 4, 16} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				joinColocated(t, partitions, rand.New(rand.NewPCG(from, uint64(partitions))))
			})
		})
	}
}

const joinedTenants = 12

// joinedTables are each created twice: with placement groups, and without them under the prefix "plain_".
var joinedTables = []struct{ name, columns, rows string }{
	{"customer", "tenant int, id int, name text, n int, PRIMARY KEY (tenant, id)",
		"SELECT t, i, CASE i %% 5 WHEN 0 THEN NULL ELSE 'c' || i %% 3 END, i %% 7 FROM generate_series(1, %d) t, generate_series(1, 6) i"},
	{"purchase", "tenant int, id int, customer int, n int, PRIMARY KEY (tenant, id)",
		"SELECT t, i, nullif(i %% 8, 0), nullif(i %% 6, 0) FROM generate_series(1, %d) t, generate_series(1, 25) i"},
	{"line", "tenant int, purchase int, id int, name text, n int, PRIMARY KEY (tenant, purchase, id)",
		"SELECT t, p, i, 'c' || i %% 4, nullif(i %% 5, 0) FROM generate_series(1, %d) t, generate_series(1, 30, 2) p, generate_series(1, CASE t WHEN 1 THEN 70 ELSE 4 END) i"},
}

func joinColocated(t *testing.T, partitions int, r *rand.Rand) {
	cluster := testcluster.Start(t, 1, harness.Hash, "--partitions", fmt.Sprint(partitions))
	conn, mover := harness.Connect(t, cluster.Nodes[0]), harness.Connect(t, cluster.Nodes[0])
	for _, table := range joinedTables {
		with := ") WITH (placement = 'least_loaded', 'placement.group' = 'tenant', 'placement.group_name' = 'tenants')"
		harness.MustExec(t, conn, "CREATE TABLE "+table.name+" ("+table.columns+with)
		harness.MustExec(t, conn, "CREATE TABLE plain_"+table.name+" ("+table.columns+")")
		rows := fmt.Sprintf(table.rows, joinedTenants)
		harness.MustExec(t, conn, "INSERT INTO "+table.name+" "+rows)
		harness.MustExec(t, conn, "INSERT INTO plain_"+table.name+" "+rows)
	}
	ctx, stop := context.WithCancel(context.Background())
	var still sleeplock.Mutex // blocks moves, which would abort a transaction that tracks its reads
	moved := make(chan error, 1)
	random := rand.New(rand.NewPCG(r.Uint64(), 0))
	go func() {
		var err error
		for ctx.Err() == nil && err == nil && partitions > 1 {
			still.Lock()
			_, err = mover.Exec(context.Background(), fmt.Sprintf("MOVE GROUP tenants WHERE tenant = %d TO PARTITION %d", 1+random.IntN(joinedTenants), 1+random.IntN(partitions)))
			still.Unlock()
		}
		moved <- err
	}()
	defer func() {
		stop()
		if err := <-moved; err != nil {
			t.Error(err)
		}
	}()
	joined := 0
	const queries = 40
	for i := range queries {
		query := joinedQuery(r)
		switch i % 5 {
		case 3:
			harness.MustExec(t, conn, "BEGIN ISOLATION LEVEL "+[]string{"READ COMMITTED", "SERIALIZABLE READ ONLY"}[i%2])
			joined += compareJoined(t, conn, query, 0)
			harness.MustExec(t, conn, "COMMIT")
			continue
		case 4:
			func() {
				still.Lock()
				defer still.Unlock()
				joined += compareJoined(t, conn, query, 1+i%joinedTenants)
			}()
			continue
		}
		joined += compareJoined(t, conn, query, 0)
	}
	if joined < queries/2 {
		t.Errorf("%d of %d queries are joined in the partitions", joined, queries)
	}
}

// compareJoined compares the results of a query on the grouped and the ungrouped tables. If tenant is not 0, the
// query runs in a transaction that has changed rows of that tenant. It returns 1 if the join was pushed down to the
// partitions.
func compareJoined(t *testing.T, conn *pgx.Conn, query string, tenant int) int {
	t.Helper()
	if tenant > 0 {
		harness.MustExec(t, conn, "BEGIN ISOLATION LEVEL "+[]string{"READ COMMITTED", "SERIALIZABLE"}[tenant%2])
		defer harness.MustExec(t, conn, "ROLLBACK")
		for _, name := range []string{"purchase", "plain_purchase"} {
			harness.MustExec(t, conn, fmt.Sprintf("UPDATE %s SET customer = 2, n = NULL WHERE tenant = %d AND id < 9", name, tenant))
			harness.MustExec(t, conn, fmt.Sprintf("DELETE FROM %s WHERE tenant = %d AND id > 20", name, tenant))
		}
	}
	together, apart := fmt.Sprintf(query, ""), fmt.Sprintf(query, "plain_")
	if got, want := answer(t, conn, together), answer(t, conn, apart); got != want {
		t.Errorf("in a transaction: %v\n%s\ncolocated:     %s\nnot colocated: %s", tenant > 0, together, got, want)
	}
	if strings.Contains(answer(t, conn, "EXPLAIN "+together), "co-located join") {
		return 1
	}
	return 0
}

// joinedQuery returns a random join query as a format string, in which %[1]s precedes each table name.
func joinedQuery(r *rand.Rand) string {
	one := func(list ...string) string { return list[r.IntN(len(list))] }
	tables := []string{"customer", "purchase", "line"}
	r.Shuffle(3, func(i, j int) { tables[i], tables[j] = tables[j], tables[i] })
	columns, others := []string{"a.tenant", "a.n", "a.id"}, []string{"a"}
	from := " FROM %[1]s" + tables[0] + " a"
	var where []string
	for i, alias := range []string{"b", "c"}[:1+r.IntN(2)] {
		other := one(others...)
		on := alias + ".tenant = " + other + ".tenant"
		for range r.IntN(3) {
			on += " AND " + one(alias+".id = "+other+".id", alias+".n = a.n", alias+".n < a.id", alias+".n IS NOT NULL", alias+".id = 3")
		}
		name := "%[1]s" + tables[i+1] + " " + alias
		kind := r.IntN(5)
		if kind == 0 {
			where = append(where, one("", "NOT ")+"EXISTS (SELECT 1 FROM "+name+" WHERE "+on+")")
			continue
		}
		if kind < 3 {
			from += " JOIN " + name + " ON " + on
		} else if from += " LEFT JOIN " + name + " ON " + on; r.IntN(4) == 0 {
			where = append(where, alias+".n IS NULL")
		}
		columns, others = append(columns, alias+".n", alias+".id"), append(others, alias)
	}
	if r.IntN(2) == 0 {
		where = append(where, fmt.Sprintf("a.tenant = %d", 1+r.IntN(joinedTenants)))
	}
	if r.IntN(3) == 0 {
		where = append(where, one("a.n > 2", "a.id = 3", "a.id IN (1, 2, 5)", "a.n IS NULL"))
	}
	if len(where) > 0 {
		from += " WHERE " + strings.Join(where, " AND ")
	}
	last := columns[len(columns)-1]
	switch r.IntN(5) {
	case 0:
		return "SELECT count(*), count(" + last + "), sum(" + last + "), min(a.n), avg(a.id)" + from
	case 1:
		return "SELECT a.tenant, a.n, count(*), max(" + last + ")" + from + " GROUP BY a.tenant, a.n HAVING count(*) > 1"
	case 2:
		return "SELECT DISTINCT a.n, " + last + from
	case 3:
		return "SELECT " + strings.Join(columns, ", ") + from + " ORDER BY " + strings.Join(columns, ", ") + " LIMIT 7"
	}
	return "SELECT count(*), sum(x) FROM (SELECT " + strings.Join(columns, " + ") + " AS x" + from + ") q"
}

// answer returns the rows of a query as sorted text.
func answer(t *testing.T, conn *pgx.Conn, sql string) string {
	t.Helper()
	results, err := conn.PgConn().Exec(harness.StepContext(t), sql).ReadAll()
	if err != nil {
		t.Fatalf("%s\n%v", sql, err)
	}
	var rows []string
	for _, row := range results[0].Rows {
		values := make([]string, len(row))
		for i, v := range row {
			if values[i] = string(v); v == nil {
				values[i] = "NULL"
			}
		}
		rows = append(rows, strings.Join(values, " "))
	}
	slices.Sort(rows)
	return strings.Join(rows, "; ")
}
