package publication

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
)

// A transaction that follows another within one tick has changes before the other's end.
func TestOverlappingTransactions(t *testing.T) {
	earlier := hlc.At(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
	later := earlier + hlc.Tick
	for _, changes := range []int{1, 2, 3, 5, 100, 100000} {
		for i := range LSN(changes) {
			switch at := firstChange(later, changes) + i*changeStep; {
			case at == End(earlier):
				t.Fatalf("change %d of %d has the position of the earlier transaction's end", i, changes)
			case at < restartAfter(earlier):
				t.Fatalf("change %d of %d is at %s, before the restart position %s", i, changes, at, restartAfter(earlier))
			case (at + 1).covers() >= later:
				t.Fatalf("one more than the position of change %d of %d confirms its transaction", i, changes)
			}
		}
	}
}
