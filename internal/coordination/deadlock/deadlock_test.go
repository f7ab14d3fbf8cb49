package deadlock

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

func txn(n uint64) object.TransactionID { return object.TransactionID{Node: "n1", Sequence: n} }

func edge(waiter, holder uint64, kind Kind) Wait { return Wait{txn(waiter), txn(holder), kind} }

func sourcesOf(waits ...Wait) (sources []Source) {
	for _, w := range waits {
		sources = append(sources, Source{Kind: w.Kind, Read: func(context.Context) []Wait { return []Wait{w} }})
	}
	return sources
}

func TestVictim(t *testing.T) {
	for name, test := range map[string]struct {
		waits   []Wait
		victims []uint64
	}{
		"chain":             {[]Wait{edge(3, 2, RowLock), edge(2, 1, TableLock)}, nil},
		"rows":              {[]Wait{edge(1, 3, RowLock), edge(3, 2, RowLock), edge(2, 1, RowLock)}, []uint64{3}},
		"tables":            {[]Wait{edge(1, 2, TableLock), edge(2, 1, TableLock)}, []uint64{2}},
		"mixed":             {[]Wait{edge(1, 2, TableLock), edge(2, 3, AdvisoryLock), edge(3, 1, RowLock)}, []uint64{2}},
		"outside the cycle": {[]Wait{edge(1, 2, RowLock), edge(2, 1, RowLock), edge(3, 1, TableLock)}, []uint64{2}},
		"senior":            {[]Wait{edge(1, 2|SeniorBit, RowLock), edge(2|SeniorBit, 1, RowLock)}, []uint64{1}},
		"restartable":       {[]Wait{edge(1|RestartableBit, 2, RowLock), edge(2, 1|RestartableBit, RowLock)}, []uint64{1 | RestartableBit}},
	} {
		var victims []uint64
		for _, w := range test.waits {
			if Check(t.Context(), Waiter{ID: w.Waiter, Kind: w.Kind}, sourcesOf(test.waits...)) != nil {
				victims = append(victims, w.Waiter.Sequence)
			}
		}
		if !slices.Equal(victims, test.victims) {
			t.Errorf("%s: got victims %v, want %v", name, victims, test.victims)
		}
	}
}

func TestPhantomCycleHasNoVictim(t *testing.T) {
	sources := sourcesOf(edge(2, 1, RowLock), edge(1, 3, RowLock))
	sources[1].Known = []Wait{edge(1, 2, RowLock)}
	if err := Check(t.Context(), Waiter{ID: txn(2)}, sources); err != nil {
		t.Errorf("a wait that has ended caused %v", err)
	}
}

func TestSilentSourceDelaysNothing(t *testing.T) {
	const granted = 300 * time.Millisecond
	silent := Source{Read: func(ctx context.Context) []Wait {
		<-ctx.Done()
		return nil
	}}
	sources := func() []Source { return append(sourcesOf(edge(1, 2, RowLock), edge(2, 1, RowLock)), silent) }
	for w, want := range map[Waiter]time.Duration{{ID: txn(2)}: FirstCheck, {ID: txn(1), Yields: true}: firstYieldingCheck, {ID: txn(1)}: granted} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, watch := StartWatch(t.Context(), w, sources)
			select {
			case <-ctx.Done():
			case <-time.After(granted):
			}
			err := watch.Stop()
			if took := time.Since(began); took != want || (err == nil) != (want == granted) {
				t.Errorf("%+v: the wait ended with %v after %v, want %v", w, err, took, want)
			}
		})
	}
}

func TestSuspect(t *testing.T) {
	w := Waiter{ID: txn(1), Kind: TableLock}
	sources := sourcesOf(edge(1, 2, TableLock), edge(1, 3, TableLock), edge(1, 4, TableLock), edge(2, 5, RowLock))
	if holder, found := Suspect(t.Context(), w, sources); found {
		t.Errorf("without a cycle, got the suspect %v", holder)
	}
	sources = append(sources, sourcesOf(edge(3, 1, TableLock))...)
	if holder, _ := Suspect(t.Context(), w, sources); holder != txn(3) {
		t.Errorf("got the suspect %v, want %v", holder, txn(3))
	}
}

type testTasks struct{ *testing.T }

func (testTasks) Go(f func()) bool {
	go f()
	return true
}

func TestWaitersShareReadings(t *testing.T) {
	for _, waiters := range []uint64{10, 1000} {
		synctest.Test(t, func(t *testing.T) {
			var queue []Wait
			for n := range waiters {
				queue = append(queue, edge(n+1, n, RowLock))
			}
			var count atomic.Int64
			readings := NewReadings(func(context.Context) []Wait {
				count.Add(1)
				time.Sleep(50 * time.Millisecond)
				return queue
			}, testTasks{t})
			var waiting sync.WaitGroup
			for n := range waiters {
				waiting.Go(func() {
					time.Sleep(time.Duration(n) * time.Millisecond)
					_, watch := StartWatch(t.Context(), Waiter{ID: txn(n + 1)}, func() []Source { return []Source{{Read: readings.Cyclic}} })
					time.Sleep(3 * time.Second)
					if err := watch.Stop(); err != nil {
						t.Errorf("a queue without a cycle caused %v", err)
					}
				})
			}
			waiting.Wait()
			time.Sleep(time.Second)
			if n := count.Load(); n == 0 || n > 10 {
				t.Errorf("%d waiters caused %d readings in four seconds, want 1 to 10", waiters, n)
			}
		})
	}
}

func TestSharedReadingBeginsAfterItsCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var holder atomic.Uint64
		readings := NewReadings(func(context.Context) []Wait {
			defer time.Sleep(10 * time.Millisecond)
			return []Wait{edge(9, holder.Load(), RowLock)}
		}, testTasks{t})
		go readings.All(t.Context())
		time.Sleep(time.Millisecond)
		holder.Store(1)
		if got := readings.All(t.Context()); !slices.Equal(got, []Wait{edge(9, 1, RowLock)}) {
			t.Errorf("got the outdated waits %v", got)
		}
		time.Sleep(time.Second)
	})
}

func TestLeadingToCycles(t *testing.T) {
	kept := []Wait{edge(1, 2, RowLock), edge(2, 3, RowLock), edge(3, 1, RowLock), edge(4, 1, RowLock)}
	dropped := []Wait{edge(2, 5, RowLock), edge(5, 6, RowLock), edge(5, 6, RowLock), edge(7, 5, RowLock)}
	if got := leadingToCycles(slices.Concat(dropped, kept)); !slices.Equal(got, kept) {
		t.Errorf("got %v, want %v", got, kept)
	}
}
