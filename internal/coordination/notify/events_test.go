package notify

import (
	"strings"
	"testing"
	"unsafe"
)

// An event copies its strings, so that it does not keep the whole statement text in memory.
func TestEventsCopyTheirStrings(t *testing.T) {
	var events EventBuffer
	text := strings.Repeat("x", 1000)
	if err := events.Add(t.Context(), Event{Channel: text[:1], Payload: text[:2]}); err != nil {
		t.Fatal(err)
	}
	if e := events.Take()[0]; unsafe.StringData(e.Channel) == unsafe.StringData(text) || unsafe.StringData(e.Payload) == unsafe.StringData(text) {
		t.Error("the memory is shared")
	}
}
