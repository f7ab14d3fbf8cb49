package scaffold

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/ssmr/ssmr/plugins/placement"
)

// module is the path of the server's module.
const module = "github.com/ssmr/ssmr"

// Source selects how a generated module obtains the SDK. Without a checkout, the module gets its own copy of the SDK,
// so that it builds anywhere.
type Source struct {
	Checkout string // absolute path of an ssmr checkout, or ""
	Go       string // minimum Go version, for example "1.26.8"
}

// sdkCopyDir is the subdirectory of a generated module that holds its copy of the SDK.
const sdkCopyDir = "ssmr"

// ReplaceDir returns the directory for the replace directive in go.mod.
func (s Source) ReplaceDir() string {
	if s.Checkout == "" {
		return "./" + sdkCopyDir
	}
	return filepath.Join(s.Checkout, "plugins", "placement")
}

// goLine matches the go directive of a go.mod file.
var goLine = regexp.MustCompile(`(?m)^go (\S+)$`)

// Checkout returns a Source that uses the ssmr checkout in dir.
func Checkout(dir string) (Source, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Source{}, err
	}
	text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	if err != nil {
		return Source{}, fmt.Errorf("%s is not a checkout of ssmr: %w", dir, err)
	}
	first, _, _ := strings.Cut(string(text), "\n")
	version := goLine.FindSubmatch(text)
	if strings.TrimSpace(first) != "module "+module || version == nil {
		return Source{}, fmt.Errorf("%s is not a checkout of ssmr: its go.mod declares a different module", dir)
	}
	return Source{Checkout: dir, Go: string(version[1])}, nil
}

// copySDK returns the files of the SDK without its tests, by their paths in a generated module.
func copySDK() (map[string][]byte, error) {
	files := make(map[string][]byte)
	err := fs.WalkDir(placement.Source, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasSuffix(name, "_test.go") {
			return err
		}
		files[path.Join(sdkCopyDir, name)], err = placement.Source.ReadFile(name)
		return err
	})
	return files, err
}
