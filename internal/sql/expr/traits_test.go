package expr

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// visited is a node that counts how often a traversal asks for its children.
type visited struct {
	Expr
	walks *int
}

func (v visited) children() []Expr { *v.walks++; return nil }

// The properties that the planner queries repeatedly are available at the root of an expression, without a
// traversal.
func TestPropertiesNeedNoTraversal(t *testing.T) {
	walks := 0
	leaf := visited{NewColumn(0, datum.Bool, "b"), &walks}
	x := must(NewNot(must(NewOr(leaf, leaf))))
	if HasColumns(x) || HasParams(x) || HasSubquery(x) || NeedsSession(x) || HasVolatileSessionCall(x) || NeedsSessionByRow(x) ||
		VolatilityOf(x) != Immutable || must(Fold(x)) != x || must(ParameterizeSession(nil, x, nil)) != x || walks > 0 {
		t.Errorf("%d walks", walks)
	}
}

// Operations on an expression with many arguments fail or stop early when their context is canceled.
func TestLongExpressionsAreCancelable(t *testing.T) {
	const many = 50_000
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	n, one := NewColumn(0, datum.Int4, "n"), NewConst(datum.NewInt(1), datum.Int4)
	list := slices.Repeat([]Expr{one}, many)
	in := must(NewIn(t.Context(), n, list, false))
	if part, all := len(AppendInterruptible(ended, nil, in)), len(Append(nil, in)); part > all/2 {
		t.Errorf("%d of %d bytes were encoded", part, all)
	}
	if _, err := NewCaseInterruptible(ended, n, []When{{one, one}}, nil); err == nil {
		t.Error("CASE was built despite cancellation")
	}
	if _, _, err := DecodeAggregate(ended, AppendAggregate(t.Context(), nil, must(NewAggregate("bool_or", false, []Expr{in}, nil, false, nil)))); err == nil {
		t.Error("an aggregate was decoded despite cancellation")
	}
	if _, err := (&ConstantFolder{Interrupt: ended}).Fold(must(NewOperator("+", one, one))); err == nil {
		t.Error("a sum was folded despite cancellation")
	}
	for _, x := range []Expr{in, NewString(strings.Repeat("x", 2*excerptBytes))} {
		if text := Excerpt(x); len(text) > excerptBytes+100 || !strings.HasSuffix(text, "...") {
			t.Errorf("an excerpt has %d bytes", len(text))
		}
	}
}

// Copying the name for each embedded quote would take hours for a name of several megabytes.
func TestQuotedNameIsNotCopiedForEachQuote(t *testing.T) {
	text := `"` + strings.Repeat(`a""`, 1000) + `" .b`
	allocations := testing.AllocsPerRun(1, func() {
		if name, rest, ok := CutIdent(text, "."); len(name) != 2000 || rest != ".b" || !ok {
			t.Errorf("a name of %d bytes before %q", len(name), rest)
		}
	})
	if allocations > 10 {
		t.Errorf("%v allocations", allocations)
	}
}
