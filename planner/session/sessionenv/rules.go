package sessionenv

import (
	"strconv"

	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/session/settings"
)

// rules returns the optimizations that the session's parameters enable.
func (ss *Settings) rules() rule.Set {
	var s rule.Set
	get := ss.Values.Get
	if rule.TestBuild() {
		s, _ = rule.ParseDisabled(get(settings.DisabledRules)) // SET has validated both values
		seed, _ := strconv.ParseUint(get(settings.DistortionSeed), 10, 32)
		s = s.WithSeed(uint32(seed))
	}
	noMerge, noLoop := get("enable_mergejoin") == "off", get("enable_nestloop") == "off"
	if noMerge {
		s = s.Without(rule.MergeJoin)
	}
	if noLoop {
		s = s.Without(rule.NestedLoop)
	}
	// A join without any method compares all pairs of rows, which no client wants.
	if get("enable_hashjoin") == "off" && !(noMerge && noLoop) {
		s = s.Without(rule.HashJoin)
	}
	if get("ssmr.direct_execution") == "off" {
		s = s.Without(rule.DirectExecution).Without(rule.Program)
	}
	return s
}
