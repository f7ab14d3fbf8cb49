package replication

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/lib/elapsed/elapsedtest"
)

func TestLeaseExpiresDuringSuspension(t *testing.T) {
	clock := &stoppedClock{now: time.Now()}
	lease := newLease(clock, "a", false)
	lease.begin(2, []MemberID{"a", "b", "c"})
	sent := clock.now
	lease.recordAck("b", 2, sent, time.Second, 0)
	if !lease.isValid(2) {
		t.Fatal("the lease is invalid before the suspension")
	}
	clock.now = elapsedtest.AfterSuspension(t, sent, time.Minute)
	lease.recordAck("c", 2, sent, time.Second, 0) // it has waited in the socket
	if lease.isValid(2) {
		t.Error("the lease has outlasted the suspension")
	}
	clock.now = clock.now.Add(time.Millisecond)
	if lease.recordAck("b", 2, clock.now, time.Second, 0); !lease.isValid(2) {
		t.Error("a new acknowledgement has not renewed the lease")
	}
}
