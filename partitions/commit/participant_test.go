package commit

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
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
