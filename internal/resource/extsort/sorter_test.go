package extsort

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
)

// randomKey returns a key that often shares a long prefix with others, or differs from them only in trailing zeros.
func randomKey(rnd *rand.Rand) string {
	key := []byte(strings.Repeat("p", 9*rnd.IntN(3)))
	for range rnd.IntN(12) {
		key = append(key, byte(rnd.IntN(3)*rnd.IntN(2)))
	}
	return string(key)
}

func TestSort(t *testing.T) {
	for name, c := range map[string]struct {
		maxBytes, memory, disk int64
		spills, fails          bool
	}{
		"in memory":        {maxBytes: 1 << 30, memory: 1 << 30, disk: 1 << 30},
		"few runs":         {maxBytes: 300 << 10, memory: 1 << 30, disk: 1 << 30, spills: true},
		"over maxRuns":     {maxBytes: 4 << 10, memory: 1 << 30, disk: 1 << 30, spills: true},
		"short of memory":  {maxBytes: 1 << 30, memory: 1 << 20, disk: 1 << 30, spills: true},
		"the disk is full": {maxBytes: 100 << 10, memory: 1 << 30, disk: 512 << 10, spills: true, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			disk, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: c.disk})
			if err != nil {
				t.Fatal(err)
			}
			account := memory.New(memory.Config{Bytes: c.memory}).Open()
			s, rnd := New(account, disk.Account(), c.maxBytes), rand.New(rand.NewPCG(1, 2))
			var want, got []string
			var spillErr error
			for len(want) < 30_000 && spillErr == nil {
				key := randomKey(rnd)
				if want = append(want, key); !s.Add([]byte(key), []byte("value of "+key)) {
					spillErr = s.Spill(t.Context())
				}
			}
			if (disk.Used() > 0) != c.spills || (spillErr != nil) != c.fails || len(s.runs) > maxRuns {
				t.Errorf("%d runs in %d bytes, error %v", len(s.runs), disk.Used(), spillErr)
			}
			err = s.Drain(t.Context(), func(key, value []byte) error {
				if got = append(got, string(key)); string(value) != "value of "+string(key) {
					t.Fatalf("key %q has value %q", key, value)
				}
				return nil
			})
			if slices.Sort(want); err != nil || !slices.Equal(got, want) {
				t.Errorf("got %d of %d keys, sorted: %v, error %v", len(got), len(want), slices.IsSorted(got), err)
			}
			if s.Close(); account.Held() != 0 || disk.Used() != 0 {
				t.Errorf("%d bytes of memory and %d on disk remain", account.Held(), disk.Used())
			}
		})
	}
}

func TestDrainIsCancelable(t *testing.T) {
	s := New(nil, nil, 1<<20)
	defer s.Close()
	s.Add([]byte("key"), nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Drain(ctx, func(_, _ []byte) error { return nil }); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
