package oracle

import (
	"testing"
	"testing/synctest"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/oracle/state"
)

// TestRepliesWaitForCommit wakes the handler of a request after the request's last entry has been applied, but before it
// is readable.
func TestRepliesWaitForCommit(t *testing.T) {
	bubble.Run(t, "move", func(t *testing.T) {
		o := startOracle(t)
		table := o.createTable("t", false)
		ids := o.fill(table)[:1]
		to := o.cache.Catalog().Home(table, ids[0]).Partition%4 + 1
		wantReplyAfterCommit[*state.FinishBatch](o, func() error {
			_, err := o.cache.Move(o.ctx(), catalog.MoveRequest{To: to, IDs: ids})
			return err
		})
	})
	bubble.Run(t, "schema change", func(t *testing.T) {
		o := startOracle(t)
		wantReplyAfterCommit[*state.AdvanceJob](o, func() error {
			_, _, err := o.cache.CreateTable(o.ctx(), tableSpec("t", true))
			return err
		})
	})
}

// wantReplyAfterCommit runs a request, and withholds the commit of the entries from the first command of type C.
func wantReplyAfterCommit[C state.Command](o *oracleUnderTest, request func() error) {
	g := o.group
	synctest.Wait()
	g.before = func(c state.Command) error {
		_, last := c.(C)
		g.uncommitted = g.uncommitted || last
		return nil
	}
	g.after = func(state.Command) error {
		g.machine.WakeWaiters()
		return nil
	}
	reply := make(chan error, 1)
	go func() { reply <- request() }()
	synctest.Wait()
	if !g.uncommitted {
		o.t.Fatal("the request has not reached its last entry")
	}
	if len(reply) > 0 {
		o.t.Error("the reply preceded the commit")
	}
	g.uncommitted = false
	g.machine.Committed(g.index)
	if err := <-reply; err != nil {
		o.t.Error(err)
	}
}
