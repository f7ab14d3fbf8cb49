package pgwire

import (
	"bytes"
	"strings"
	"testing"

	"github.com/jackc/pgproto3/v2"
)

// Buffered CopyData messages are combined, up to any other message or an incomplete one.
func TestBufferedCopyDataIsCombined(t *testing.T) {
	var input []byte
	var want, got strings.Builder
	const messages = 2000
	for i := range messages {
		data := strings.Repeat(string(rune('a'+i%26)), i%40)
		want.WriteString(data)
		if input = append(append(input, 'd', 0, 0, 0, byte(4+len(data))), data...); i == messages/2 {
			input = append(input, 'H', 0, 0, 0, 4)
			want.WriteString("|")
		}
	}
	r, reads := newMessageReader(bytes.NewReader(input), 1<<20, nil), 0
	for msg, err := r.next(t.Context()); err == nil; msg, err = r.next(t.Context()) {
		if m, ok := msg.(*pgproto3.CopyData); ok {
			got.Write(r.withBufferedCopyData(m.Data))
		} else {
			got.WriteString("|")
		}
		reads++
	}
	if got.String() != want.String() || reads > messages/100 {
		t.Errorf("got %d of %d bytes in %d reads", got.Len(), want.Len(), reads)
	}
}
