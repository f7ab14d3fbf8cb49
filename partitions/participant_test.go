package partitions

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// Transaction parts of random sizes are split into chunks. The chunks must contain everything, in order and within
// their size limits, and their results must combine into the result of the part.
func TestPartsAreSplitIntoChunks(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	zeros := make([]byte, 2000)
	for round := range 60 {
		part := &command.TransactionPart{Tables: []command.TableVersion{{Table: 1, Schema: 1}}, Ranges: make([]command.ReadRange, random.IntN(2))}
		for i := range random.IntN(3) * random.IntN(9000) {
			part.Effects = append(part.Effects, command.Effect{Target: command.Target{ID: object.ID(fmt.Sprint("e", i)), Row: zeros[:random.IntN(2000)]}})
		}
		for i := range random.IntN(3) * random.IntN(3) * random.IntN(1+200/(1+len(part.Effects)/100)) {
			w := &command.Write{Kind: command.Update, PushdownExpr: make([]byte, random.IntN(100))}
			if random.IntN(10) == 0 {
				w.Spans = []command.Span{{Start: "a", End: "b"}}
			} else {
				for j := range 1 + max(0, random.IntN(60)-58)*random.IntN(20_000) {
					w.Targets = append(w.Targets, command.Target{ID: object.ID(fmt.Sprint("w", i, ".", j)), Row: zeros[:random.IntN(1000)]})
				}
			}
			part.Writes = append(part.Writes, w)
		}
		s := &participantState{part: part, chunks: splitIntoChunks(part)}
		effects, ranges := 0, 0
		targets := make([][]command.Target, len(part.Writes))
		last := -1
		for more, rests := true, 0; more; {
			c := &s.chunks[0]
			if n := len(command.AppendValidateRequest(nil, nil, &command.ValidateRequest{Part: c.part})); n > 2*chunkBytes {
				t.Fatalf("round %d: a chunk of %d bytes", round, n)
			}
			written := len(c.part.Effects)
			for _, w := range c.part.Writes {
				written += len(w.Targets)
			}
			if written > chunkTargets {
				t.Fatalf("round %d: a chunk of %d objects", round, written)
			}
			effects, ranges = effects+len(c.part.Effects), ranges+len(c.part.Ranges)
			if len(c.part.Effects) > 0 && len(c.part.Tables) == 0 {
				t.Fatalf("round %d: effects without the version of their table", round)
			}
			v := &command.Vote{}
			for i, w := range c.part.Writes {
				index := i
				if c.writes != nil {
					index = c.writes[i]
				}
				if index < last {
					t.Fatalf("round %d: write %d comes after write %d", round, index, last)
				}
				last = index
				targets[index] = append(targets[index], w.Targets...)
				result := &command.Result{Affected: int64(len(w.Targets)), Absent: []int{len(w.Targets) - 1}}
				if len(w.Spans) > 0 {
					result.Affected, result.Absent = 1, nil
					if len(c.part.Writes) > 1 {
						t.Fatalf("round %d: a write over spans is not alone", round)
					}
					if rests++; rests%3 != 0 {
						result.Rest = w.Spans
					}
				}
				v.Results = append(v.Results, result)
			}
			more = s.recordYes(v)
		}
		if effects != len(part.Effects) || ranges != len(part.Ranges) {
			t.Fatalf("round %d: %d of %d effects, %d of %d ranges", round, effects, len(part.Effects), ranges, len(part.Ranges))
		}
		for i, w := range part.Writes {
			got := s.mergedVote.Results[i]
			if len(w.Spans) > 0 {
				if got.Affected < 1 {
					t.Fatalf("round %d, write %d: %+v", round, i, got)
				}
				continue
			}
			same := slices.EqualFunc(targets[i], w.Targets, func(a, b command.Target) bool { return a.ID == b.ID })
			if !same || got.Affected != int64(len(w.Targets)) || got.Absent[len(got.Absent)-1] != len(w.Targets)-1 {
				t.Fatalf("round %d, write %d: %d targets of %d, %+v", round, i, len(targets[i]), len(w.Targets), got)
			}
		}
	}
}

// A few slow commands do not keep a client session from sending others.
func TestSlowCommandsDoNotBlockClientSession(t *testing.T) {
	bubble.Test(t, testSlowCommandsDoNotBlockClientSession)
}

func testSlowCommandsDoNotBlockClientSession(t *testing.T) {
	l := newClientSession(16)
	ctx := context.Background()
	stuck := make([]uint64, 3)
	for i := range stuck {
		stuck[i], _, _ = l.begin(ctx)
	}
	last, lastAcknowledged := uint64(0), uint64(0)
	for range 100 {
		sequence, acknowledged, err := l.begin(ctx)
		if err != nil || sequence <= last || acknowledged < lastAcknowledged || acknowledged > sequence {
			t.Fatalf("%v: %d after %d, acknowledged %d after %d", err, sequence, last, acknowledged, lastAcknowledged)
		}
		last, lastAcknowledged = sequence, acknowledged
		l.end(sequence)
	}
	for _, sequence := range stuck {
		l.end(sequence)
	}
	if _, acknowledged, _ := l.begin(ctx); acknowledged != last+1 {
		t.Errorf("acknowledged is %d after %d", acknowledged, last)
	}
	// If the session is full of unanswered commands, the next command waits.
	l = newClientSession(16)
	for range 16 {
		if _, _, err := l.begin(ctx); err != nil {
			t.Fatal(err)
		}
	}
	over, cancel := context.WithTimeout(ctx, time.Millisecond)
	defer cancel()
	if _, _, err := l.begin(over); err == nil {
		t.Error("a full client session accepted another command")
	}
}

// A client that is closed first sends its pending commit decisions to the participants.
func TestCloseSendsPendingDecisions(t *testing.T) { bubble.Test(t, testCloseSendsPendingDecisions) }

func testCloseSendsPendingDecisions(t *testing.T) {
	nodes := newClusterOf(t, 3, 2, func(c *Config) { c.RecoverAfter = time.Hour })
	fill(t, nodes[0].client, 2, 100)
	c := nodes[2].client
	for i := range 100 {
		mustTransact(t, c, transactionOf(addTo(1000+i, 1), addTo(2000+i, 1)))
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	checkNoLeftovers(t, nodes[:2], 2)
}
