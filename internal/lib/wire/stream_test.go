package wire

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"testing"
)

func TestReadFull(t *testing.T) {
	for _, n := range []int{0, 1, firstReadBytes, firstReadBytes + 1, 5 * firstReadBytes} {
		sent := bytes.Repeat([]byte("ssmr"), n/4+1)
		for _, buf := range [][]byte{nil, make([]byte, 100), make([]byte, 3*firstReadBytes)} {
			if got, err := ReadFull(bytes.NewReader(sent), buf, n); err != nil || !bytes.Equal(got, sent[:n]) {
				t.Errorf("%d bytes into a buffer of %d: got %d, %v", n, len(buf), len(got), err)
			}
		}
	}
}

func TestMemoryGrowsWithReceivedBytes(t *testing.T) {
	const falseLength = 64 << 20
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for received := range 20 {
		if _, err := ReadFull(bytes.NewReader(make([]byte, received)), nil, falseLength); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("got %v", err)
		}
	}
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; took > falseLength {
		t.Errorf("20 frames with false lengths allocated %d bytes", took)
	}
}
