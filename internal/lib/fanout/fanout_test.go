package fanout

import (
	"testing"
	"testing/synctest"
	"time"
)

// sizes receives the number of messages in each send.
type sizes chan int

func (s sizes) SendTogether(messages [][]byte) { s <- len(messages) }

func TestRoundSendsOncePerDestination(t *testing.T) {
	for name, end := range map[string]func(*Member){
		"leave": (*Member).Leave, "flush": (*Member).Flush, "timeout": func(*Member) { time.Sleep(time.Second) },
	} {
		synctest.Test(t, func(t *testing.T) {
			var round Round
			a, b := make(sizes, 2), make(sizes, 2)
			for _, to := range []sizes{a, b, a} {
				From(round.Join().Attach(t.Context())).Hold(to, nil)
			}
			last := round.Join()
			if round.Seal(); len(a) > 0 {
				t.Errorf("%s: the round did not wait for its last member", name)
			}
			if end(last); len(a) != 1 || len(b) != 1 || <-a != 2 || <-b != 1 {
				t.Errorf("%s: want one send of two messages, and one of one", name)
			}
			if last.Hold(a, nil) {
				t.Errorf("%s: a message was held after the round", name)
			}
		})
	}
}
