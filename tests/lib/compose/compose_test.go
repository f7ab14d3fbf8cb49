package compose

import (
	"slices"
	"strings"
	"testing"
)

func TestSeedAndNumberFixTheStatement(t *testing.T) {
	first, again, other := NewSchema(1), NewSchema(1), NewSchema(2)
	if !slices.Equal(first.Script(SSMR), again.Script(SSMR)) {
		t.Error("the same seed gave two schemas")
	}
	for n := range 200 {
		got := first.Statement(n).String()
		if want := again.Statement(n).String(); got != want {
			t.Fatalf("statement %d is\n%s\nand then\n%s", n, got, want)
		}
		if got == other.Statement(n).String() {
			t.Fatalf("statement %d is the same for two seeds:\n%s", n, got)
		}
	}
}

func TestEveryCarrierMeetsEveryKindOfStatement(t *testing.T) {
	type pair struct {
		carrier Carrier
		text    string
	}
	kinds := []string{"INSERT INTO", "DO UPDATE", "DELETE FROM", "MERGE INTO", "RETURNING", "AS (UPDATE", "FROM large", "LATERAL", "note("}
	seen := map[pair]bool{}
	schema := NewSchema(1)
	for n := range 3000 {
		st := schema.Statement(n)
		text := st.SQL()
		for _, kind := range kinds {
			if strings.Contains(text, kind) {
				seen[pair{st.Carrier, kind}] = true
			}
		}
	}
	for _, carrier := range []Carrier{Simple, Prepared, SQLFunction, PLpgSQLFunction, Explain, ExplainAnalyze} {
		for _, kind := range kinds {
			if !seen[pair{carrier, kind}] {
				t.Errorf("no statement with %q has the carrier %s", kind, carrier)
			}
		}
	}
}

func TestReduceKeepsOnlyWhatFails(t *testing.T) {
	fails := func(st *Statement) bool { return strings.Contains(st.SQL(), "NOT EXISTS") }
	schema := NewSchema(1)
	before, after := 0, 0
	for n := range 300 {
		st := schema.Statement(n)
		if !fails(st) || st.Carrier == Explain { // running it could have an undefined outcome
			continue
		}
		original := st.String()
		reduced := Reduce(st, fails)
		if !fails(reduced) || reduced.Carrier != Simple || reduced.Transaction != Autocommit || len(reduced.executions) != 1 {
			t.Errorf("reduced\n%s\nto\n%s\nwant one simple statement with NOT EXISTS", st, reduced)
		}
		if st.String() != original {
			t.Errorf("Reduce changed its argument to\n%s", st)
		}
		before += len(st.SQL())
		after += len(reduced.SQL())
	}
	if before == 0 || after > before/2 {
		t.Errorf("reduced %d bytes to %d, want at most half", before, after)
	}
}

func TestDiff(t *testing.T) {
	st := &Statement{errors: []string{uniqueViolation, raiseException}}
	for _, c := range []struct {
		name      string
		got, want Result
		differs   bool
	}{
		{"messages", Result{Code: uniqueViolation, Message: "a"}, Result{Code: uniqueViolation, Message: "b"}, false},
		{"errors of different rows", Result{Code: uniqueViolation}, Result{Code: raiseException}, false},
		{"another error", Result{Code: "XX000"}, Result{Code: raiseException}, true},
		{"a missing error", Result{}, Result{Code: raiseException}, true},
		{"a duplicate row", Result{Rows: []string{"1", "1"}}, Result{Rows: []string{"1"}}, true},
		{"the order of rows", Result{Rows: []string{"2", "1"}}, Result{Rows: []string{"1", "2"}}, true},
		{"tags", Result{Tag: "DELETE 1"}, Result{Tag: "DELETE 2"}, true},
		{"a write despite an error", Result{Code: raiseException, Changes: []string{"+journal"}}, Result{Code: raiseException}, true},
		{"a write despite a rollback", Result{AfterRollback: []string{"+journal"}}, Result{}, true},
	} {
		if difference := st.Diff(Outcome{c.got}, Outcome{c.want}); (difference != "") != c.differs {
			t.Errorf("%s: got the difference %q, want one: %t", c.name, difference, c.differs)
		}
	}
}
