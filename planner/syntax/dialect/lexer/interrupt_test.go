package lexer_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// cancelAfterChecks is a context that is canceled after a given number of calls to Err.
type cancelAfterChecks struct {
	context.Context
	asked, allowed int
}

func (c *cancelAfterChecks) Err() error {
	if c.asked++; c.asked > c.allowed {
		return context.Canceled
	}
	return nil
}

// The lexer checks for cancellation inside long tokens. Wherever it is canceled, it returns no result for the
// partial input.
func TestLongTokensAreCancelable(t *testing.T) {
	const long = 32 * lexer.CancelCheckBytes
	many := func(s string) string { return strings.Repeat(s, long/len(s)) }
	for name, rest := range map[string]string{
		"text": "'" + many("ä") + "'", "quotes": "'" + many("''") + "'", "escapes": "E'" + many(`\n`) + "'",
		"unicode": "U&'" + many(`\0041`) + "'", "uescape": "U&'a!0041' " + many(" ") + "UESCAPE '!'",
		"dollars": "$a$" + many("$b") + "$a$", "bits": "B'" + many("1") + "'", "pieces": many("'a'\n"),
		"name": many("X"), "quoted name": `"` + many(`""`) + `"`, "digits": many("1"), "operator": many("@") + " 1",
		"blanks": many(" ") + "1", "line": "1 --" + many("x"), "comment": "1 /*" + many("x") + "*/", "comments": many("/**/") + "1",
		"tokens": many("1,") + "1",
	} {
		sql := "SELECT " + rest
		for how, read := range map[string]func(context.Context) error{
			"Parse": func(ctx context.Context) error { _, err := dialect.Parse(ctx, sql); return err },
			"Split": func(ctx context.Context) error { _, err := lexer.Split(ctx, sql+";"); return err },
			"Normalize": func(ctx context.Context) error {
				if _, id := lexer.Normalize(ctx, sql, 100); id == 0 {
					return context.Canceled
				}
				return nil
			},
		} {
			all := &cancelAfterChecks{Context: t.Context(), allowed: 1 << 30}
			if err := read(all); err != nil || all.asked < 4 || all.asked < long/lexer.CancelCheckBytes-1 && name != "tokens" {
				t.Errorf("%s of %s: %d looks; error: %v", how, name, all.asked, err)
			}
			for allowed := all.asked - 1; allowed >= 0; allowed -= 1 + all.asked/8 {
				ctx := &cancelAfterChecks{Context: t.Context(), allowed: allowed}
				if err := read(ctx); !errors.Is(err, context.Canceled) || ctx.asked > allowed+8 {
					t.Errorf("%s of %s: canceled after %d of %d checks: got %.80v after %d checks", how, name, allowed, all.asked, err, ctx.asked)
				}
			}
		}
	}
}

// A token is scanned correctly if it crosses a position at which the lexer checks for cancellation.
func TestTokensAcrossCancellationChecks(t *testing.T) {
	for _, border := range []int{lexer.CancelCheckBytes, 16 * lexer.CancelCheckBytes} {
		for n := border - 24; n < border+24; n++ {
			text := strings.Repeat("x", n) + "𝄞'"
			for _, literal := range []string{"$tag$" + text + "$tag$", "'" + text + "''", "E'" + text + "''"} {
				stmt, err := dialect.Parse(t.Context(), "SELECT "+literal+", 1")
				if err != nil {
					t.Fatalf("%.5s of %d bytes: %.80v", literal, n, err)
				}
				items := stmt.(*ast.Select).Items
				if items[0].Expr.(*ast.Literal).Text != text || items[1].Expr.Position() != len("SELECT , 1")+len(literal)-3 {
					t.Fatalf("%.5s of %d bytes was scanned incorrectly", literal, n)
				}
			}
		}
	}
}
