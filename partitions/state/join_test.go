package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// joinSiblings joins groupTable with groupSibling on column n.
func (f *fixture) joinSiblings(kind command.JoinKind, keys, chunk int) string {
	f.t.Helper()
	other := expr.NewColumn(len(testTable(f.t, 1).Columns)+3+1, datum.Int4, "n")
	join := command.Join{Kind: kind, Table: groupSibling, Schema: schemaVersion, Base: other.Index - 1,
		Left: []expr.Expr{columnN}, Right: []expr.Expr{other}, Keys: keys}
	project := []expr.Expr{columnI, columnN}
	if !kind.LeftOnly() {
		project = append(project, other)
	}
	read := &command.Read{Table: groupTable, Spans: wholeTable(groupTable), ChunkBytes: chunk,
		PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Joins: []command.Join{join}, Project: project})}
	return chunkOutcome(f.t, f.read(read))
}

// Each kind of join returns the same rows for any chunk size and any strategy: lookups by key, buffering the
// placement group's rows, and the fallback if they do not fit in memory.
func TestJoinsWithinPlacementGroups(t *testing.T) {
	a, _ := grouped(t, false)
	want := map[command.JoinKind][]string{}
	for g := 7; g < 9; g++ {
		for n := range 30 {
			a.createMember(groupTable, g, n, 10)
			left := fmt.Sprintf("%d,%d", g, n)
			if n%3 > 0 {
				want[command.AntiJoin] = append(want[command.AntiJoin], left)
				want[command.LeftJoin] = append(want[command.LeftJoin], left+",null")
				continue
			}
			a.createMember(groupSibling, g, n, 10)
			pair := fmt.Sprintf("%s,%d", left, n)
			want[command.SemiJoin] = append(want[command.SemiJoin], left)
			want[command.InnerJoin] = append(want[command.InnerJoin], pair)
			want[command.LeftJoin] = append(want[command.LeftJoin], pair)
		}
	}
	workMem := a.m.Config.WorkMemBytes
	for _, kind := range []command.JoinKind{command.InnerJoin, command.LeftJoin, command.SemiJoin, command.AntiJoin} {
		for keys := range 2 {
			for _, chunk := range []int{0, 1} {
				for _, a.m.Config.WorkMemBytes = range []int{workMem, 0} {
					got := strings.Fields(a.joinSiblings(kind, keys, chunk))
					if !slices.Equal(got, want[kind]) {
						t.Errorf("%s join, %d keys, chunks of %d, capacity %d bytes:\n%v\nwant\n%v", kind, keys, chunk, a.m.Config.WorkMemBytes, got, want[kind])
					}
				}
			}
		}
	}
}
