package pgwire

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// Messages and rows that fit in the memory budget are served, and their memory is released as soon as the client is
// idle. Those that do not fit cause an error, and the connection stays usable.
func TestMessageAndRowMemoryAccounting(t *testing.T) {
	budget := memory.New(memory.Config{Bytes: 64 << 20, Timeout: time.Millisecond})
	_, _, addr := start(t, Config{Memory: budget})
	p := dial(t, addr)
	p.login()
	// An idle client holds less than two chunks of the budget.
	idle := func(clients int64) {
		t.Helper()
		poll.NoError(t, "idle clients release their memory", func() error {
			if taken := budget.Taken(); taken > clients*128<<10 {
				return fmt.Errorf("%d clients hold %d bytes", clients, taken)
			}
			return nil
		})
	}
	comment := func(bytes int) pgproto3.FrontendMessage {
		return &pgproto3.Query{String: strings.Repeat(" ", bytes) + "insert"}
	}
	bits := func(bytes int) pgproto3.FrontendMessage {
		b := append(binary.BigEndian.AppendUint32(nil, uint32(8*bytes)), make([]byte, bytes)...)
		return &pgproto3.Bind{ParameterFormatCodes: []int16{1}, Parameters: [][]byte{b}}
	}
	for _, c := range []struct {
		name  string
		msgs  []pgproto3.FrontendMessage
		ready int
		want  string
	}{
		{"a message", []pgproto3.FrontendMessage{comment(10 << 20)}, 1, "C(INSERT 0 1) ZI"},
		{"one that is too large", []pgproto3.FrontendMessage{comment(20 << 20), comment(0)}, 2, `E(ERROR 53200 "out of memory") ZI C(INSERT 0 1) ZI`},
		{"one of the extended protocol", []pgproto3.FrontendMessage{
			&pgproto3.Parse{Query: strings.Repeat(" ", 20<<20)}, &pgproto3.Bind{}, &pgproto3.Sync{}, comment(0),
		}, 2, `E(ERROR 53200 "out of memory") ZI C(INSERT 0 1) ZI`},
		{"a parameter that is much larger than its message", []pgproto3.FrontendMessage{
			&pgproto3.Parse{Query: "insert bits"}, bits(1 << 20), &pgproto3.Execute{}, bits(8 << 20), &pgproto3.Sync{}, comment(0),
		}, 2, `ParseComplete BindComplete C(INSERT 0 1) E(ERROR 53200 "out of memory") ZI C(INSERT 0 1) ZI`},
		{"a row that is too large", []pgproto3.FrontendMessage{&pgproto3.Query{String: "text 4000000"}, comment(0)}, 2,
			`T[t:25:f0] E(ERROR 53200 "out of memory") ZI C(INSERT 0 1) ZI`},
		{"a row that no message can hold", []pgproto3.FrontendMessage{&pgproto3.Query{String: "text 120000000"}, comment(0)}, 2,
			`T[t:25:f0] E(ERROR 54000 "result row of 1200000047 bytes exceeds the maximum message size") ZI C(INSERT 0 1) ZI`},
	} {
		p.send(c.msgs...)
		if got := p.until(c.ready); got != c.want {
			t.Errorf("%s: got %.300s, want %s", c.name, got, c.want)
		}
	}
	p.send(comment(10 << 20))
	p.until(1)
	idle(1)
	p.send(&pgproto3.Query{String: "text 2000000"})
	if got := p.until(1); len(got) < 20_000_000 || !strings.HasSuffix(got, "C(SELECT 1) ZI") {
		t.Errorf("a large row: %d bytes", len(got))
	}
	idle(1)
	p.conn.Close()
	idle(0)
}
