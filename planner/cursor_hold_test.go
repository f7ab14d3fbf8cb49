package planner

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

func TestHeldCursorExceedsMemory(t *testing.T) {
	disk, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: 48 << 20})
	if err != nil {
		t.Fatal(err)
	}
	b, r := newBackend(t, memcluster.New(t, 1), Config{Disk: disk}), &recorder{}
	account := memory.New(memory.Config{Bytes: 16 << 20, Timeout: time.Millisecond}).Open()
	s, err := b.Open(t.Context(), session.Startup{User: "postgres", Database: "test", Client: r, Memory: account})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	r.format = s.Format
	c := &client{r: r, s: s}
	for range 2 { // the disk has space for only one cursor
		c.do(t, "DECLARE c CURSOR WITH HOLD FOR SELECT CASE g WHEN 2999 THEN 'found' ELSE repeat(md5(g::text), 300) END FROM generate_series(1, 3000) g")
		c.do(t, "MOVE 2998 IN c")
		if got := c.value(t, "FETCH c"); got != "found" {
			t.Errorf("row 2999 is %.40q, want found", got)
		}
		c.do(t, "CLOSE c")
	}
	if held := account.Held(); held != 0 {
		t.Errorf("%d bytes are held after CLOSE", held)
	}
}
