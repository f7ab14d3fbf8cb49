package loglimit

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// output is a buffer with a lock, because timer goroutines also write to it.
type output struct {
	mu sync.Mutex
	bytes.Buffer
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.Buffer.Write(b)
}

// take returns the output since the previous call.
func (o *output) take() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	defer o.Reset()
	return o.String()
}

func TestRepeatedMessagesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out output
		log := slog.New(New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}), slog.LevelInfo, 3, time.Minute))
		lines := func(text string) int { return strings.Count(out.take(), text) }
		for i := range 10 {
			log.With("client", i).Info("a login failed")
			log.Debug("in detail")
		}
		log.Info("another message")
		if text := out.take(); strings.Count(text, "a login failed") != 3 || strings.Count(text, "in detail") != 10 || strings.Count(text, "another") != 1 {
			t.Errorf("%s", text)
		}
		time.Sleep(time.Minute + time.Second)
		if text := out.take(); strings.Count(text, `msg="a login failed" more=7 within=1m0s`) != 1 || strings.Contains(text, "another") {
			t.Errorf("%s", text)
		}
		log.Info("a login failed")
		if lines("failed") != 1 {
			t.Error("nothing is logged after the interval")
		}
		time.Sleep(time.Minute + time.Second)
		if lines("failed") != 0 {
			t.Error("suppression was reported for an interval within the limit")
		}
		for i := range 3 * maxMessages {
			log.Info(fmt.Sprint("message ", i))
		}
		if n := lines("message "); n != maxMessages+3 {
			t.Errorf("%d lines of different messages", n)
		}
		time.Sleep(time.Minute + time.Second)
	})
}
