package execute_test

import (
	"context"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// rejectingPartitions rejects the next few transactions; the times field counts them down. The first participant votes no with
// the given reason, and the others report Aborted.
type rejectingPartitions struct {
	txn.Partitions
	reason command.RejectionReason
	times  int
}

func (r *rejectingPartitions) Transact(ctx context.Context, t *command.Transaction) ([]*command.Vote, error) {
	if r.times == 0 {
		return r.Partitions.Transact(ctx, t)
	}
	votes := make([]*command.Vote, len(t.Parts))
	for i := range votes {
		votes[i] = &command.Vote{Rejection: &command.Rejection{Reason: command.Aborted}}
	}
	votes[0].Rejection.Reason = r.reason
	r.times--
	return votes, nil
}

// TestTransientRejectionsAreRetried checks that transient rejections are retried. A rejection that only waits for another
// transaction to commit or abort is not limited by retry.Rounds.
func TestTransientRejectionsAreRetried(t *testing.T) {
	bubble.Test(t, testTransientRejectionsAreRetried)
}

func testTransientRejectionsAreRetried(t *testing.T) {
	for reason, times := range map[command.RejectionReason]int{
		command.Busy: 1, command.Locked: 1, command.RowLocked: 1, command.Aborted: 1, command.Cancelled: 1, command.EvaluationStale: 1,
		command.NotArrived: 5 * retry.Rounds,
	} {
		b := newBank(t, "chosen")
		deps := b.w.Dependencies()
		partitions := &rejectingPartitions{Partitions: deps.Partitions}
		deps.Partitions = partitions
		x, err := execute.New(execute.Config{}, deps)
		if err != nil {
			t.Fatal(err)
		}
		b.x = x
		tx := x.Begin(txn.Options{})
		b.must(tx, "UPDATE a SET n = n - 1 WHERE id = 1")
		b.must(tx, "UPDATE a SET n = n + 1 WHERE id = 2")
		partitions.reason, partitions.times = reason, times
		if err := tx.Commit(context.Background()); err != nil {
			t.Errorf("rejected for reason %d: %v", reason, err)
		}
		if n := b.must(nil, "SELECT n FROM a WHERE id = 2"); n != "101" {
			t.Errorf("reason %d: %s", reason, n)
		}
	}
}

// orderedRejections makes each participant of a commit reject one attempt, in which the others are not asked.
type orderedRejections struct {
	txn.Partitions
	rejected int
	wasted   int // earlier attempts, which all participants abort
}

func (r *orderedRejections) Transact(ctx context.Context, t *command.Transaction) ([]*command.Vote, error) {
	if r.rejected == len(t.Parts) {
		return r.Partitions.Transact(ctx, t)
	}
	votes := make([]*command.Vote, len(t.Parts))
	for i := range votes {
		votes[i] = &command.Vote{Rejection: &command.Rejection{Reason: command.Aborted}}
	}
	if r.wasted < retry.Rounds {
		r.wasted++
		return votes, nil
	}
	votes[r.rejected].Rejection.Reason = command.Busy
	r.rejected++
	return votes, nil
}

func TestEachParticipantMayRejectARound(t *testing.T) {
	bubble.Test(t, testEachParticipantMayRejectARound)
}

func testEachParticipantMayRejectARound(t *testing.T) {
	b := newBank(t, "chosen")
	deps := b.w.Dependencies()
	partitions := &orderedRejections{Partitions: deps.Partitions}
	deps.Partitions = partitions
	var err error
	if b.x, err = execute.New(execute.Config{}, deps); err != nil {
		t.Fatal(err)
	}
	tx := b.x.Begin(txn.Options{})
	b.must(tx, "UPDATE a SET n = n + 1")
	if err := tx.Commit(t.Context()); err != nil || partitions.rejected < 2 {
		t.Errorf("the commit returned %v after %d rejections, want success after at least 2", err, partitions.rejected)
	}
}
