package health

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// An unresponsive node or replica is logged once when it stops responding and once when it recovers.
func TestPeerLog(t *testing.T) {
	var out bytes.Buffer
	now := time.Now()
	p := &peerHealthLog{log: slog.New(slog.NewTextHandler(&out, nil)), lastResponse: now, leaderSince: make(map[object.RaftGroupID]time.Time)}
	heard := make(map[object.RaftGroupID]time.Time)
	// pass advances the clock by the given number of seconds and returns the log output.
	pass := func(seconds int, answers bool, silent ...object.RaftGroupID) string {
		out.Reset()
		for range seconds {
			now = now.Add(time.Second)
			p.observeNode(now, answers)
			for g := object.RaftGroupID(1); g <= 3; g++ {
				if !slices.Contains(silent, g) {
					heard[g] = now
				}
			}
			p.observeReplicas(now, heard)
		}
		var messages []string
		for line := range strings.Lines(out.String()) {
			_, line, _ = strings.Cut(line, "level=")
			messages = append(messages, strings.TrimSpace(line))
		}
		return strings.Join(messages, "\n")
	}
	replace := func(g object.RaftGroupID) string {
		heard[g] = time.Time{}
		return pass(3, true, g)
	}
	for i, step := range []struct {
		got, want string
	}{
		{pass(20, true), ""},
		{pass(4, false, 1, 2, 3), ""},
		{pass(20, false, 1, 2, 3), `WARN msg="node is not responding" silence=5s`},
		{pass(3, true, 1, 2, 3), `INFO msg="node is responding again" silence=25s`},
		{pass(20, true), ""},
		{pass(20, true, 2, 3), `WARN msg="replicas are not responding, although their node is" groups="[2 3]"`},
		{pass(20, true, 3), `INFO msg="replicas are responding again" groups=[2]`},
		{pass(20, true), `INFO msg="replicas are responding again" groups=[3]`},
		{replace(1), ""},
		{pass(20, true, 1), `WARN msg="replicas are not responding, although their node is" groups=[1]`},
	} {
		if step.got != step.want {
			t.Errorf("step %d: got\n%s\nwant\n%s", i, step.got, step.want)
		}
	}
}
