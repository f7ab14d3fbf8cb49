package expr

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Spend checks Interrupt after every WorkPerCheck units, regardless of the size of each charge. After an interrupt,
// all later calls of Spend fail.
func TestSpendChecksInterrupt(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	env := &Env{Env: sqlfn.Env{Interrupt: ctx}}
	for range 10 {
		if err := env.Spend(sqlfn.WorkPerCheck / 3); err != nil {
			t.Fatal(err)
		}
	}
	cancel()
	spent := int64(0)
	for ; spent <= 2*sqlfn.WorkPerCheck; spent += sqlfn.WorkPerCheck / 8 {
		if err := env.Spend(sqlfn.WorkPerCheck / 8); err != nil {
			break
		}
	}
	if spent > sqlfn.WorkPerCheck {
		t.Errorf("%d units were spent after the cancel", spent)
	}
	for range 3 {
		if err := env.Spend(1); !errors.Is(err, context.Canceled) {
			t.Errorf("after the cancel: %v", err)
		}
	}
}

// LimitWork allows exactly the given number of units, regardless of the size of each charge, because all replicas
// must reach the limit at the same point.
func TestLimitWorkIsExact(t *testing.T) {
	for _, piece := range []int64{1, 7, sqlfn.WorkPerCheck - 1, sqlfn.WorkPerCheck, 3 * sqlfn.WorkPerCheck} {
		env := &Env{}
		const limit = 10*sqlfn.WorkPerCheck + 5
		env.LimitWork(limit)
		spent := int64(0)
		for ; spent+piece <= limit; spent += piece {
			if err := env.Spend(piece); err != nil {
				t.Fatalf("in pieces of %d: %v after %d of %d", piece, err, spent, int64(limit))
			}
		}
		for range 2 {
			wantState(t, "over the limit", env.Spend(piece), "54000")
		}
		env.LimitWork(0)
		if err := env.Spend(100 * limit); err != nil {
			t.Error("without a limit:", err)
		}
	}
}

// These functions check Interrupt while they process a long argument, not only before and after.
func TestLongArgumentsAreInterruptible(t *testing.T) {
	const n = 64 * sqlfn.PieceBytes
	text, bits := datum.NewText(strings.Repeat("a", n)), datum.NewByteString(strings.Repeat("1", n))
	folded := datum.NewCIText(strings.Repeat("É", n))
	for _, c := range []struct {
		name  string
		types []datum.Type
		args  []datum.Datum
	}{
		{"show_trgm", []datum.Type{datum.Text}, []datum.Datum{text}},
		{"textlike", []datum.Type{datum.Text, datum.Text}, []datum.Datum{datum.NewText(""), datum.NewText("_" + strings.Repeat(`\a`, n))}},
		{"bitand", []datum.Type{datum.Bit, datum.Bit}, []datum.Datum{bits, bits}},
		{"set_byte", []datum.Type{datum.Bytea, datum.Int4, datum.Int4}, []datum.Datum{bits, datum.NewInt(1), datum.NewInt(1)}},
		{"citext_larger", []datum.Type{datum.CIText, datum.CIText}, []datum.Datum{folded, datum.NewCIText(strings.Repeat("é", n))}},
	} {
		var params []Expr
		for i, typ := range c.types {
			params = append(params, NewParam(i, typ))
		}
		call, err := NewFunction(c.name, params...)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := call.Eval(&Env{Params: c.args, Env: sqlfn.Env{Interrupt: &stopper{looks: 8}}}); !errors.Is(err, errStopped) {
			t.Errorf("%s was not interrupted: %v", c.name, err)
		}
	}
}

// Arithmetic on long numerics runs in a separate goroutine. The result is unchanged, and an interrupt takes effect
// without waiting for it.
func TestLongNumericArithmeticRunsDetached(t *testing.T) {
	square, _ := datum.ParseText("4e60000", datum.Numeric, nil)
	root, _ := datum.ParseText("2e30000", datum.Numeric, nil)
	call, err := NewFunction("sqrt", NewParam(0, datum.Numeric))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := call.Eval(&Env{Params: []datum.Datum{square}, Env: sqlfn.Env{Interrupt: t.Context()}}); err != nil || !datum.Equal(got, root) {
		t.Errorf("the square root differs: %v", err)
	}
	if _, err := call.Eval(&Env{Params: []datum.Datum{square}, Env: sqlfn.Env{Interrupt: &stopper{looks: 1}}}); !errors.Is(err, errStopped) {
		t.Errorf("was not interrupted: %v", err)
	}
}

func wantState(t *testing.T, what string, err error, state string) {
	t.Helper()
	var e *pgerror.Error
	if !errors.As(err, &e) || string(e.Code) != state {
		t.Errorf("%s: %v, want SQLSTATE %s", what, err, state)
	}
}
