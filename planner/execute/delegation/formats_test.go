package delegation

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "delegation")
	g.Constants("verdicts of a delegate", formattest.Names{"executed": Executed, "interrupted": Interrupted, "unsuitable": Unsuitable})
	formattest.Use(g, func(n int) datum.Datum { return datum.NewInt(int64(n)) })
	// The formats of these parts belong to other packages.
	formattest.Use(g, func(int) command.Result { return command.Result{Affected: 1, Rows: [][]byte{{0}}} })
	formattest.Use(g, func(int) workload.Sample {
		return workload.Sample{Truncated: true, Partitions: []object.PartitionID{1}, Accesses: []workload.Access{{Table: 2, Partition: 1}}}
	})
	formattest.Use(g, func(int) ReadsAndWrites { return sampleData() })
	formattest.Use(g, func(n int) PinnedState { // the released sample has ascending values, not those of the JSON keys
		return PinnedState{
			object.NodeID(fmt.Sprintf("s%03d", n-200)), uint64(n + 1), formattest.Fill[[]object.TransactionID](g),
			[]object.LocationVersion{object.LocationVersion(n + 2), object.LocationVersion(n + 3)},
		}
	})
	changes := []RowChange{{Table: 7, Partition: 2, BeginsStep: true, Old: "old", New: "new"}, {Table: 8, New: "row"}}
	formattest.Binary(g, "reply with a change list", &Reply{Txn: &TxnState{Data: sampleData(), Changes: changes}}, formattest.Appender(AppendReply), DecodeReply)
	formattest.Skip(g, func(s *TxnState) []any { return []any{&s.Changes} })
	formattest.Binary(g, "session of a delegated statement", formattest.Fill[*Session](g), formattest.Appender(AppendSession), DecodeSession)
	formattest.Binary(g, "delegated statement", formattest.Fill[*Request](g), formattest.Appender(AppendRequest), DecodeRequest)
	formattest.Binary(g, "reply with the rows read", &Reply{RowsRead: 300}, formattest.Appender(AppendReply), DecodeReply)
	formattest.Skip(g, func(r *Reply) []any { return []any{&r.RowsRead} })
	formattest.Binary(g, "reply of a delegate", formattest.Fill[*Reply](g), formattest.Appender(AppendReply), DecodeReply)
}

func sampleData() ReadsAndWrites {
	return ReadsAndWrites{
		Part: command.TransactionPart{
			Tables:  []command.TableVersion{{Table: 7, Schema: 3}},
			Effects: []command.Effect{{Target: command.Target{ID: object.NewID(7, []byte("a"))}, Kind: command.EffectDelete, Revision: 9}},
			Ranges:  []command.ReadRange{{Table: 7, Spans: []command.Span{command.TableSpan(7)}}},
		},
		Places:          []Place{{Partition: 2, InDoubt: true}},
		RangePartitions: []object.PartitionID{4},
	}
}

func FuzzDecode(f *testing.F) {
	state := &TxnState{Data: sampleData(), Locks: []Lock{{ID: "a"}}}
	f.Add(AppendSession(nil, &Session{Settings: []Setting{{"a", "b"}}}))
	f.Add(AppendRequest(nil, &Request{Txn: state}))
	f.Add(AppendReply(nil, &Reply{Txn: state}))
	f.Fuzz(func(_ *testing.T, b []byte) {
		_, _ = DecodeSession(b)
		_, _ = DecodeRequest(b)
		_, _ = DecodeReply(b)
	})
}
