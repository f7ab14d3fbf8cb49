package queue

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

type textCodec struct{}

func (textCodec) Bytes(s string) int64        { return int64(len(s)) }
func (textCodec) Encode(e *Encoder, s string) { e.Text(s) }
func (textCodec) Decode(d *Decoder) string    { return d.Text() }

// TestMatchesSlice mixes additions, truncations and reads on a disk that is often full.
func TestMatchesSlice(t *testing.T) {
	const maxBytes = 20_000
	disk, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: 16 * spill.BufferBytes})
	if err != nil {
		t.Fatal(err)
	}
	account := memory.New(memory.Config{Bytes: 64 << 20}).Open()
	store := NewStore(account, disk.Account(), maxBytes)
	q, random := New(store, textCodec{}), rand.New(rand.NewPCG(1, 2))
	var want []string
	ends, r, read, rejected := []Position{{}}, q.Reader(Position{}), 0, 0
	for step := range 5000 {
		switch n := random.IntN(40); {
		case n == 0:
			kept := random.IntN(len(ends))
			q.Truncate(ends[kept])
			if want, ends = want[:kept], ends[:kept+1]; read > kept {
				read = random.IntN(kept + 1)
				r = q.Reader(ends[read])
			}
		case n < 15 && read < len(want):
			if got, _, err := r.Next(t.Context()); got != want[read] || err != nil {
				t.Fatalf("step %d: got %.10q, %v, want %.10q", step, got, err, want[read])
			}
			read++
		default:
			item := strings.Repeat(strconv.Itoa(step), random.IntN(1<<random.IntN(15)))
			if err := q.Add(t.Context(), item); err == nil {
				want, ends = append(want, item), append(ends, q.End())
			} else if rejected++; pgerror.From(err).Code != pgerror.ConfigurationLimitExceeded {
				t.Fatalf("step %d: %v", step, err)
			}
		}
		if account.Held() > maxBytes+spill.BufferBytes {
			t.Fatalf("step %d: %d bytes are held", step, account.Held())
		}
	}
	var got []string
	if err := q.Each(t.Context(), func(s string) error { got = append(got, s); return nil }); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %d items and %v, want %d items", len(got), err, len(want))
	}
	if q.Clear(); account.Held() != 0 || rejected == 0 {
		t.Errorf("an empty queue holds %d bytes, and the disk was full %d times", account.Held(), rejected)
	}
	if store.Close(); disk.Used() != 0 {
		t.Errorf("%d bytes are left on disk", disk.Used())
	}
}
