package oracle

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// If two catalog transactions wait for each other, one of them gets a deadlock error.
func TestCatalogTransactionDeadlock(t *testing.T) { bubble.Test(t, testCatalogTransactionDeadlock) }

func testCatalogTransactionDeadlock(t *testing.T) {
	o := startOracle(t)
	tables := []*catalog.Table{o.createTable("a", true), o.createTable("b", true)}
	errs := make(chan error, 2)
	txns := []*CatalogTxn{o.newCatalogTxn(1), o.newCatalogTxn(2)}
	for i, d := range txns {
		if err := d.Drop(o.ctx(), catalog.DropRequest{Tables: []catalog.TableRef{refOf(tables[i])}}); err != nil {
			t.Fatal(err)
		}
		if _, _, err := d.CreateTable(o.ctx(), tableSpec([]string{"x", "y"}[i], true)); err != nil {
			t.Fatal(err)
		}
	}
	for i, d := range txns {
		go func() {
			_, _, err := d.CreateTable(o.ctx(), tableSpec([]string{"y", "x"}[i], true))
			d.Rollback()
			errs <- err
		}()
	}
	codes := map[string]int{sqlState(<-errs): 1}
	codes[sqlState(<-errs)]++
	if codes[""] != 1 || codes[pgerror.DeadlockDetected] != 1 {
		t.Errorf("got %v, want one deadlock and one success", codes)
	}
}

// If both transactions in a deadlock report their waits repeatedly and concurrently, exactly one of them gets the
// error.
func TestDeadlockHasOneVictim(t *testing.T) {
	for range 2000 {
		var waits fenceWaitGraph
		var reported atomic.Int32
		var both sync.WaitGroup
		for i := range uint64(2) {
			both.Go(func() {
				for range 20 {
					if waits.addUnlessDeadlock(FenceWait{transaction(1 + i), transaction(2 - i)}) != nil {
						reported.Add(1)
						return
					}
				}
			})
		}
		if both.Wait(); reported.Load() != 1 {
			t.Fatalf("%d transactions got the deadlock error", reported.Load())
		}
	}
}

// A transaction that has stopped waiting is no longer part of a wait cycle.
func TestFormerWaiterIsNotInCycle(t *testing.T) {
	var waits fenceWaitGraph
	waits.report(FenceWait{transaction(1), transaction(2)})
	waits.report(FenceWait{Waiter: transaction(1)})
	if err := waits.addUnlessDeadlock(FenceWait{transaction(2), transaction(1)}); err != nil {
		t.Error(err)
	}
}
