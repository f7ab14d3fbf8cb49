package scans

import (
	"context"
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

func TestRecordingReadsIsCancelable(t *testing.T) {
	cause := errors.New("canceled")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(cause)
	const count = 1000
	read := pointReadRows{tx: &txn.Transaction{}, answers: []readResponse{{
		batch: routing.Batch{Items: make([]int, count), More: true}, chunk: &command.ReadChunk{Revisions: make([]object.Revision, count)},
	}}}
	read.Items = []routing.Item{{OwnWrite: true}}
	if err := read.noteReads(ctx); !errors.Is(err, cause) {
		t.Errorf("got %v, want %v", err, cause)
	}
}
