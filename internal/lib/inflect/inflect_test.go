package inflect

import "testing"

func TestNamesKeyOf(t *testing.T) {
	for _, c := range []struct {
		column, table string
		want          bool
	}{
		{"account_id", "accounts", true},
		{"companyId", "Companies", true},
		{"person_id", "people", true},
		{"organization_id", "tracker_organization", true},
		{"account", "accounts", false},
		{"id", "accounts", false},
		{"bank_account_id", "accounts", false},
	} {
		if got := NamesKeyOf(c.column, c.table); got != c.want {
			t.Errorf("NamesKeyOf(%q, %q) = %v", c.column, c.table, got)
		}
	}
}
