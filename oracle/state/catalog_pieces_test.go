package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// The pieces of a restore survive restarts, and take effect only with a commit that has all of them.
func TestRestorePieces(t *testing.T) {
	g := newGroup(t)
	g.apply(initialCommand())
	txn, requests := object.TransactionID{Node: "n1", Sequence: 1}, byte(1)
	g.apply(&claimForCatalogTxn{Request: RequestID{requests}, Claim: ClaimRequest{Txn: txn, First: true, OIDs: 8}})
	send := func(p *PreparedChanges) (roles int) {
		requests++
		g.apply(&prepareCatalogTxn{Request: RequestID{requests}, Preparation: *p})
		return len(g.machine.Snapshot().Roles)
	}
	base := g.machine.Snapshot()
	roles := base.Roles
	for i := range 6 {
		roles = catalog.WithRole(roles, catalog.Role{ID: object.RoleID(firstOID) + object.RoleID(i), Name: fmt.Sprint("r", i), Comment: strings.Repeat("<", maxComments)})
	}
	commit := RestoreChanges(txn, RestoreCommit, base, &catalog.StagingStep{Roles: roles})
	pieces := commit.Split(&base.Cluster)
	if len(pieces) < 2 {
		t.Fatalf("the commit has %d pieces, want several", len(pieces))
	}
	for i, p := range append([]*PreparedChanges{pieces[0], commit}, pieces...) {
		if got := send(p); got != len(base.Roles) {
			t.Fatalf("the catalog has %d roles after request %d, want %d", got, i, len(base.Roles))
		}
	}
	if got := send(commit); got != len(roles) {
		t.Errorf("the catalog has %d roles after the commit, want %d", got, len(roles))
	}
}
