package harness

import (
	"os"
	"os/exec"
	"path/filepath"
)

// BuildNextVersion builds an ssmr-server that pretends to have the next format version, and returns its path. That
// version adds the function pretend_is_even(integer), and has another collation version.
func BuildNextVersion(t Reporter) string {
	t.Helper()
	return Build(t, "-ldflags", "-X github.com/ssmr/ssmr/internal/format.pretendNext=true -X github.com/ssmr/ssmr/internal/sql/expr/collatefn.version=next")
}

// ReleaseFormatVersion is the format version of the server that BuildRelease returns.
const ReleaseFormatVersion = 13

// releaseCommit is the commit of release 0.2.0.
const releaseCommit = "b3331626430d67773be40fbe032cea23770f1872"

// BuildRelease builds the ssmr-server of the last release from the Git history, and returns its path. If the environment
// variable SSMR_RELEASE_BINARY is set, it returns that path instead. A shallow clone or a source archive needs the variable.
func BuildRelease(t Reporter) string {
	t.Helper()
	if given := os.Getenv("SSMR_RELEASE_BINARY"); given != "" {
		return given
	}
	return BuildReleasePackage(t, "server/ssmr-server")
}

// BuildReleasePackage builds a program of the last release from the Git history, and returns its path. pkg is relative to the
// root of the module.
func BuildReleasePackage(t Reporter, pkg string) string {
	t.Helper()
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	runIn(t, root, "git", "archive", "--output", filepath.Join(dir, "source.tar"), releaseCommit)
	runIn(t, dir, "tar", "-xf", "source.tar")
	// With -trimpath, the build cache serves the next run, which has another directory.
	program := filepath.Join(t.TempDir(), filepath.Base(pkg))
	runIn(t, dir, "go", "build", "-trimpath", "-o", program, "./"+pkg)
	return program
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
