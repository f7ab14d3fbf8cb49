package pgwire

import (
	"testing"

	"github.com/ssmr/ssmr/internal/security/auth"
)

type rulesByDatabase struct {
	passwords
	rules map[string]*auth.Rule
}

func (r rulesByDatabase) Rule(c *auth.Client) (*auth.Rule, error) { return r.rules[c.Database], nil }

func TestDatabaseChangesDuringLogin(t *testing.T) {
	trust := &auth.Rule{Method: auth.Trust}
	access := rulesByDatabase{rules: map[string]*auth.Rule{"requested": trust, "alike": trust, "guarded": {Method: auth.Password}}}
	c := &conn{srv: &Server{cfg: Config{Access: access}}}
	for opened, want := range map[string]bool{"requested": true, "alike": true, "guarded": false, "unlisted": false} {
		if err := c.checkDatabase(auth.Client{Database: "requested"}, trust, opened); (err == nil) != want {
			t.Errorf("opening database %s returned %v, want success = %t", opened, err, want)
		}
	}
}
