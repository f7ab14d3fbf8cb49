package replication

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

func TestTransfersShareTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &transferPacer{bytesPerSecond: 4 * frameKeysBytes}
		send := func(frames, bytes int) {
			for range frames {
				if err := p.wait(t.Context(), bytes); err != nil {
					t.Error(err)
				}
			}
		}
		time.Sleep(time.Hour) // earns no credit
		started := time.Now()
		var transfers sync.WaitGroup
		transfers.Go(func() { send(20, frameKeysBytes) })
		transfers.Go(func() { send(21, frameKeysBytes) })
		if transfers.Wait(); time.Since(started) != 10*time.Second {
			t.Errorf("41 frames took %s", time.Since(started))
		}
		started = time.Now()
		if send(2, frameMaxBytes); time.Since(started) >= streamTimeout {
			t.Errorf("the pause after a huge frame was %s", time.Since(started))
		}
	})
}

// A lagging voter may be needed for the majority, so its state transfer runs at full speed.
func TestOnlyNewReplicasArePaced(t *testing.T) { bubble.Test(t, testOnlyNewReplicasArePaced) }

func testOnlyNewReplicasArePaced(t *testing.T) {
	c := newStableLeaderCluster(t, func(_ object.NodeID, cfg *Config) {
		cfg.Limits.TrailingEntries, cfg.Limits.TrailingBytes, cfg.Limits.TransferBytesPerSecond = 1, 1, 1<<20
	})
	paced := func() (paced bool) {
		for _, r := range c.replicas {
			p := &r.group.host.transferPacer
			p.mu.Lock()
			paced = paced || !p.next.IsZero()
			p.mu.Unlock()
		}
		return paced
	}
	lagging := c.peers[0]
	if lagging == c.leader().id {
		lagging = c.peers[1]
	}
	c.stop(lagging)
	for range 5 {
		c.add("x 1")
	}
	if err := c.leader().group.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.start(lagging)
	if c.equal(); paced() {
		t.Error("the transfer to a voter was paced")
	}
	c.join("d#1")
	if c.converge("a", "b", "c", "d"); !paced() {
		t.Error("the transfer to a new replica was not paced")
	}
}
