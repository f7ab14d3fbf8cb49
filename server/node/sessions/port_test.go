package sessions

import (
	"testing"

	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// pg_isready waits only if it gets 57P03, and it has neither a password nor a certificate.
func TestStartingNodeRejectsOnlyAsStartingUp(t *testing.T) {
	for _, text := range []string{"host all all all cert", "host all all all reject", "host all bob all trust", "host all +staff all trust"} {
		rules, err := auth.Parse([]string{text})
		if err != nil {
			t.Fatal(err)
		}
		p := Port{cfg: Config{Rules: rules}}
		if _, err := p.Rule(&auth.Client{User: "ada"}); !pgerror.HasCode(err, pgerror.CannotConnectNow) {
			t.Errorf("%s: got %v, want 57P03", text, err)
		}
	}
}
