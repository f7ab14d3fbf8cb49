package state

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/storage"
)

// BenchmarkApply applies log entries of 128 updates SET n = n + 1, on one object and on random objects. It reports
// the time per update.
func BenchmarkApply(b *testing.B) {
	const objects = 10000
	for _, c := range []struct {
		name string
		pick func() int
	}{
		{"hot", func() int { return 5 }},
		{"spread", func() int { return rand.IntN(objects) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			f := loaded(b, objects)
			const perEntry = 128
			acknowledged := uint64(0)
			// Use n = (n + 1) % 500 to satisfy the table's check constraint.
			plus := command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 1,
				Value: must(expr.NewOperator("%", must(expr.NewOperator("+", columnN, expr.NewConst(datum.NewInt(1), datum.Int4))),
					expr.NewConst(datum.NewInt(500), datum.Int4)))}}})
			b.ReportAllocs()
			n := 0
			for b.Loop() {
				n++
				if n%perEntry != 0 {
					continue
				}
				e := replication.Entry{Index: f.index + 1, Commands: make([][]byte, perEntry)}
				f.index++
				for i := range e.Commands {
					f.next++
					id := idOf(staticTable, c.pick())
					e.Commands[i] = command.AppendCommand(make([]byte, 0, 128), &command.Command{
						ID:           object.CommandID{Node: "a", Incarnation: 1, Sequence: f.next},
						Acknowledged: acknowledged,
						Body: &command.Write{Kind: command.Update, Table: staticTable, Schema: schemaVersion, PushdownExpr: plus,
							Targets: []command.Target{{ID: id}}},
					})
				}
				acknowledged = f.next - perEntry
				batch := f.space.NewBatch()
				if _, err := f.m.Apply(e, batch); err != nil {
					b.Fatal(err)
				}
				if err := batch.Commit(storage.NoSync); err != nil {
					b.Fatal(err)
				}
				batch.Close()
				f.m.Committed(e.Index)
			}
		})
	}
}

// BenchmarkTransactions applies transfers between two objects, with this partition as the only participant and as
// one of two. It reports the time per transfer, including the Finalize commands that commit and forget it.
func BenchmarkTransactions(b *testing.B) {
	const objects = 10000
	for _, participants := range [][]object.PartitionID{{1}, {1, 2}} {
		b.Run(fmt.Sprintf("participants=%d", len(participants)), func(b *testing.B) {
			f := loaded(b, objects)
			plus := command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 1,
				Value: must(expr.NewOperator("%", must(expr.NewOperator("+", columnN, expr.NewConst(datum.NewInt(1), datum.Int4))),
					expr.NewConst(datum.NewInt(500), datum.Int4)))}}})
			const perEntry = 64
			var last, over []object.TransactionID
			next := 0
			b.ReportAllocs()
			n := 0
			for b.Loop() {
				n++
				if n%perEntry != 0 {
					continue
				}
				f.index++
				e := replication.Entry{Index: f.index}
				add := func(body command.Body) {
					f.next++
					e.Commands = append(e.Commands, command.AppendCommand(nil, &command.Command{
						ID: object.CommandID{Node: "a", Incarnation: 1, Sequence: f.next}, Acknowledged: f.next, Body: body,
					}))
				}
				if len(participants) > 1 {
					add(&command.Finalize{Commit: last, Forget: over})
					last, over = nil, last
				}
				for range perEntry {
					id := object.TransactionID{Node: "a", Incarnation: 1, Sequence: f.next}
					part := command.TransactionPart{}
					for range 3 - len(participants) {
						next++
						part.Writes = append(part.Writes, &command.Write{Kind: command.Update, Table: staticTable, Schema: schemaVersion, PushdownExpr: plus,
							Targets: []command.Target{{ID: idOf(staticTable, next%objects)}}})
					}
					add(&command.Prepare{Transaction: id, Participants: participants, Part: part})
					last = append(last, id)
				}
				batch := f.space.NewBatch()
				if _, err := f.m.Apply(e, batch); err != nil {
					b.Fatal(err)
				}
				if err := batch.Commit(storage.NoSync); err != nil {
					b.Fatal(err)
				}
				batch.Close()
				f.m.Committed(e.Index)
			}
		})
	}
}
