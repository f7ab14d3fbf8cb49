package main

import (
	"errors"
	"strings"
	"testing"
)

// TestLedgerCheck gives the checker one transaction, which runs from time 10 to 20 and adds 5 to an account.
func TestLedgerCheck(t *testing.T) {
	type read struct{ at, receipt, balance, orphans int64 }
	for _, c := range []struct {
		name    string
		outcome outcome
		reads   []read
		want    string
	}{
		{"committed", done, []read{{5, 0, 0, 0}, {12, 0, 0, 0}, {15, 1, 5, 0}, {30, 1, 5, 0}}, ""},
		{"rejected", rejected, []read{{30, 0, 0, 0}}, ""},
		{"unknown, commits late", unknown, []read{{30, 0, 0, 0}, {40, 1, 5, 0}}, ""},
		{"lost", done, []read{{30, 0, 0, 0}}, "acknowledged transaction is missing"},
		{"rejected but present", rejected, []read{{30, 1, 5, 0}}, "rejected transaction has committed"},
		{"early", done, []read{{5, 1, 5, 0}}, "before it began"},
		{"disappears", unknown, []read{{30, 1, 5, 0}, {40, 0, 0, 0}}, "earlier audit found"},
		{"only the receipt", unknown, []read{{30, 1, 0, 0}}, "account 7 is 0"},
		{"only the write", unknown, []read{{30, 0, 5, 0}}, "account 7 is 5"},
		{"repeated", done, []read{{30, 1, 10, 0}}, "account 7 is 10"},
		{"broken invariant", done, []read{{30, 1, 5, 1}}, "orphan 1 is 1"},
	} {
		l := &ledger{transactions: []*ledgerTransaction{{
			result:     result{outcome: c.outcome, call: 10, returned: 20, err: errors.New("failed")},
			statements: []ledgerStatement{statement("").adding(receiptKind, 0, 1).adding("account", 7, 5)},
		}}}
		for _, r := range c.reads {
			l.addAudit(audit{result: result{call: r.at, returned: r.at + 1},
				values: map[measure]int64{{receiptKind, 0}: r.receipt, {"account", 7}: r.balance, {"orphan", 1}: r.orphans}})
		}
		var v verdict
		var got strings.Builder
		l.check(&v)
		if v.print(&got); (v.total == 0) != (c.want == "") || !strings.Contains(got.String(), c.want) {
			t.Errorf("%s: got %s, want %q", c.name, &got, c.want)
		}
	}
}
