package pgcatalog

import (
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// TestHBAFileRules checks that pg_hba_file_rules splits rules into columns as PostgreSQL does.
func TestHBAFileRules(t *testing.T) {
	s := testSource(t)
	var err error
	if s.Access, err = auth.Parse([]string{`hostssl shop,"a b" +staff 10.0.0.0/12,fe80::/16 scram-sha-256 clientcert=verify-ca`, "host all all all reject"}); err != nil {
		t.Fatal(err)
	}
	view := Lookup("pg_catalog", "pg_hba_file_rules")
	var got []string
	for row, err := range s.Rows(t.Context(), &Scan{Table: view}) {
		if err != nil {
			t.Fatal(err)
		}
		shown := make([]string, len(row))
		for i, v := range row {
			if !v.IsNull() {
				shown[i] = string(datum.AppendText(nil, v, view.Columns[i].Type, &datum.Format{}))
			}
		}
		got = append(got, strings.Join(shown, "|"))
	}
	want := []string{
		`1|hostssl|{shop,"a b"}|{+staff}|10.0.0.0|255.240.0.0|scram-sha-256|{clientcert=verify-ca}|`,
		`1|hostssl|{shop,"a b"}|{+staff}|fe80::|ffff::|scram-sha-256|{clientcert=verify-ca}|`,
		`2|host|{all}|{all}|all||reject||`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
