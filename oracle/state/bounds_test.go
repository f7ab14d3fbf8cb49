package state

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// A change to many roles copies the list of all roles only once.
func TestChangingManyRolesIsLinear(t *testing.T) {
	const n = 2000
	var change catalog.RoleChange
	for i := range n {
		change.Set = append(change.Set, catalog.Role{Name: fmt.Sprint("r", n-i)})
	}
	st := newState()
	var answer SchemaChangeResult
	if made := testing.AllocsPerRun(1, func() {
		st = newState()
		answer = newApplyContext(&st, nil, 0).changeRoles(&changeRoles{Change: change})
	}); made > 3*n || answer.Request.Err != nil {
		t.Errorf("%v allocations, %v", made, answer.Request.Err)
	}
	for _, r := range change.Set {
		if st.snapshot().Role(r.Name) == nil {
			t.Fatalf("role %s is not found", r.Name)
		}
	}
}

// Commands that are short but expensive to apply get a high cost estimate, so that they are not batched into one
// log entry.
func TestCostEstimateOfShortExpensiveCommands(t *testing.T) {
	m := NewMachine()
	m.st.jobs[1] = &SchemaJob{Table: &catalog.Table{OID: 1}}
	m.st.sizes[1] = 300 << 10
	ids := slices.Repeat([]object.ID{object.NewID(1, []byte{1})}, 512)
	for _, c := range []Command{&FinishBatch{Outcomes: make([]MoveOutcome, 512)}, &BeginReleases{IDs: ids}, &AdvanceJob{Job: 1}} {
		if cost := m.Estimate(c.append(nil)); cost < 3*time.Millisecond {
			t.Errorf("%T costs %v", c, cost)
		}
	}
}
