// Package notices checks that THIRD_PARTY_NOTICES is up to date. The script generate, which "make notices" runs,
// writes that file.
package notices

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../"

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// captures returns the first group of each line of text that matches pattern.
func captures(pattern, text string) (list []string) {
	for _, m := range regexp.MustCompile("(?m)^"+pattern+"$").FindAllStringSubmatch(text, -1) {
		list = append(list, m[1])
	}
	return list
}

func TestNoticesListLinkedModules(t *testing.T) {
	read(t, root+"go.mod") // so that a change of the file invalidates the cached result
	cmd := exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{if not (or .Main .Replace)}}{{.Path}} {{.Version}}{{end}}{{end}}", root+"server/ssmr-server")
	cmd.Env, cmd.Stderr = append(os.Environ(), "GOOS=linux", "CGO_ENABLED=1"), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	linked := slices.Compact(slices.Sorted(slices.Values(captures("(.+)", string(out)))))
	listed := captures("Module: (.+)", read(t, root+"THIRD_PARTY_NOTICES"))
	for _, module := range linked {
		if !slices.Contains(listed, module) {
			t.Errorf("the server links %s, which the notices do not list; run make notices", module)
		}
	}
	for _, module := range listed {
		if !slices.Contains(linked, module) {
			t.Errorf("the notices list %s, which the server does not link; run make notices", module)
		}
	}
}

func TestNoticesOfDataAreCurrent(t *testing.T) {
	text, _, _ := strings.Cut(read(t, "notices.tmpl"), "{{")
	if !strings.HasPrefix(read(t, root+"THIRD_PARTY_NOTICES"), text) {
		t.Error("the notices do not start with the text of notices.tmpl; run make notices")
	}
	for _, path := range captures(`  (\S+)`, text) {
		if _, err := os.Stat(root + path); err != nil {
			t.Errorf("notices.tmpl names a missing file: %v", err)
		}
	}
}
