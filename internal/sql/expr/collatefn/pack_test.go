package collatefn

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
)

func TestPackingKeepsOrder(t *testing.T) {
	pieces := []string{"", "\x00", "\x01", "\x03", "\x1f", "\x20", "\x21", "\xff"}
	for _, n := range []int{1, 2, maxRun - 1, maxRun, maxRun + 1} {
		pieces = append(pieces, strings.Repeat(commonSecondary, n), strings.Repeat(commonTertiary, n))
	}
	var all []string
	for _, a := range pieces {
		for _, b := range pieces {
			for _, c := range pieces {
				all = append(all, a+b+c)
			}
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	for i := 1; i < len(all); i++ {
		if low, high := appendPacked(nil, []byte(all[i-1])), appendPacked(nil, []byte(all[i])); bytes.Compare(low, high) >= 0 {
			t.Fatalf("%x and %x are packed as %x and %x, want the same order", all[i-1], all[i], low, high)
		}
	}
}

// Indexes store these bytes. TestVersionPinsKeys covers the weights.
func TestPackedBytes(t *testing.T) {
	weights := "\x15\xef" + strings.Repeat(commonSecondary, 130) + "\x00\x00\x02\x02\x08\x02"
	if got, want := fmt.Sprintf("%x", appendPacked(nil, []byte(weights))), "15ef002080002002000002fe080201"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSizesOfPackedKeys(t *testing.T) {
	known := &collators{pools: make(map[string]*sync.Pool)}
	for text, want := range map[string]int{"somebody@example.com": 72, strings.Repeat("\x02", 2000): MaxIndexKeyBytes} {
		if got := len(keyOfVersion(t, known, text, "en", PackedVersion())); got != want {
			t.Errorf("the key of %.20q has %d bytes, want %d", text, got, want)
		}
	}
}
