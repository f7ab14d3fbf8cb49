package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
)

// partitions is the number of partitions that the test cluster starts with, except in a combination.
const partitions = 4

// traffic is a workload together with its invariants. Clients call step concurrently. All other methods are called
// one at a time.
type traffic interface {
	// setup creates the workload's tables and initial rows.
	setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error
	// step runs one operation.
	step(c *client)
	// finish reads the final state through one node, after all failures have been undone.
	finish(c *client) error
	// check reports violations in the results that the clients observed.
	check(v *verdict)
	// tables returns the tables that moves, placement changes and schema changes may target.
	tables() []table
}

// workloadEnv is the part of a run that a workload uses during setup.
type workloadEnv struct {
	placement func() string // returns a random placement for a table
	history   *history
	logf      func(format string, args ...any)
	grouped   map[string]bool // tables that use placement groups
	// expectsRebalancing is true if there are several Raft groups, and not all other workloads compete with this one.
	expectsRebalancing bool
}

// table describes a workload's table. Its primary key starts with an integer column named id.
type table struct {
	name string
	key  func(*rand.Rand) int64 // returns a random key or placement group key in use
	// grouped is true if the table uses placement groups. The group field names the column that identifies a
	// placement group; if the field is empty, that column is id.
	grouped bool
	group   string
	// groupName names the table's placement groups, if the table follows another one.
	groupName string
	// schema names the table's schema if that is one placement group.
	schema string
	// parent names the partitioned table, if the table is a subtable.
	parent string
	// indexed names the column on which background tasks create indexes. It should be a column that the workload
	// writes. If the field is empty, the id column is used.
	indexed string
	// replicated is true if the table is a reference table. Its rows are not moved, and key is nil.
	replicated bool
	// rebalanced is true if the policy moves the placement groups. Background tasks neither pin them nor change the policy.
	rebalanced bool
	// longLocks is true if transactions lock rows for a long time. A schema change would block all other clients.
	longLocks bool
	// compositeKey is true if the primary key has more columns than id.
	compositeKey bool
	partitions   *atomic.Int64 // see testCluster.partitions
}

// randomMovableTable returns a random table that is not replicated. Every workload has one.
func randomMovableTable(rnd *rand.Rand, tables []table) table {
	for {
		if t := tables[rnd.IntN(len(tables))]; !t.replicated {
			return t
		}
	}
}

// move returns a statement that moves a few random rows to a random partition.
func (t table) move(rnd *rand.Rand) string { return t.moveWhere(rnd, t.randomPredicate(rnd)) }

// moveColumn returns the column by which a MOVE statement selects rows or placement groups.
func (t table) moveColumn() string { return cmp.Or(t.group, "id") }

// moveWhere returns a statement that moves the matching rows to a random partition.
func (t table) moveWhere(rnd *rand.Rand, condition string) string {
	sql := fmt.Sprintf("MOVE %s%s TO PARTITION %d", t.moveTarget(), when(t.schema == "", " WHERE "+condition), 1+rnd.Int64N(t.partitions.Load()))
	if t.rebalanced {
		sql += " NO PIN"
	}
	return sql
}

// moveTarget returns the table as a MOVE statement must name it.
func (t table) moveTarget() string {
	if t.schema != "" {
		return "SCHEMA " + t.schema
	}
	if t.grouped {
		return "GROUP " + cmp.Or(t.groupName, t.name)
	}
	return t.name
}

// randomPredicate returns a WHERE condition that matches a few random rows.
func (t table) randomPredicate(rnd *rand.Rand) string {
	key, column := t.key(rnd), t.moveColumn()
	if rnd.IntN(4) > 0 {
		return fmt.Sprintf("%s = %d", column, key)
	}
	return fmt.Sprintf("%[1]s >= %[2]d AND %[1]s < %[3]d", column, key, key+1+rnd.Int64N(8))
}

// policy returns a random placement policy without options, as a literal. grouped says whether the table has placement groups.
func (w *workloadEnv) policy(grouped bool) string {
	policy, _, _ := strings.Cut(w.placement(), ",")
	if grouped && policy == "'auto'" {
		return "'hash'"
	}
	return policy
}

// create creates a table with a random placement.
func (w *workloadEnv) create(ctx context.Context, conn *pgx.Conn, name, columns string) error {
	placement := w.placement()
	w.logf("table %s: placement = %s", name, placement)
	w.grouped[name] = strings.Contains(placement, "placement.group")
	_, err := conn.Exec(ctx, fmt.Sprintf("CREATE TABLE %s (%s) WITH (placement = %s)", name, columns, placement))
	return err
}

// trafficKind registers a workload under a name. To add one, add a file and an entry to trafficKinds.
type trafficKind struct {
	name string
	help string
	make func() traffic
	// transactions is true if the workload needs BEGIN and COMMIT.
	transactions bool
}

// trafficKinds lists all workloads.
var trafficKinds = []trafficKind{
	{"register", "single-row read, upsert, add, insert and delete, also under READ COMMITTED; each row is linearizable", func() traffic { return newRegisters() }, false},
	{"counter", "UPDATE n = n + 1 on one to four rows; each update is applied exactly once", func() traffic { return newCounter() }, false},
	{"set", "INSERT of one to four rows, also under READ COMMITTED, and scans; no lost, partial or dirty writes are seen", func() traffic { return newSet() }, false},
	{"longfork", "single-row INSERT and multi-row reads; all reads see the inserts in the same order", func() traffic { return newLongFork() }, false},
	{"bank", "transfers between accounts, in one statement or several; the sum is constant", func() traffic { return newBank() }, true},
	{"append", "transactions that read and append to lists; the dependency graph has no cycle", func() traffic { return newLists() }, true},
	{"committed", "like append, under READ COMMITTED; G0, G1a, G1b and G1c do not occur", func() traffic { return newCommitted() }, true},
	{"repeatable", "like append, under REPEATABLE READ; the history satisfies snapshot isolation", func() traffic { return newRepeatable() }, true},
	{"rwregister", "transactions that read and write single values; the dependency graph has no cycle", func() traffic { return newValues() }, true},
	{"monotonic", "INSERT of the maximum value plus one; values are unique and increase in real time", func() traffic { return newMonotonic() }, true},
	{"constraints", "unique constraints and foreign keys on rows in placement groups; every read satisfies them", func() traffic { return newConstraints() }, true},
	{"handles", "tenants insert and delete the same unique keys; no key has two rows, and no free key is rejected", func() traffic { return newHandles() }, true},
	{"rooms", "UPDATE and upsert move rows between placement groups; each row is in one, and each change is applied once", func() traffic { return newRooms() }, true},
	{"friends", "transfers within teams, which the policy colocate moves together; each team's sum is constant", func() traffic { return newFriends() }, true},
	{"followers", "inserts, re-parenting and cascading deletes of rows that follow their parents; no orphan, no duplicate, each row with its parent", func() traffic { return newFollowingTraffic() }, true},
	{"colocated", "searches by foreign keys whose rows begin to refer to other placement groups; no search misses a row", func() traffic { return colocatedTraffic{} }, true},
	{"orders", "customers with unique e-mail addresses, orders, order lines and indexes; every read is consistent", func() traffic { return newOrders() }, true},
	{"reference", "writes of replicated tables, reads of their copies and foreign keys to them; no copy is stale", func() traffic { return newReference() }, true},
	{"triggers", "writes whose triggers keep a counter and an audit table; both agree with the rows in every read", func() traffic { return newTriggers() }, true},
	{"invoices", "slow transactions that close invoices while others add lines; the lock of an UPDATE excludes them", func() traffic { return invoiceTraffic{} }, true},
	{"queue", "SELECT FOR UPDATE SKIP LOCKED, DELETE; each item is taken once", func() traffic { return newQueue() }, true},
}

// trafficKindNamed looks up a workload by name.
func trafficKindNamed(name string) (trafficKind, bool) {
	for _, k := range trafficKinds {
		if k.name == name {
			return k, true
		}
	}
	return trafficKind{}, false
}

// span describes the client, time span and outcome of a result, for use in the explanation of a violation.
func (r *result) span() string {
	if r.outcome == unknown {
		return fmt.Sprintf("client %d, from %s on, unknown (%s)", r.client, seconds(r.call), describeError(r.err))
	}
	return fmt.Sprintf("client %d, %s to %s, %s", r.client, seconds(r.call), seconds(r.returned), r.outcome)
}

func seconds(t int64) string { return fmt.Sprintf("%.6fs", float64(t)/1e9) }

// explain joins the lines of a violation's explanation.
func explain(lines ...string) string { return strings.Join(lines, "\n") }

// randomDistinct returns n distinct random numbers in [0, limit).
func randomDistinct(rnd *rand.Rand, n, limit int) []int64 {
	var out []int64
	for _, i := range rnd.Perm(limit)[:min(n, limit)] {
		out = append(out, int64(i))
	}
	return out
}

// queryPairs runs a query that returns pairs of integers and adds them to a map. A duplicate key is a
// wrongResultError.
func queryPairs(ctx context.Context, conn *pgx.Conn, into map[int64]int64, sql string, args ...any) error {
	rows, err := conn.Query(ctx, sql, args...)
	if err != nil {
		return err
	}
	var key, value int64
	_, err = pgx.ForEachRow(rows, []any{&key, &value}, func() error {
		if _, twice := into[key]; twice {
			return wrongResultError(fmt.Sprintf("row %d was found twice", key))
		}
		into[key] = value
		return nil
	})
	return err
}

// columnOwner returns the table to which columns must be added.
func (t table) columnOwner() string { return cmp.Or(t.parent, t.name) }
