//go:build integration

package scaffold

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/plugins/host/hosttest"
	"github.com/ssmr/ssmr/plugins/verify"
)

// run runs a program of the author's in the directory; nothing is fetched.
func run(t *testing.T, dir, name string, args ...string) {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOPROXY=off", "GOSUMDB=off", "GOWORK=off", "GOFLAGS=")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
}

// TestGeneratedPolicyWorks checks that the generated module builds, passes its tests, is formatted, and works as a policy.
func TestGeneratedPolicyWorks(t *testing.T) {
	hosttest.FetchModuleGraph(t)
	t.Setenv("GOPROXY", "off")
	t.Setenv("GOSUMDB", "off")
	dir := filepath.Join(t.TempDir(), "My-Shop-policy")
	result, err := Write(context.Background(), Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	if result.Name != "my_shop" || result.Program != "my-shop-policy" || result.Module != "example.com/my-shop-policy" {
		t.Errorf("%+v", result)
	}
	if want := ".gitignore README.md go.mod go.sum main.go policy.go policy_test.go ssmr/"; strings.Join(result.Files, " ") != want {
		t.Errorf("files %v, want %s", result.Files, want)
	}
	for _, name := range result.Files {
		if strings.HasSuffix(name, "/") {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(text), "[[") || strings.Contains(string(text), "<no value>") {
			t.Errorf("%s is not filled in:\n%s", name, text)
		}
	}
	moved := filepath.Join(t.TempDir(), "elsewhere") // it refers to nothing outside
	if err := os.Rename(dir, moved); err != nil {
		t.Fatal(err)
	}
	dir = moved
	run(t, dir, "go", "build", "-o", result.Program, ".")
	run(t, dir, "go", "test", "./...")
	run(t, dir, "go", "vet", "./...")
	if out, err := exec.Command("gofmt", "-l", dir).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("not formatted: %s %v", out, err)
	}
	for _, options := range []map[string]string{nil, {"my_shop.column": "tenant"}} {
		report, err := verify.Run(context.Background(), verify.Config{
			Program: filepath.Join(dir, result.Program), TableOptions: options, Deadline: 5 * time.Second,
		})
		if err != nil {
			t.Fatal(err)
		}
		if !report.OK() || report.Policy != "my_shop" {
			var b strings.Builder
			report.Print(&b)
			t.Errorf("the policy fails verification:\n%s", b.String())
		}
	}
}
