// Package imports enforces the rules on which packages may import which others.
package imports

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/ssmr/ssmr/"

// owners maps each heavy dependency to the packages that may import it.
var owners = map[string][]string{
	"github.com/hashicorp/raft":           {"internal/replication"},
	"github.com/cockroachdb/pebble/v2":    {"internal/storage"},
	"github.com/klauspost/compress":       {"internal/replication", "internal/backup"},
	"filippo.io/age":                      {"internal/backup"},
	"github.com/minio/minio-go/v7":        {"internal/backup/s3"},
	"vitess.io/vitess":                    {"planner/syntax/dialect/vitess"},
	"github.com/blevesearch/snowballstem": {"internal/sql/textsearch/analyzer"},
	"github.com/spf13/viper":              {"configs"},
	"github.com/spf13/pflag":              {"configs", "server/ssmr-server"},
	"github.com/spf13/cobra":              {"server/ssmr-server"},
	"github.com/jackc/pgproto3/v2":        {"pgwire"},
	"github.com/jackc/pglogrepl":          {"server/ssmr-server/migrate", "tests/bench", "tests/fault"},
	"github.com/xdg-go/scram":             {"internal/security/auth"},
	"github.com/hashicorp/go-plugin":      {"plugins"},
	"github.com/prometheus/client_golang": {"server/observe/metrics"},
}

// siblings are the components that must not import each other. Package server wires them together.
var siblings = []string{"pgwire", "planner", "oracle", "partitions", "plugins", "configs"}

type goPackage struct {
	ImportPath string
	Imports    []string
}

func packages(t *testing.T) []goPackage {
	t.Helper()
	cmd := exec.Command("go", "list", "-json=ImportPath,Imports", module+"...")
	out, err := cmd.Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			t.Fatalf("go list: %v\n%s", err, exit.Stderr)
		}
		t.Fatalf("go list: %v", err)
	}
	var all []goPackage
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p goPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	if len(all) < 10 {
		t.Fatalf("go list found only %d packages", len(all))
	}
	return all
}

func within(path, dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") }

// component returns the entry of siblings that contains the package path, or "" if there is none.
func component(path string) string {
	for _, s := range siblings {
		if within(strings.TrimPrefix(path, module), s) {
			return s
		}
	}
	return ""
}

func TestHeavyDependenciesHaveOneImporter(t *testing.T) {
	for _, p := range packages(t) {
		self := strings.TrimPrefix(p.ImportPath, module)
		for _, imported := range p.Imports {
			for dependency, allowed := range owners {
				if within(imported, dependency) && !slices.ContainsFunc(allowed, func(o string) bool { return within(self, o) }) {
					t.Errorf("%s imports %s, which belongs to %s", self, imported, strings.Join(allowed, ", "))
				}
			}
		}
	}
}

func TestSiblingsDoNotImportEachOther(t *testing.T) {
	for _, p := range packages(t) {
		self := strings.TrimPrefix(p.ImportPath, module)
		for _, imported := range p.Imports {
			from, to := component(p.ImportPath), component(imported)
			if !strings.HasPrefix(imported, module) || to == "" || from == to {
				continue
			}
			if within(self, "server") || within(self, "tests") {
				continue
			}
			// Any component may import the placement policy API.
			if imported == module+"plugins/placement" {
				continue
			}
			t.Errorf("%s imports %s; only server may connect components", self, strings.TrimPrefix(imported, module))
		}
	}
}

func TestSharedPackagesAreLeaves(t *testing.T) {
	for _, p := range packages(t) {
		self := strings.TrimPrefix(p.ImportPath, module)
		if !within(self, "internal") {
			continue
		}
		for _, imported := range p.Imports {
			if strings.HasPrefix(imported, module) && !within(strings.TrimPrefix(imported, module), "internal") {
				t.Errorf("%s imports %s", self, strings.TrimPrefix(imported, module))
			}
		}
	}
}
