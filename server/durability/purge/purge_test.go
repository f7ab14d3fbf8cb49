package purge

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

type fakeStore struct {
	records map[string][]byte
	purges  []time.Time
	err     error
}

func (s *fakeStore) Purge(context.Context) error {
	s.purges = append(s.purges, time.Now())
	return s.err
}

func (s *fakeStore) NodeRecord(name string) ([]byte, bool, error) {
	return s.records[name], s.records[name] != nil, nil
}

func (s *fakeStore) SetNodeRecord(name string, value []byte) error {
	s.records[name] = value
	return nil
}

// growingLog applies one entry per second.
type growingLog struct {
	failures int // the number of calls of DiscardLog that fail
	start    time.Time
	lags     []uint64 // for each call of DiscardLog, the number of applied entries that it kept
}

func (l *growingLog) AppliedIndex() uint64 { return uint64(time.Since(l.start) / time.Second) }

func (l *growingLog) DiscardLog(_ context.Context, through uint64) error {
	l.lags = append(l.lags, l.AppliedIndex()-through)
	if len(l.lags) <= l.failures {
		return errors.New("a newer snapshot exists")
	}
	return nil
}

// runFor simulates a node that restarts every uptime, and returns its state store and its log.
func runFor(total, uptime time.Duration, needed bool, failure error) (*fakeStore, *growingLog) {
	state, log := &fakeStore{records: map[string][]byte{}, err: failure}, &growingLog{start: time.Now()}
	for range total / uptime {
		ctx, stop := context.WithTimeout(context.Background(), uptime)
		Run(ctx, Config{
			Interval: 24 * time.Hour, Needed: func() bool { return needed }, Logs: func() []Log { return []Log{log} },
			State: state, LogStore: &fakeStore{}, PurgeFiles: func() {}, Logger: slog.New(slog.DiscardHandler),
		})
		stop()
	}
	return state, log
}

func TestRestartsDoNotPostponePurges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state, log := runFor(10*24*time.Hour, time.Hour, true, nil)
		if n := len(state.purges); n < 9 || n > 10 {
			t.Errorf("%d purges in ten days", n)
		}
		for _, lag := range log.lags {
			if lag != 60 {
				t.Errorf("a purge kept %d seconds of the log for followers, want 60", lag)
			}
		}
	})
}

func TestFailedPurgeIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state, _ := runFor(48*time.Hour, 48*time.Hour, true, errors.New("failed"))
		if n := len(state.purges); n < 100 {
			t.Errorf("%d attempts", n)
		}
	})
}

func TestFailedDiscardOfLogIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		due := binary.BigEndian.AppendUint64(nil, uint64(time.Now().Unix()))
		log := &growingLog{start: time.Now(), failures: 2}
		ctx, stop := context.WithTimeout(t.Context(), time.Hour)
		defer stop()
		Run(ctx, Config{
			Interval: 24 * time.Hour, Needed: func() bool { return true }, Logs: func() []Log { return []Log{log} },
			State: &fakeStore{records: map[string][]byte{dueRecord: due}}, LogStore: &fakeStore{}, PurgeFiles: func() {}, Logger: slog.New(slog.DiscardHandler),
		})
		if n := len(log.lags); n != 3 {
			t.Errorf("%d attempts in an hour, want two failures and one success", n)
		}
	})
}

func TestNoPurgeWithoutRegions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if state, _ := runFor(72*time.Hour, 72*time.Hour, false, nil); len(state.purges) > 0 {
			t.Errorf("%d purges", len(state.purges))
		}
	})
}
