package transport

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"testing"
)

func TestFrameMemoryGrowsWithReceivedBytes(t *testing.T) {
	for _, n := range []int{0, 1, 1 << 20, 1<<20 + 1, 5 << 20} {
		sent := bytes.Repeat([]byte("ssmr"), n/4+1)[:n]
		if got, err := readBody(bytes.NewReader(sent), n); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("%d bytes: got %d, %v", n, len(got), err)
		}
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range 20 {
		if _, err := readBody(bytes.NewReader([]byte("short")), maxFrameBytes); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("got %v", err)
		}
	}
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; took > maxFrameBytes {
		t.Errorf("20 frames with false lengths allocated %d bytes", took)
	}
}
