package commit_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/commit"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
)

type handler = func(context.Context, object.NodeID, []byte) ([]byte, error)

// scriptedLeader is a Network whose leader answers commands from a script. Each command takes step.
type scriptedLeader struct {
	rpc.Network
	step     time.Duration
	script   func(call int64) *command.Result // calls are numbered from 1
	commands atomic.Int64
	handlers map[uint16]handler
}

func (*scriptedLeader) Node() object.NodeID { return "client" }

func (l *scriptedLeader) Handle(method uint16, h handler) { l.handlers[method] = h }

func (l *scriptedLeader) Call(ctx context.Context, _ object.NodeID, method uint16, req []byte) ([]byte, error) {
	if h := l.handlers[method]; h != nil {
		return h(ctx, l.Node(), req)
	}
	return nil, nil
}

func (l *scriptedLeader) execute(context.Context, object.NodeID, []byte) ([]byte, error) {
	time.Sleep(l.step)
	return command.AppendOutcome(nil, l.script(l.commands.Add(1))), nil
}

// A write whose evaluation is stale is retried until the retry budget is used up.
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
		{"few slow attempts", time.Hour, map[int64]*command.Result{retry.Rounds + 1: done}, retry.Rounds + 1, ""},
		{"each batch has its own bound", time.Hour, map[int64]*command.Result{12: batch, 24: done}, 24, ""},
		{"time limit", retry.Limit / 20, nil, 21, pgerror.SerializationFailure},
		{"retry count", time.Hour, nil, retry.Rounds + 2, pgerror.SerializationFailure},
		{"after a partial write", time.Hour, map[int64]*command.Result{1: batch}, retry.Rounds + 3, pgerror.StatementCompletionUnknown},
	} {
		bubble.Run(t, test.name, func(t *testing.T) {
			leader := &scriptedLeader{handlers: make(map[uint16]handler), step: test.step, script: func(call int64) *command.Result {
				if result, ok := test.results[call]; ok {
					return result
				}
				return stale
			}}
			rpc.WaitReportingNetwork{Network: leader}.Handle(rpc.MethodExecute, leader.execute)
			c := Must(partitions.NewClient(client.Config{Incarnation: 1, Replicas: func(object.PartitionID) []object.NodeID {
				return []object.NodeID{"leader"}
			}}, leader, nil))
			defer c.Close()
			result, err := c.Write(t.Context(), 1, IncrementOf(1))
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
