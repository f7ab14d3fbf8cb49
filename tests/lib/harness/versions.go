package harness

import (
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// BuildNextVersion builds an ssmr-server that pretends to have the next format version, and returns its path. That
// version adds the function pretend_is_even(integer), and has another collation version.
func BuildNextVersion(t Reporter) string {
	t.Helper()
	return Build(t, "-ldflags", "-X github.com/ssmr/ssmr/internal/format.pretendNext=true -X github.com/ssmr/ssmr/internal/sql/expr/collatefn.version=next")
}

// BuildVersion builds ssmr-server from the last commit that had the given format version, and returns its path. It
// returns "" if the Git history lacks that commit, as in a shallow clone or a source archive.
func BuildVersion(t Reporter, version int) string {
	t.Helper()
	const file = "internal/format/version.go"
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	git := func(args ...string) []byte {
		out, _ := exec.Command("git", append([]string{"-C", root}, args...)...).Output() // a failure finds nothing
		return out
	}
	candidates := []string{"HEAD"} // the version may have been raised only in the working tree
	for commit := range strings.FieldsSeq(string(git("log", "--first-parent", "--format=%H", "--", file))) {
		candidates = append(candidates, commit+"^")
	}
	for _, commit := range candidates {
		if bytes.Contains(git("show", commit+":"+file), fmt.Appendf(nil, "\nconst Version = %d\n", version)) {
			dir := t.TempDir()
			runIn(t, root, "git", "archive", "--output", filepath.Join(dir, "source.tar"), commit)
			runIn(t, dir, "tar", "-xf", "source.tar")
			runIn(t, dir, "go", "build", "-o", "ssmr-server", "./server/ssmr-server")
			return filepath.Join(dir, "ssmr-server")
		}
	}
	return ""
}

// runIn runs a command in a directory.
func runIn(t Reporter, dir, name string, args ...string) {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}
