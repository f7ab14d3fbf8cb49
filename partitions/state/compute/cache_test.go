package compute

import (
	"context"
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
)

// endsAt is a context that ends when it has been asked so often.
type endsAt struct {
	context.Context
	left int
}

func (c *endsAt) Err() error {
	if c.left--; c.left < 0 {
		return context.Canceled
	}
	return nil
}

// TestLargeProgramsAreLoaded holds that the decoding of a large program ends with its statement, also while it waits for another
// one's, and is done once.
func TestLargeProgramsAreLoaded(t *testing.T) {
	terms := make([]expr.Expr, 20_000)
	for i := range terms {
		terms[i] = expr.NewColumn(i%100, datum.Bool, "b")
	}
	filter, err := expr.NewOr(terms...)
	if err != nil {
		t.Fatal(err)
	}
	program := command.AppendProgram(nil, &command.Program{Filter: filter})
	c := NewCache(8)
	if err := c.Load(&endsAt{t.Context(), 5}, program); !errors.Is(err, context.Canceled) {
		t.Errorf("a statement that ends meanwhile: %v", err)
	}
	if young, _ := c.find(program); young != nil {
		t.Error("it was decoded to its end")
	}
	ended, end := context.WithCancel(t.Context())
	end()
	c.loading <- struct{}{}
	if err := c.Load(ended, program); !errors.Is(err, context.Canceled) {
		t.Errorf("a statement that ends while it waits: %v", err)
	}
	<-c.loading
	if err := c.Load(t.Context(), program); err != nil {
		t.Fatal(err)
	}
	loaded, _ := c.find(program)
	if got, failure := c.Get(program); got == nil || got != loaded {
		t.Errorf("it is decoded again: %v", failure)
	}
}
