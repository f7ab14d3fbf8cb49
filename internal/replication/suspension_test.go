package replication

import (
	"testing"
	"time"
	"unsafe"
)

// afterSuspension returns the clock's reading after the machine has slept from t on. Only the wall clock has advanced. Package
// time cannot construct such a value, so this function sets the monotonic reading back.
func afterSuspension(tb testing.TB, t time.Time, slept time.Duration) time.Time {
	later := t.Add(slept)
	(*struct {
		_         uint64
		monotonic time.Duration
	})(unsafe.Pointer(&later)).monotonic -= slept
	if later.Sub(t) != 0 || later.Round(0).Sub(t) != slept {
		tb.Fatalf("the layout of time.Time has changed: %v became %v", t, later)
	}
	return later
}

func TestLeaseExpiresDuringSuspension(t *testing.T) {
	clock := &stoppedClock{now: time.Now()}
	lease := newLease(clock, "a", false)
	lease.begin(2, []MemberID{"a", "b", "c"})
	sent := clock.now
	lease.recordAck("b", 2, sent, time.Second, 0)
	if !lease.isValid(2) {
		t.Fatal("the lease is invalid before the suspension")
	}
	clock.now = afterSuspension(t, sent, time.Minute)
	lease.recordAck("c", 2, sent, time.Second, 0) // it has waited in the socket
	if lease.isValid(2) {
		t.Error("the lease has outlasted the suspension")
	}
	clock.now = clock.now.Add(time.Millisecond)
	if lease.recordAck("b", 2, clock.now, time.Second, 0); !lease.isValid(2) {
		t.Error("a new acknowledgement has not renewed the lease")
	}
}
