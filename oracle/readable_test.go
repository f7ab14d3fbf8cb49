package oracle

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/transport"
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

// TestUnreadableReplyIsInterrupted checks that a handler stops waiting for its entry, and reports an unknown outcome.
func TestUnreadableReplyIsInterrupted(t *testing.T) {
	for name, end := range map[string]func(*Service){
		"stalled disk": func(*Service) { time.Sleep(longPollTimeout) },
		"shutdown":     func(s *Service) { s.stop() },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			s := &Service{machine: state.NewMachine()}
			s.ctx, s.stop = context.WithCancel(t.Context())
			defer s.stop()
			s.machine.BeginEntry(replication.Entry{Index: 1}, nil)
			finished := func(context.Context, []byte) ([]byte, error) { return nil, nil }
			result := make(chan error, 1)
			go func() {
				_, err := s.whenReadable(finished)(t.Context(), nil)
				result <- err
			}()
			synctest.Wait()
			end(s)
			synctest.Wait()
			if len(result) == 0 {
				t.Fatal("the handler still waits")
			}
			if err := <-result; !errors.Is(err, transport.ErrInterrupted) {
				t.Errorf("the handler returned %v, want %v", err, transport.ErrInterrupted)
			}
		})
	}
}
