// Package version reports the version of the program.
package version

import (
	"runtime/debug"
	"strings"
)

// release is the version that a build reports if it was not made from a tagged commit.
const release = "0.2.0"

// String returns the version of the program, based on the build information.
func String() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return release
	}
	return versionOf(info)
}

// versionOf returns the module version if the build has one from a tag or from "go install".
// Otherwise it returns release, followed by the commit if that is known.
func versionOf(info *debug.BuildInfo) string {
	var commit, modified string
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision" && len(s.Value) >= 12:
			commit = s.Value[:12]
		case s.Key == "vcs.modified" && s.Value == "true":
			modified = ", modified"
		}
	}
	// The go command gives an untagged checkout a pseudo-version that contains the commit.
	version, ok := strings.CutPrefix(info.Main.Version, "v")
	if !ok || commit != "" && strings.Contains(version, commit) {
		version = release
	}
	if commit == "" {
		return version
	}
	return strings.TrimSuffix(version, "+dirty") + " (" + commit + modified + ")"
}
