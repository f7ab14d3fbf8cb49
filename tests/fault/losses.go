package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
)

// losses holds that a transaction of READ COMMITTED is told 40001 only where its locks may have been lost: while a failure lasts,
// or when a Raft group gets another leader. Times are those of the history.
type losses struct {
	mu       sync.Mutex // guards what follows
	times    []period   // in which locks may be lost
	refusals []line
}

// period is a time of the history, both ends included.
type period struct{ from, to int64 }

const (
	// failureLate is how long after its end a failure may cost locks.
	failureLate = 2 * time.Second
	// electionLook is how often logs are looked at for elections, and how late they may tell of one.
	electionLook = 100 * time.Millisecond
)

// mayLose notes a time in which locks may be lost.
func (l *losses) mayLose(from, to int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.times = append(l.times, period{from, to})
}

// refused notes a transaction of READ COMMITTED that was told 40001.
func (l *losses) refused(transaction line) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refusals = append(l.refusals, transaction)
}

// check finds the refusals that no loss explains.
func (l *losses) check() (out []violation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.refusals {
		if !slices.ContainsFunc(l.times, func(p period) bool { return p.from <= r.To && r.From <= p.to }) {
			out = append(out, violation{where: r.Who, what: "40001 under READ COMMITTED, and no leader was lost",
				text: explain(append([]string{fmt.Sprintf("%s, %s to %s, on %s: %s", r.Do, seconds(r.From), seconds(r.To), r.Node, r.Got)}, r.Steps...)...)})
		}
	}
	return out
}

// watchElections notes when the nodes' logs tell of new leaders, until ctx ends. A busy machine has elections without any failure.
func (s *site) watchElections(ctx context.Context) {
	known, looked := s.elections(), s.log.now()
	for ctx.Err() == nil {
		time.Sleep(electionLook)
		now := s.log.now()
		if n := s.elections(); n != known {
			known = n
			s.losses.mayLose(looked-int64(electionLook), s.log.now())
		}
		looked = now
	}
}

func (s *site) elections() (n int) {
	for _, node := range s.nodes {
		text, _ := os.ReadFile(node.LogFile())
		n += bytes.Count(text, []byte("this node leads "))
	}
	return n
}
