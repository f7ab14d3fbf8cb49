package sessions

import (
	"testing"

	"github.com/ssmr/ssmr/pgwire"
	"github.com/ssmr/ssmr/server/cluster/membership"
)

func TestEveryMemberHasProcessIDs(t *testing.T) {
	if membership.MaxMembers > pgwire.NodeNumberLimit {
		t.Errorf("%d members share %d ranges of process IDs", membership.MaxMembers, pgwire.NodeNumberLimit)
	}
}
