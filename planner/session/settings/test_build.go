package settings

import "github.com/ssmr/ssmr/planner/plans/rule"

// The parameters that exist only in a test build. Package rule describes them.
const (
	DisabledRules  = "ssmr.disabled_rules"
	DistortionSeed = "ssmr.distortion_seed"
)

// testBuildSettings are not part of All, so that tests see the same pg_settings as users.
var testBuildSettings = map[string]*Setting{
	DisabledRules:  {Name: DisabledRules, Key: DisabledRules, check: checkRules},
	DistortionSeed: {Name: DistortionSeed, Key: DistortionSeed, kind: intSetting, Boot: "0", max: maxInt},
}

func checkRules(s *Setting, value string) (string, error) {
	if _, err := rule.ParseDisabled(value); err != nil {
		return "", s.invalid(value).WithDetail("%v", err)
	}
	return value, nil
}
