package execute_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// newTenants returns a bank with an additional table c, whose rows are placed by their tenant column.
func newTenants(t *testing.T) *bank {
	b := newBank(t, "hash")
	b.run("CREATE TABLE c (tenant int, id int, n int, PRIMARY KEY (tenant, id)) WITH (placement = 'column', column.columns = 'tenant')")
	b.run(insertTenants)
	return b
}

const insertTenants = "INSERT INTO c SELECT g % 5, g, 100 FROM generate_series(0, 29) AS g"

func (b *bank) tenantID(tenant, id int64) object.ID {
	var key []byte
	for _, v := range []int64{tenant, id} {
		key, _ = datum.AppendKey(key, datum.NewInt(v), datum.Int4)
	}
	return object.NewID(b.w.Catalog().Relation("public", "c").ID, key)
}

// moveOn moves a row of table c to the next partition.
func (b *bank) moveOn(tenant, id int64) {
	b.w.Depart(b.tenantID(tenant, id), b.next(tenant, id))
	b.w.Arrive(b.tenantID(tenant, id))
}

func (b *bank) next(tenant, id int64) object.PartitionID {
	if at := b.w.Where(b.tenantID(tenant, id)); len(at) > 0 {
		return at[0]%3 + 1
	}
	return 1
}

// TestPrefixScanReadsHomePartition checks that a scan of a key prefix reads only the prefix's home partition, unless a row in the
// range has moved to another partition.
func TestPrefixScanReadsHomePartition(t *testing.T) { bubble.Test(t, testPrefixScanReadsHomePartition) }

func testPrefixScanReadsHomePartition(t *testing.T) {
	b := newTenants(t)
	var reads, snapshots, transacts atomic.Int64
	b.w.SetHook(func(step string, _ object.PartitionID) error {
		switch step {
		case "read":
			reads.Add(1)
		case "snapshot":
			snapshots.Add(1)
		case "transact":
			transacts.Add(1)
		}
		return nil
	})
	expect := func(sql, want string) {
		t.Helper()
		reads.Store(0)
		snapshots.Store(0)
		transacts.Store(0)
		out, tag, err := b.rows(context.Background(), sql)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		if !strings.HasPrefix(sql, "SELECT") {
			out = []string{tag}
		}
		if got := fmt.Sprintf("%s: %d %d %d", strings.Join(out, " "), reads.Load(), snapshots.Load(), transacts.Load()); got != want {
			t.Errorf("%s: %s, want %s", sql, got, want)
		}
	}
	alone, everywhere := "1 0 0", "4 1 0"
	expect("SELECT id FROM c WHERE tenant = 1 ORDER BY id DESC LIMIT 3", "26 21 16: "+alone)
	expect("SELECT sum(n) FROM c WHERE tenant = 1 AND id > 10", "400: "+alone)
	expect("SELECT count(*), n FROM c WHERE tenant = 1 AND id < 12 AND id > 1 GROUP BY n", "2,100: "+alone)
	expect("SELECT id FROM c WHERE tenant = 7", ": "+alone)
	expect("SELECT count(*) FROM c WHERE tenant IN (1, 2)", "12: 3 1 0")
	expect("SELECT count(*) FROM c WHERE tenant > 1", "18: 3 1 0")
	expect("SELECT count(*) FROM c WHERE id = 1", "1: 3 1 0")
	expect("UPDATE c SET n = n + 1 WHERE tenant = 1", "UPDATE 6: 0 0 1")
	b.moveOn(1, 16)
	expect("SELECT id FROM c WHERE tenant = 1 ORDER BY id DESC LIMIT 3", "26 21 16: "+everywhere)
	expect("SELECT count(*) FROM c WHERE tenant = 1 AND id > 16", "2: "+alone)
	expect("SELECT count(*) FROM c WHERE tenant = 2", "6: "+alone)
	expect("UPDATE c SET n = n - 1 WHERE tenant = 1 AND id < 20", "UPDATE 4: 0 0 2")
	expect("DELETE FROM c WHERE tenant = 1 AND id > 20", "DELETE 2: 0 0 1")
	b.moveOn(1, 16)
	expect("SELECT sum(n) FROM c WHERE tenant = 1", "400: "+everywhere)
	b.moveOn(1, 16) // back to its home partition
	expect("SELECT sum(n) FROM c WHERE tenant = 1", "400: "+alone)

	tx := b.x.Begin(txn.Options{})
	reads.Store(0)
	snapshots.Store(0)
	if got := b.must(tx, "SELECT sum(n) FROM c WHERE tenant = 1"); got != "400" || reads.Load() != 1 || snapshots.Load() != 0 {
		t.Errorf("%s after %d reads and %d snapshots", got, reads.Load(), snapshots.Load())
	}
	b.must(tx, "UPDATE c SET n = n + 1 WHERE tenant = 1")
	b.commit(tx)
	expect("SELECT sum(n) FROM c WHERE tenant = 1", "404: "+alone)
}

// TestRowLeavingHomePartitionConflicts checks that a transaction that scanned only a home partition fails if a row in the scanned range
// moves to another partition before the commit.
func TestRowLeavingHomePartitionConflicts(t *testing.T) {
	bubble.Test(t, testRowLeavingHomePartitionConflicts)
}

func testRowLeavingHomePartitionConflicts(t *testing.T) {
	for _, created := range []bool{false, true} {
		b := newTenants(t)
		if created { // the home partition is empty both at the read and at the commit
			b.do("DELETE FROM c WHERE tenant = 1")
		}
		tx := b.x.Begin(txn.Options{})
		b.must(tx, "SELECT sum(n) FROM c WHERE tenant = 1")
		if created {
			b.do("INSERT INTO c VALUES (1, 16, 5)")
		}
		b.moveOn(1, 16)
		_, _, err := b.in(tx, "UPDATE c SET n = n + 1 WHERE tenant = 2 AND id = 2")
		if err == nil {
			err = tx.Commit(context.Background())
		}
		if err == nil {
			t.Errorf("created %t: a transaction that read all of a tenant's rows committed although one of them moved away", created)
		}
	}
}

// TestPrefixStatementRaces injects moves at every step of statements that address only the home partition of a key
// prefix.
func TestPrefixStatementRaces(t *testing.T) { bubble.Test(t, testPrefixStatementRaces) }

func testPrefixStatementRaces(t *testing.T) {
	b := newTenants(t)
	happenings := map[string][2]func(b *bank){
		"move":           {func(b *bank) { b.moveOn(1, 16) }},
		"slow move":      {func(b *bank) { b.w.Depart(b.tenantID(1, 16), b.next(1, 16)) }, func(b *bank) { b.w.Arrive(b.tenantID(1, 16)) }},
		"two moves":      {func(b *bank) { b.moveOn(1, 16); b.moveOn(1, 21) }, func(b *bank) { b.moveOn(1, 16) }},
		"there and back": {func(b *bank) { b.moveOn(1, 16); b.moveOn(1, 16); b.moveOn(1, 16) }, func(b *bank) { b.moveOn(1, 16) }},
		"another":        {func(b *bank) { b.do("UPDATE c SET n = 5 WHERE tenant = 2"); b.moveOn(2, 2) }},
	}
	for _, c := range []struct{ sql, out, tag, sum string }{
		{"SELECT sum(n) FROM c WHERE tenant = 1", "600", "SELECT 1", "600"},
		{"SELECT id FROM c WHERE tenant = 1 AND id >= 11 ORDER BY id", "11 16 21 26", "SELECT 4", "600"},
		{"UPDATE c SET n = n + 1 WHERE tenant = 1", "", "UPDATE 6", "606"},
		{"DELETE FROM c WHERE tenant = 1 AND id >= 16", "", "DELETE 3", "300"},
	} {
		for name, h := range happenings {
			for away := range 3 { // number of moves before the statement
				for k := 0; ; k++ {
					b.truncate(b.w.Catalog().Relation("public", "c"))
					b.run(insertTenants)
					for range away {
						b.moveOn(1, 16)
					}
					s := &stepped{b: b, k: k, act: func() { h[0](b) }}
					if h[1] != nil {
						s.later = func() { h[1](b) }
					}
					s.start()
					out, tag, err := b.in(nil, c.sql)
					s.stop()
					if k = s.k; !s.reached {
						break
					}
					if got := strings.Join(out, " "); err != nil || got != c.out || tag != c.tag {
						t.Errorf("%s, %s at step %d: %q %s %v", c.sql, name, k, got, tag, err)
					}
					if got := b.must(nil, "SELECT sum(n) FROM c WHERE tenant = 1"); got != c.sum {
						t.Errorf("%s, %s at step %d: the sum is %s", c.sql, name, k, got)
					}
					b.clean()
				}
			}
		}
	}
}
