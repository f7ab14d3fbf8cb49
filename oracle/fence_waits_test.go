package oracle

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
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

// A transaction that has stopped waiting is no longer part of a wait cycle.
func TestFormerWaiterIsNotInCycle(t *testing.T) {
	var waits fenceWaits
	waits.report(deadlock.Wait{Waiter: transaction(1), Holder: transaction(2)})
	if left := waits.report(deadlock.Wait{Waiter: transaction(1)}); len(left) > 0 {
		t.Errorf("got waits %v, want none", left)
	}
}
