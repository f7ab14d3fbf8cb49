package server_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// A component can take any time to close, as the archiver does if its file system hangs. The node's replicas keep up
// meanwhile, so its peers return the leadership that it has given up.
func TestSlowShutdownDoesNotBlockOtherNodes(t *testing.T) {
	testcluster.Run(t, testSlowShutdownDoesNotBlockOtherNodes)
}

func testSlowShutdownDoesNotBlockOtherNodes(t *testing.T) {
	nodes := startWithItems(t, 3, "--raft-groups", "3")
	stopping, other := nodes[0], nodes[1]
	other.exec("INSERT INTO item (body) SELECT 'new' FROM generate_series(1, 40)")
	other.await("SELECT count(DISTINCT leader) FROM ssmr.raft_groups", "3")

	closed := make(chan struct{})
	stopping.OnClose(func() error { <-closed; return nil })
	var shutdown sync.WaitGroup
	shutdown.Go(func() {
		if err := stopping.Shutdown(context.Background()); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})
	defer shutdown.Wait()
	defer close(closed)

	for signaled := time.Now(); time.Since(signaled) < time.Minute; time.Sleep(time.Second) {
		began := time.Now()
		_, err := other.query("BEGIN; SELECT id FROM item FOR UPDATE; UPDATE item SET body = 'changed'; COMMIT")
		if took := time.Since(began); err != nil || took > 2*time.Second {
			t.Fatalf("a transaction that began %s into another node's shutdown took %s, with error %v", began.Sub(signaled), took, err)
		}
	}
}
