package commit_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/client"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/service"
)

// A part with one large value exceeds rpc.OneEntryBytes, but cannot be split. It commits in one phase and leaves no transaction
// record. If the reply is lost, the coordinator must not conclude that it has aborted.
func TestLostReplyToIndivisiblePart(t *testing.T) {
	table := Table()
	table.Version++
	table.Columns = append(table.Columns, catalog.Column{Name: "body", Type: datum.Text})
	large := datum.NewText(strings.Repeat("x", rpc.OneEntryBytes))

	// The partition saves no outcome of this size, so a resent command learns nothing.
	increment := IncrementOf(1)
	increment.Schema = table.Version
	sum := Must(expr.NewOperator("+", ColumnN, expr.NewConst(datum.NewInt(1), datum.Int4)))
	increment.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{
		Set:     []command.Assignment{{Column: 1, Value: sum}, {Column: 2, Value: expr.NewConst(large, datum.Text)}},
		Project: []expr.Expr{expr.NewColumn(2, datum.Text, "body")},
	})
	put := command.Effect{
		Target: command.Target{ID: IDOf(1), Version: 10, Row: datum.AppendRow(nil, []datum.Datum{datum.NewInt(1), datum.NewInt(1), large})},
		Kind:   command.EffectPut, Revision: object.AnyRevision,
	}
	for name, one := range map[string]struct {
		part   command.TransactionPart
		outage time.Duration // after the lost reply
	}{
		"large result": {part: command.TransactionPart{Writes: []*command.Write{increment}}},
		"leader timeout": {
			part:   command.TransactionPart{Tables: []command.TableVersion{{Table: TestTable, Schema: table.Version}}, Effects: []command.Effect{put}},
			outage: time.Minute + time.Second,
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			n := NewCluster(t, service.New, 1, nil)[0]
			MustWrite(t, n.Client, CreateOf(10, 1))
			Must(n.Client.Execute(TestContext(t), TestPartition, &command.InstallTable{Table: table}))
			var mu sync.Mutex
			var lostAt time.Time
			c := ClientThrough(t, n, rpc.MethodExecute, func(deliver func() ([]byte, error)) ([]byte, error) {
				mu.Lock()
				first := lostAt.IsZero()
				if first {
					lostAt = time.Now()
				}
				unreachable := time.Since(lostAt) < one.outage
				mu.Unlock()
				switch {
				case first:
					_, _ = deliver()
					return nil, transport.ErrInterrupted
				case unreachable:
					return nil, transport.ErrUnreachable
				}
				return deliver()
			})
			_, err := c.Transact(TestContext(t), &command.Transaction{Parts: []command.ParticipantPart{{Partition: TestPartition, Part: one.part}}})
			if err != nil && !client.MayStillCommit(err) {
				t.Errorf("a committed transaction failed with %q, want an unknown outcome", err)
			}
			read := PointRead(1)
			read.Schema = table.Version
			if got := Number(t, Must(n.Client.Read(TestContext(t), TestPartition, read)).Rows); got != 1 {
				t.Errorf("n is %d after one transaction, want 1", got)
			}
		})
	}
}
