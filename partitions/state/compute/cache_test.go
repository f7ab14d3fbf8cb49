package compute

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// cancelAfterChecks is a context that is canceled after a given number of calls to Err.
type cancelAfterChecks struct {
	context.Context
	left int
}

func (c *cancelAfterChecks) Err() error {
	if c.left--; c.left < 0 {
		return context.Canceled
	}
	return nil
}

// A large expression is decoded only once. Canceling the statement stops the decoding, and also stops the wait for
// another statement's decoding.
func TestLargeExpressionIsDecodedOnce(t *testing.T) {
	program := largeProgram(t, 20_000)
	c := NewExprCache(8, nil)
	if _, err := c.Borrow(&cancelAfterChecks{t.Context(), 5}, program); !errors.Is(err, context.Canceled) {
		t.Errorf("a statement canceled during decoding: %v", err)
	}
	if young, _ := c.find(program); young != nil {
		t.Error("decoding was not canceled")
	}
	ended, end := context.WithCancel(t.Context())
	end()
	c.loading <- struct{}{}
	if _, err := c.Borrow(ended, program); !errors.Is(err, context.Canceled) {
		t.Errorf("a statement canceled while waiting: %v", err)
	}
	<-c.loading
	if _, err := c.Borrow(t.Context(), program); err != nil {
		t.Fatal(err)
	}
	loaded, _ := c.find(program)
	if got, failure := c.Get(program); got == nil || got != loaded {
		t.Errorf("the expression was decoded again: %v", failure)
	}
}

func largeProgram(t *testing.T, n int) []byte {
	terms := make([]expr.Expr, n)
	for i := range terms {
		terms[i] = expr.NewColumn(i%100, datum.Bool, "b")
	}
	filter, err := expr.NewOr(terms...)
	if err != nil {
		t.Fatal(err)
	}
	return command.EncodePushdownExpr(&command.PushdownExpr{Filter: filter})
}

// A large expression counts against the memory budget while it is in use, once for all of its users. The memory
// that stays in the cache afterwards is bounded.
func TestLargeExpressionMemoryAccounting(t *testing.T) {
	budget := memory.New(memory.Config{Bytes: 3 * maxGenerationBytes, Timeout: time.Millisecond})
	c := NewExprCache(1000, budget)
	program := largeProgram(t, maxGenerationBytes/nodeBytes)
	first, err := c.Borrow(t.Context(), program)
	taken := budget.Taken()
	if err != nil || taken < maxGenerationBytes {
		t.Fatalf("%d bytes are reserved: %v", taken, err)
	}
	second, err := c.Borrow(t.Context(), program)
	if err != nil || budget.Taken() != taken {
		t.Fatalf("%d bytes are reserved for two users, %d for one: %v", budget.Taken(), taken, err)
	}
	if _, err := c.Borrow(t.Context(), largeProgram(t, maxGenerationBytes/nodeBytes+1)); err == nil || pgerror.From(err).Code != pgerror.OutOfMemory {
		t.Errorf("one more: %v, want 53200", err)
	}
	first.Return()
	if got, _ := c.Get(program); got != second.prog {
		t.Error("an expression in use was decoded again")
	}
	second.Return()
	if young, old := c.find(program); young != nil || old != nil || budget.Taken() != 0 {
		t.Errorf("the expression was retained after use; %d bytes are reserved", budget.Taken())
	}
	for i := range 5 {
		_, _ = c.Get(largeProgram(t, maxGenerationBytes/nodeBytes/2+i))
	}
	kept := 0
	for range c.decoded.All() {
		kept++
	}
	if kept != 2 {
		t.Errorf("%d programs of half a generation each are cached", kept)
	}
}
