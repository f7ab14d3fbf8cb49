package state

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The size of comments on roles is limited because every node keeps them in memory.
func TestCommentsOnRolesAreBounded(t *testing.T) {
	role := catalog.Role{Name: "ann", Comment: strings.Repeat("x", maxComments)}
	if err := checkRoles(&catalog.RoleChange{Set: []catalog.Role{role}}); err != nil {
		t.Error(err)
	}
	role.Comment += "x"
	if e := pgerror.As(checkRoles(&catalog.RoleChange{Set: []catalog.Role{role}})); e == nil || e.Code != pgerror.ProgramLimitExceeded {
		t.Errorf("got %v", e)
	}
}
