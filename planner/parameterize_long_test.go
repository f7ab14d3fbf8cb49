//go:build long

package planner

import "testing"

func TestManySharedPlansGiveSameResults(t *testing.T) { compareSharedPlans(t, 3, 1500) }
