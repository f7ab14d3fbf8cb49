package version

import (
	"runtime/debug"
	"testing"
)

func TestVersionFromBuildInfo(t *testing.T) {
	const commit = "0123456789abcdef"
	for _, c := range []struct{ module, commit, modified, want string }{
		{"(devel)", "", "", release},
		{"v1.2.3", "", "", "1.2.3"},
		{"v1.2.3", commit, "false", "1.2.3 (0123456789ab)"},
		{"v1.2.3+dirty", commit, "true", "1.2.3 (0123456789ab, modified)"},
		{"v0.0.0-20260101000000-0123456789ab", commit, "false", release + " (0123456789ab)"},
	} {
		info := &debug.BuildInfo{
			Main:     debug.Module{Version: c.module},
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: c.commit}, {Key: "vcs.modified", Value: c.modified}},
		}
		if got := versionOf(info); got != c.want {
			t.Errorf("%s: got %q, want %q", c.module, got, c.want)
		}
	}
}
