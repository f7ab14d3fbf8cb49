package rowlocks

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
)

func TestConflictingGrantFailsBothCommits(t *testing.T) {
	violations := 0
	table := Table{OnViolation: func(error) { violations++ }}
	first, second := want(1, command.ForShare, 1), want(2, command.ForUpdate, 1)
	table.Acquire(first)
	table.enter(second)
	table.grant(second)
	for _, r := range []*Request{first, second} {
		if table.BeginCommit(&Request{Owner: r.Owner, Grant: r.IssuedGrant()}) {
			t.Errorf("%v can commit", r.Owner)
		}
	}
	table.Inherit([]*Request{want(3, command.ForUpdate, 1)})
	table.Seize(want(0, command.ForUpdate, 1))
	if violations != 1 {
		t.Errorf("%d violations, want 1", violations)
	}
}

func TestRepeatedEndCommitSparesOtherCommit(t *testing.T) {
	violations := 0
	table := Table{OnViolation: func(error) { violations++ }}
	table.Acquire(want(1, command.ForUpdate, 1))
	ended, inFlight := &Request{Owner: tx(1), Grant: table.GrantOf(tx(1))}, &Request{Owner: tx(1), Grant: table.GrantOf(tx(1))}
	table.BeginCommit(ended)
	table.BeginCommit(inFlight)
	table.EndCommit(ended)
	table.EndCommit(ended)
	if revoked := table.Revoke(tx(1), func() bool { return false }); revoked || violations != 1 {
		t.Errorf("revoked is %t after %d violations, want false after 1", revoked, violations)
	}
}
