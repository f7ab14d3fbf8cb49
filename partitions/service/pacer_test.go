package service

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// Steps run immediately if no other client writes, one at a time if another client has written recently, and with
// pauses if other commands keep arriving.
func TestStepPacing(t *testing.T) {
	const step = 4 * time.Millisecond
	p, now := &stepPacer{step: step}, time.Unix(1000, 0)
	for i, c := range []struct {
		later  time.Duration
		others uint64
		want   time.Duration
	}{
		{0, 0, 0}, {0, 0, 0},
		{0, 1, 0}, {0, 1, stepSpacing * step}, {0, 1, (stepSpacing + 1) * step}, {step, 1, (stepSpacing + 1) * step},
		{pacingWindow, 1, 0}, {0, 1, 0},
	} {
		now = now.Add(c.later)
		if got := p.reserve(now, c.others, stepSpacing); got != c.want {
			t.Errorf("step %d waits for %s, want %s", i, got, c.want)
		}
	}
	for others := range uint64(1000) {
		p.recordDuration(time.Hour)
		if got := p.reserve(now, others, stepSpacing); got > maxStepDelay || p.step > maxStepDuration {
			t.Fatalf("a step of %s waits for %s", p.step, got)
		}
	}
}

// Only the steps of large transactions are paced, and only after small commands. The wait ends when the statement
// is canceled.
func TestLargeTransactionStepsYield(t *testing.T) { bubble.Test(t, testLargeTransactionStepsYield) }

func testLargeTransactionStepsYield(t *testing.T) {
	ended, end := context.WithCancel(context.Background())
	end()
	for name, c := range map[string]struct {
		body  command.Body
		cost  time.Duration
		waits bool
	}{
		"staged":             {&command.Prepare{More: true}, minStepCost, true},
		"staged last":        {&command.Prepare{Continues: true}, minStepCost, true},
		"applied":            {&command.Finalize{Commit: make([]object.TransactionID, 1)}, minStepCost, true},
		"little staged":      {&command.Prepare{Continues: true}, minStepCost / 2, false},
		"whole":              {&command.Prepare{}, minStepCost, false},
		"many that are done": {&command.Finalize{Commit: make([]object.TransactionID, 100)}, minStepCost, false},
	} {
		a, g := new(logAdmission), new(queueGroup)
		a.pacer.next = time.Now().Add(time.Hour)
		if _, err := a.propose(ended, g, anyTerm, 1, nil, c.body, c.cost); err != nil {
			t.Errorf("%s, alone: %v", name, err)
		}
		enter(t, a, g, 1, &command.Write{})
		if _, err := a.propose(ended, g, anyTerm, 1, nil, c.body, c.cost); errors.Is(err, context.Canceled) != c.waits {
			t.Errorf("%s, concurrent with another: %v", name, err)
		}
	}
}
