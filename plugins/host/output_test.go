package host

import (
	"slices"
	"strings"
	"testing"
)

// Output is split at newlines. An overlong line is passed on without waiting for its end, and loses no byte.
func TestLineWriter(t *testing.T) {
	var got []string
	w := &lineWriter{throttle: new(outputThrottle), line: func(s string) { got = append(got, s) }}
	long := strings.Repeat("x", maxLogLine) + "y"
	for _, piece := range []string{"one\ntw", "o\n\n", long, "end\nincomplete"} {
		if _, err := w.Write([]byte(piece)); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"one", "two", "", long, "end"}; !slices.Equal(got, want) {
		t.Errorf("got lines %q, want %q", got, want)
	}
}
