package dialect

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// TestGoldenTrees parses statements and compares their trees with golden files. The expected results were checked
// against PostgreSQL 15 for operator precedence, and for syntax errors and their positions.
//
// Rewrite the files with -rewrite and review the diff.
func TestGoldenTrees(t *testing.T) {
	statements := 0
	datadriven.Walk(t, "testdata/trees", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			statements++
			if d.Cmd != "parse" {
				t.Fatalf("unknown command %q", d.Cmd)
			}
			stmt, err := Parse(context.Background(), d.Input)
			if err != nil {
				return describeError(t, err) + "\n"
			}
			if stmt == nil {
				return "nothing\n"
			}
			checkPositions(t, d.Input, stmt)
			return dump(stmt) + "\n"
		})
	})
	if statements < 800 {
		t.Errorf("only %d statements", statements)
	}
}

func describeError(t *testing.T, err error) string {
	t.Helper()
	var e *pgerror.Error
	if !errors.As(err, &e) {
		t.Fatalf("not a client error: %v", err)
	}
	s := fmt.Sprintf("%s at %d: %s", e.Code, e.Position, e.Message)
	if e.Detail != "" {
		s += "\n  detail: " + e.Detail
	}
	if e.Hint != "" {
		s += "\n  hint: " + e.Hint
	}
	return s
}

const spacing = "/* ü -- /* */ ' */ "

// Comments and white space between tokens do not change the tree.
func TestSpacing(t *testing.T) {
	for _, sql := range corpus(t) {
		stmt, err := Parse(context.Background(), sql)
		if err != nil || stmt == nil {
			continue
		}
		toks, err := lexer.ScanStatement(context.Background(), sql)
		if err != nil {
			t.Fatal(err)
		}
		var b strings.Builder
		for i, tok := range toks {
			b.WriteString(spacing)
			if i > 0 && tok.Kind == lexer.KindString && toks[i-1].IsWord("nchar") {
				b.Reset() // N'..' is two tokens, but they must stay adjacent
				b.WriteString(sql[:tok.Start])
			}
			b.WriteString(sql[tok.Start:tok.End])
		}
		spaced, err := Parse(context.Background(), b.String())
		if err != nil {
			t.Errorf("%s: with comments: %v", sql, err)
			continue
		}
		if got, want := dumpWithoutPositions(spaced), dumpWithoutPositions(stmt); got != want {
			t.Errorf("%s: with comments:\n%s\nwithout:\n%s", sql, got, want)
		}
	}
}

// A text with only white space, comments and semicolons yields no statement and no error.
func TestParseEmptyInput(t *testing.T) {
	for _, text := range []string{"", " ", ";", " ; ;; ", "-- ping", "/* a /* b */ */", "\t\n\r\f"} {
		if stmt, err := Parse(context.Background(), text); stmt != nil || err != nil {
			t.Errorf("%q: %v, %v", text, stmt, err)
		}
	}
}

// An unsupported feature is rejected with an error that names it, not with a syntax error.
func TestUnsupported(t *testing.T) {
	for text, want := range map[string]string{
		"create partition 3":                  "CREATE PARTITION",
		"copy t (a, b) from '/etc/passwd'":    "COPY FROM a file",
		"copy t to program 'cat'":             "COPY with a program",
		"comment on language sql is 'x'":      "COMMENT ON LANGUAGE",
		"grant set on parameter s to joe":     "GRANT ON PARAMETER",
		"revoke all on language sql from joe": "REVOKE ON LANGUAGE",
		"prepare transaction 'x'":             "PREPARE TRANSACTION",
	} {
		stmt, err := Parse(context.Background(), text)
		if err != nil {
			if e := pgerror.As(err); e.Code != pgerror.FeatureNotSupported || !strings.HasPrefix(e.Message, want+" ") {
				t.Errorf("%s: %v", text, err)
			}
			continue
		}
		if u, ok := stmt.(*ast.Unsupported); !ok || u.What != want {
			t.Errorf("%s: %#v", text, stmt)
		}
	}
}
