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

// lockLossChecker checks that a READ COMMITTED transaction fails with 40001 only if its locks may have been lost,
// that is, during a failure or when a Raft group changes its leader. Times are on the history's clock.
type lockLossChecker struct {
	mu                    sync.Mutex // guards the fields below
	windows               []period   // periods in which locks may be lost
	serializationFailures []historyEntry
}

// period is an interval on the history's clock, including both ends.
type period struct{ from, to int64 }

const (
	// failureGracePeriod is how long after its end a failure may still cause locks to be lost.
	failureGracePeriod = 2 * time.Second
	// electionPollInterval is how often the logs are checked for elections. It is also the delay allowed between an
	// election and its log line.
	electionPollInterval = 100 * time.Millisecond
)

// addWindow records a period in which locks may be lost.
func (l *lockLossChecker) addWindow(from, to int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.windows = append(l.windows, period{from, to})
}

// addSerializationFailure records a READ COMMITTED transaction that failed with 40001.
func (l *lockLossChecker) addSerializationFailure(transaction historyEntry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.serializationFailures = append(l.serializationFailures, transaction)
}

// check returns a violation for each 40001 that does not overlap a period in which locks may be lost.
func (l *lockLossChecker) check() (out []violation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.serializationFailures {
		if !slices.ContainsFunc(l.windows, func(p period) bool { return p.from <= r.To && r.From <= p.to }) {
			out = append(out, violation{where: r.Who, what: "40001 under READ COMMITTED, and no leader was lost",
				text: explain(append([]string{fmt.Sprintf("%s, %s to %s, on %s: %s", r.Do, seconds(r.From), seconds(r.To), r.Node, r.Got)}, r.Steps...)...)})
		}
	}
	return out
}

// watchElections polls the nodes' logs for new leaders until ctx is cancelled, and records each election as a
// possible loss of locks. On a busy machine, elections happen even without an injected failure.
func (s *testCluster) watchElections(ctx context.Context) {
	known, looked := s.elections(), s.log.now()
	for ctx.Err() == nil {
		time.Sleep(electionPollInterval)
		now := s.log.now()
		if n := s.elections(); n != known {
			known = n
			s.losses.addWindow(looked-int64(electionPollInterval), s.log.now())
		}
		looked = now
	}
}

func (s *testCluster) elections() (n int) {
	for _, node := range s.all {
		text, _ := os.ReadFile(node.LogFile())
		n += bytes.Count(text, []byte("this node leads "))
	}
	return n
}
