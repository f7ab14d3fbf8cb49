package auth

import (
	"net/netip"
	"strings"
	"testing"
)

func TestFirstMatchingRuleWins(t *testing.T) {
	rules, err := Parse([]string{
		"# who may enter",
		"host all all 127.0.0.1/32 trust",
		"",
		`host "all",shop root 10.1.0.0/16 reject # not from the offices`,
		"hostssl sameuser all 10.0.0.0/8,fd00::/8 cert",
		"hostnossl all +staff 10.0.0.0/8 md5",
		"hostssl all ada,grace all scram-sha-256 clientcert=verify-ca",
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		address, user, database string
		encrypted               bool
		want                    Method // "" if no rule matches
	}{
		{"127.0.0.1", "anybody", "app", false, Trust},
		{"::ffff:127.0.0.1", "anybody", "app", false, Trust},
		{"127.0.0.2", "anybody", "app", false, ""},
		{"10.1.2.3", "root", "shop", true, Reject},
		{"10.1.2.3", "root", "all", true, Reject},
		{"10.1.2.3", "root", "app", true, ""},
		{"10.2.2.3", "eve", "eve", true, Certificate},
		{"fd00::5", "eve", "eve", true, Certificate},
		{"10.2.2.3", "eve", "eve", false, ""},
		{"10.2.2.3", "bob", "app", false, Password},
		{"8.8.8.8", "ada", "app", true, Password},
		{"8.8.8.8", "ada", "app", false, ""},
		{"8.8.8.8", "+staff", "app", true, ""},
	} {
		c := &Client{User: tt.user, Database: tt.database, Address: netip.MustParseAddr(tt.address), Encrypted: tt.encrypted,
			Member: func(role string) bool { return role == "staff" && tt.user == "bob" }}
		got := Method("")
		if r := rules.Match(c); r != nil {
			got = r.Method
		}
		if got != tt.want {
			t.Errorf("%+v: %q", tt, got)
		}
	}
}

func TestRulesThatTrustRemoteClients(t *testing.T) {
	for line, want := range map[string]bool{
		"host all all localhost trust":                   false,
		"host all all 127.0.0.0/8 trust":                 false,
		"host all all 127.0.0.0/7 trust":                 true,
		"host all all ::1/128 trust":                     false,
		"host all all ::/0 trust":                        true,
		"host all all all trust":                         true,
		"host all ada 10.0.0.0/8 trust":                  true,
		"host all all all scram-sha-256":                 false,
		"hostssl all all all trust clientcert=verify-ca": false,
		"host all all 127.0.0.1,10.0.0.1 trust":          true,
	} {
		rules, err := Parse([]string{line})
		if err != nil {
			t.Fatal(err)
		}
		if got := rules[0].TrustsRemoteClients(); got != want {
			t.Errorf("%s: %v", line, got)
		}
	}
}

func TestInvalidRuleErrors(t *testing.T) {
	for line, want := range map[string]string{
		"local all all trust":         "expected host|hostssl|hostnossl",
		"local all all all trust":     `"local" is not host`,
		"host all all 10.0.0 trust":   `address "10.0.0"`,
		"host all all all ldap":       `method "ldap"`,
		"host all all all cert map=x": `option "map=x"`,
		`host "all all all trust`:     "quote",
	} {
		if _, err := Parse([]string{line}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", line, err)
		}
	}
}

// A rule that rejects clients would protect nothing if its keyword were taken for a name.
func TestKeywordsAreNotNames(t *testing.T) {
	for _, rule := range []string{"host all @admins all reject", "host /^prod all all reject"} {
		if _, err := Parse([]string{rule}); err == nil {
			t.Errorf("%q was accepted", rule)
		}
	}
	rules, err := Parse([]string{"host samerole all all reject"})
	for database, want := range map[string]bool{"staff": true, "samerole": false} {
		c := &Client{User: "bob", Database: database, Member: func(role string) bool { return role == "staff" }}
		if got := rules.Match(c) != nil; got != want {
			t.Errorf("samerole matches database %s: %v (%v), want %v", database, got, err, want)
		}
	}
}
