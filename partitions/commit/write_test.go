package commit_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/commit"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// scriptedLeader is a Network whose leader answers commands from a script. It is also a Clock, which advances by
// step with every command.
type scriptedLeader struct {
	rpc.Network
	step     time.Duration
	script   func(call int64) *command.Result // calls are numbered from 1
	commands atomic.Int64
}

func (*scriptedLeader) Node() object.NodeID { return "client" }

func (*scriptedLeader) Handle(uint16, func(context.Context, object.NodeID, []byte) ([]byte, error)) {}

func (l *scriptedLeader) Call(_ context.Context, _ object.NodeID, method uint16, _ []byte) ([]byte, error) {
	if method != rpc.MethodExecute {
		return nil, nil
	}
	return command.AppendOutcome(nil, l.script(l.commands.Add(1))), nil
}

func (l *scriptedLeader) Now() time.Time {
	return time.Unix(1, 0).Add(time.Duration(l.commands.Load()) * l.step)
}

// A write whose evaluation is stale is retried until both the retry count and the time limit are used up.
func TestReevaluationIsBounded(t *testing.T) {
	stale := &command.Result{Rejection: &command.Rejection{Reason: command.EvaluationStale}}
	done := &command.Result{Affected: 1}
	batch := &command.Result{Affected: 1, Rest: ScanRead().Spans}
	for _, test := range []struct {
		name     string
		step     time.Duration
		results  map[int64]*command.Result // all other calls are rejected as stale
		commands int64
		code     string
	}{
		{"many quick attempts", time.Second, map[int64]*command.Result{25: done}, 25, ""},
		{"few slow attempts", time.Hour, map[int64]*command.Result{commit.MinReevaluations + 1: done}, commit.MinReevaluations + 1, ""},
		{"each batch has its own bound", time.Hour, map[int64]*command.Result{12: batch, 24: done}, 24, ""},
		{"time limit", client.RetryTimeout / 20, nil, 22, pgerror.SerializationFailure},
		{"retry count", time.Hour, nil, commit.MinReevaluations + 1, pgerror.SerializationFailure},
		{"after a partial write", time.Hour, map[int64]*command.Result{1: batch}, commit.MinReevaluations + 2, pgerror.StatementCompletionUnknown},
	} {
		bubble.Run(t, test.name, func(t *testing.T) {
			leader := &scriptedLeader{step: test.step, script: func(call int64) *command.Result {
				if result, ok := test.results[call]; ok {
					return result
				}
				return stale
			}}
			c := Must(partitions.NewClient(client.Config{Incarnation: 1, Clock: leader, Replicas: func(object.PartitionID) []object.NodeID {
				return []object.NodeID{"leader"}
			}}, leader, nil))
			defer c.Close()
			result, err := c.Write(TestContext(t), 1, IncrementOf(1))
			if test.code == "" {
				if err != nil || result.Err != nil || result.Rejection != nil {
					t.Errorf("got %+v, %v; want success", result, err)
				}
			} else if !errors.Is(err, commit.ErrEvaluationStale) || pgerror.As(err).Code != test.code {
				t.Errorf("got %v; want SQLSTATE %s", err, test.code)
			}
			if got := leader.commands.Load(); got != test.commands {
				t.Errorf("sent %d commands; want %d", got, test.commands)
			}
		})
	}
}
