package waits

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestEachInstantCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, r := Record(t.Context())
		time.Sleep(1234567 * time.Nanosecond)
		write := Begin(ctx, Replication)
		time.Sleep(time.Second)
		first := Begin(ctx, RowLock)
		time.Sleep(2 * time.Second)
		second := Begin(ctx, RowLock)
		time.Sleep(2 * time.Second)
		first.End()
		time.Sleep(2 * time.Second)
		second.End()
		time.Sleep(time.Second)
		write.End()
		if got, want := r.String(), "row lock 6s, replication 2s, running 1.23ms"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestRemoteWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, r := Record(t.Context())
		call := Begin(ctx, OtherNode)
		time.Sleep(10 * time.Second)
		r.AddRemote(RowLock, 6*time.Second)
		time.Sleep(time.Second)
		r.AddRemote(RowLock, 7*time.Second) // another partition, during the same time
		r.AddRemote(Move, -time.Hour)
		call.End()
		if got, want := r.String(), "row lock 7s, other node 4s"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestWithoutRecorder(t *testing.T) {
	ctx := t.Context()
	if n := testing.AllocsPerRun(10, func() { Begin(ctx, Oracle).End() }); n != 0 {
		t.Errorf("a wait allocates %v times", n)
	}
}
