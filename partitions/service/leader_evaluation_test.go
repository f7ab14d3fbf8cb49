package service

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/partitions/client"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// slowly returns a condition that is always true but slow to evaluate.
func slowly() expr.Expr {
	text := Must(expr.NewFunction("repeat", expr.NewConst(datum.NewText("a"), datum.Text), expr.NewConst(datum.NewInt(200_000), datum.Int4)))
	return Must(expr.NewOperator("<>", Must(expr.NewFunction("md5", text)), expr.NewConst(datum.NewText("x"), datum.Text)))
}

// paint returns an update that changes column n of all objects from one "colour" to another. It is slow enough that
// two updates that start together overlap.
func paint(from, to int) *command.Write {
	return &command.Write{
		Kind: command.Update, Table: TestTable, Schema: SchemaVersion, Spans: ScanRead().Spans,
		PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{
			Filter: Must(expr.NewAnd(slowly(), Must(expr.NewOperator("=", ColumnN, expr.NewConst(datum.NewInt(int64(from)), datum.Int4))))),
			Set:    []command.Assignment{{Column: 1, Value: expr.NewConst(datum.NewInt(int64(to)), datum.Int4)}},
		}),
	}
}

// One statement paints all black objects white, and a concurrent one paints all white objects black. In either
// serial order, all objects end up with one colour. The statements write disjoint objects, so only their read sets
// reveal the conflict.
func TestStatementsOverRangesAreSerializable(t *testing.T) { EachLayout(t, testBlackAndWhite) }

func testBlackAndWhite(t *testing.T, groups Layout) {
	nodes := NewClusterIn(t, New, 1, 2, groups, nil)
	c := nodes[0].Client
	Fill(t, c, 2, 4)
	rounds := effort.Pick(5, 30)
	for round := range rounds {
		for p := 1; p <= 2; p++ {
			for i := range 4 {
				w := AddTo(1000*p+i, int64(i%2)-ValueOf(t, c, object.PartitionID(p), 1000*p+i))
				if r, err := c.Write(TestContext(t), object.PartitionID(p), w); err != nil || r.Affected != 1 {
					t.Fatalf("%v %+v", err, r)
				}
			}
		}
		var both sync.WaitGroup
		for _, w := range []*command.Write{paint(0, 1), paint(1, 0)} {
			both.Go(func() {
				other := *w
				votes, err := c.Transact(TestContext(t), TransactionOf(w, &other))
				if err != nil || !votes[0].Yes() || !votes[1].Yes() {
					t.Errorf("%v %+v", err, votes)
				}
			})
		}
		both.Wait()
		want := ValueOf(t, c, 1, 1000)
		for p := 1; p <= 2; p++ {
			for i := range 4 {
				if got := ValueOf(t, c, object.PartitionID(p), 1000*p+i); got != want {
					t.Fatalf("round %d: object %d has the colour %d, another one %d", round, 1000*p+i, got, want)
				}
			}
		}
	}
}

// costly returns an update that adds 1 to an object. Its expression is expensive enough to be evaluated on the
// leader.
func costly(id int) *command.Write {
	text := Must(expr.NewFunction("repeat", expr.NewConst(datum.NewText("x"), datum.Text), expr.NewConst(datum.NewInt(1), datum.Int4)))
	w := AddTo(id, 0)
	w.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{
		Set:     []command.Assignment{{Column: 1, Value: Must(expr.NewOperator("+", ColumnN, Must(expr.NewFunction("length", text))))}},
		Project: []expr.Expr{ColumnN},
	})
	return w
}

// Statements that are evaluated on the leader, over ranges and on single objects, run concurrently with ordinary
// writes while leaders change. Each takes effect exactly once, unless its error reports that it had no effect.
func TestLeaderEvaluatedStatementsApplyOnce(t *testing.T) {
	bubble.Test(t, testLeaderEvaluatedStatementsApplyOnce)
}

func testLeaderEvaluatedStatementsApplyOnce(t *testing.T) {
	nodes := NewClusterOf(t, New, 3, 1, nil)
	Fill(t, nodes[0].Client, 1, 4)
	var counted, unknown [4]atomic.Int64
	count := func(err error, ids ...int) {
		for _, i := range ids {
			var u *client.NoResponseError
			switch e := pgerror.As(err); {
			case err == nil:
				counted[i].Add(1)
			case errors.As(err, &u) && !u.Unknown, e != nil && e.Code == pgerror.SerializationFailure:
			default:
				unknown[i].Add(1)
			}
		}
	}
	stop := make(chan struct{})
	var changes, clients sync.WaitGroup
	changes.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(150 * time.Millisecond):
			}
			r, _ := LeaderOf(t, nodes).Service.replica(TestPartition)
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			_ = r.group.(interface {
				TransferLeadership(context.Context, object.NodeID) error
			}).TransferLeadership(ctx, "")
			cancel()
		}
	})
	for i := range 6 {
		clients.Go(func() {
			c := nodes[i%3].Client
			for n := range 40 {
				id := (n + i) % 4
				switch i % 3 {
				case 0:
					r, err := c.Write(TestContext(t), TestPartition, AddTo(1000+id, 1))
					if err == nil && r.Affected != 1 {
						t.Errorf("%+v", r)
					}
					count(err, id)
				case 1:
					r, err := c.Write(TestContext(t), TestPartition, costly(1000+id))
					if err == nil && r.Affected != 1 {
						t.Errorf("%+v", r)
					}
					count(err, id)
				default:
					all := AddTo(0, 1)
					all.Targets, all.Spans = nil, ScanRead().Spans
					votes, err := c.Transact(TestContext(t), TransactionOf(all))
					if err == nil && (!votes[0].Yes() || votes[0].Results[0].Affected != 4) {
						t.Errorf("%+v", votes[0])
					}
					count(err, 0, 1, 2, 3)
				}
			}
		})
	}
	clients.Wait()
	close(stop)
	changes.Wait()
	for i := range 4 {
		got, minimum := ValueOf(t, nodes[0].Client, 1, 1000+i), counted[i].Load()
		if maximum := minimum + unknown[i].Load(); got < minimum || got > maximum {
			t.Errorf("object %d has %d, want %d to %d", i, got, minimum, maximum)
		}
	}
}

// A very slow statement stops when its context is canceled, reports that it had no effect, and does not block other
// statements. The test runs in real time, because virtual time stands still during the computation.
func TestCostlyStatementIsCancelled(t *testing.T) {
	nodes := NewCluster(t, New, 3, nil)
	MustWrite(t, nodes[0].Client, CreateOf(10, 1, 2))
	var hashes []expr.Expr
	for range 3000 { // each takes a few milliseconds
		text := Must(expr.NewFunction("repeat", expr.NewConst(datum.NewText("a"), datum.Text), expr.NewConst(datum.NewInt(2_000_000), datum.Int4)))
		hashes = append(hashes, Must(expr.NewOperator("=", Must(expr.NewFunction("md5", text)), expr.NewConst(datum.NewText("x"), datum.Text))))
	}
	long := IncrementOf(1)
	long.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Filter: Must(expr.NewOr(hashes...))})
	for _, n := range nodes {
		ctx, cancel := context.WithCancel(TestContext(t))
		ended := make(chan error)
		go func() {
			_, err := n.Client.Write(ctx, TestPartition, long)
			ended <- err
		}()
		for range 20 {
			MustWrite(t, n.Client, IncrementOf(2))
		}
		cancel()
		var u *client.NoResponseError
		if err := <-ended; !errors.As(err, &u) || u.Unknown {
			t.Fatalf("at %s: %v", n.ID, err)
		}
	}
}

// An UPDATE of large rows by key is split over several log entries, but is still atomic.
func TestLargeRowUpdateSpansLogEntries(t *testing.T) {
	bubble.Test(t, testLargeRowUpdateSpansLogEntries)
}

func testLargeRowUpdateSpansLogEntries(t *testing.T) {
	const rows, size = 6, 300_000
	nodes := NewCluster(t, New, 1, nil)
	c, ctx := nodes[0].Client, TestContext(t)
	wide := Table()
	wide.ID, wide.Name = TestTable+1, "wide"
	wide.Columns = append(wide.Columns, catalog.Column{Name: "text", Type: datum.Text})
	id := func(i int) object.ID { return object.NewID(wide.ID, []byte(IDOf(i).Key())) }
	if _, err := c.Execute(ctx, TestPartition, &command.InstallTable{Table: wide}); err != nil {
		t.Fatal(err)
	}
	w := &command.Write{Kind: command.Create, Table: wide.ID, Schema: SchemaVersion}
	for i := range rows {
		row := datum.AppendRow(nil, []datum.Datum{datum.NewInt(int64(i)), datum.NewInt(int64(i)), datum.NewText(strings.Repeat("x", size))})
		w.Targets = append(w.Targets, command.Target{ID: id(i), Version: 10, Row: row})
	}
	MustWrite(t, c, w)
	update := AddTo(0, 1)
	update.Table, update.Targets = wide.ID, nil
	for i := range rows {
		update.Targets = append(update.Targets, command.Target{ID: id(i), Version: 10})
	}
	applied := func() uint64 {
		r, _ := nodes[0].Service.replica(TestPartition)
		return r.group.Status().AppliedIndex
	}
	before := applied()
	r, err := c.Write(ctx, TestPartition, update)
	if err != nil || r.Err != nil || r.Rejection != nil {
		t.Fatalf("%+v, %v", r, err)
	}
	if r.Affected != rows || len(r.Rows) != rows || applied()-before < 2 {
		t.Fatalf("%d objects, %d rows, in %d entries", r.Affected, len(r.Rows), applied()-before)
	}
	for i, row := range r.Rows {
		if n := Number(t, [][]byte{row}); n != int64(i)+1 {
			t.Errorf("row %d is %d", i, n)
		}
	}
}

// A statement that is staged in several log entries finishes, and takes effect once, even if leadership is
// transferred before the last entry. If it were resent unchanged, it would wait for its own staged changes.
func TestStagedStatementsSurviveLeadershipTransfer(t *testing.T) {
	bubble.Test(t, testStagedStatementsSurviveLeadershipTransfer)
}

func testStagedStatementsSurviveLeadershipTransfer(t *testing.T) {
	nodes := NewClusterIn(t, New, 3, 2, Apart, nil)
	c, ctx := nodes[0].Client, TestContext(t)
	Fill(t, c, 2, rpc.MaxStagedChanges+1)
	all := costly(0)
	all.Targets, all.Spans = nil, ScanRead().Spans
	part := command.TransactionPart{Writes: []*command.Write{all}}
	statements := effort.Pick(10, 100)
	var shortest time.Duration // the transfers are spread over the duration of a statement
	for i := range statements {
		var transferLeadership sync.WaitGroup
		began, delay := time.Now(), shortest*time.Duration(i)/time.Duration(statements)
		transferLeadership.Go(func() {
			time.Sleep(delay)
			for _, n := range nodes {
				if g := n.Host.RaftGroup(Apart(1)); g.IsLeader() {
					_ = g.TransferLeadership(ctx, "")
					return
				}
			}
		})
		votes, err := c.Transact(ctx, &command.Transaction{Parts: []command.ParticipantPart{{Partition: 1, Part: part}, {Partition: 2, Part: part}}})
		if took := time.Since(began); i == 0 || took < shortest {
			shortest = took
		}
		transferLeadership.Wait()
		if err != nil && pgerror.As(err).Code != pgerror.StatementCompletionUnknown || slices.ContainsFunc(votes, func(v *command.Vote) bool { return !v.Yes() }) {
			t.Fatalf("statement %d: %+v, %v", i, votes, err)
		}
		if n := ValueOf(t, c, 1, 1000); n != int64(i)+1 {
			t.Fatalf("statement %d has counted to %d: %v", i, n, err)
		}
	}
}
