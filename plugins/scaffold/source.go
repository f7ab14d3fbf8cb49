package scaffold

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/ssmr/ssmr/plugins"
)

// module is the path of the module that holds the SDK.
const module = "github.com/ssmr/ssmr"

// Source selects how a generated module obtains the SDK. Without a checkout, the module gets its own copy of the SDK,
// so that it builds anywhere and does not inherit the server's dependencies.
type Source struct {
	Checkout string // absolute path of an ssmr checkout, or ""
	Go       string // minimum Go version, for example "1.26.8"
}

// sdkCopyDir is the subdirectory of a generated module that holds its copy of the SDK.
const sdkCopyDir = "ssmr"

// ReplaceDir returns the directory for the replace directive in go.mod.
func (s Source) ReplaceDir() string { return cmp.Or(s.Checkout, "./"+sdkCopyDir) }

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

// sdkDependencies lists the modules that the SDK depends on, directly or indirectly.
var sdkDependencies = []string{
	"github.com/fatih/color", "github.com/golang/protobuf", "github.com/hashicorp/go-hclog", "github.com/hashicorp/go-plugin",
	"github.com/hashicorp/yamux", "github.com/mattn/go-colorable", "github.com/mattn/go-isatty", "github.com/oklog/run",
	"golang.org/x/net", "golang.org/x/sys", "golang.org/x/text", "google.golang.org/genproto/googleapis/rpc", "google.golang.org/grpc", "google.golang.org/protobuf",
}

// copySDK returns the files of a module that contains only the SDK. Its dependencies are pinned to the known
// versions.
func copySDK(goVersion string, known map[string]string) (map[string][]byte, error) {
	text := fmt.Appendf(nil, "module %s\n\ngo %s\n\nrequire (\n", module, goVersion)
	for _, path := range sdkDependencies {
		if known[path] == "" {
			return nil, errors.New("this binary has no dependency information: specify a checkout of ssmr with --ssmr")
		}
		text = fmt.Appendf(text, "\t%s %s\n", path, known[path])
	}
	files := map[string][]byte{path.Join(sdkCopyDir, "go.mod"): append(text, ")\n"...)}
	err := fs.WalkDir(plugins.SDK, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasSuffix(name, "_test.go") {
			return err
		}
		text, err := plugins.SDK.ReadFile(name)
		files[path.Join(sdkCopyDir, "plugins", name)] = text
		return err
	})
	return files, err
}

// linkedModules returns the version of each module that the running binary was built with, by its path.
func linkedModules() map[string]string {
	versions := make(map[string]string)
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			versions[m.Path] = m.Version
		}
	}
	return versions
}

// checkoutSums returns the go.sum of the checkout that the running binary was built in. It returns nil if the checkout
// no longer exists, or if the binary was built with -trimpath.
func checkoutSums() []byte {
	_, file, _, ok := runtime.Caller(0)
	if !ok || !filepath.IsAbs(file) {
		return nil
	}
	dir := filepath.Join(filepath.Dir(file), "..", "..")
	if _, err := Checkout(dir); err != nil {
		return nil
	}
	text, _ := os.ReadFile(filepath.Join(dir, "go.sum"))
	return text
}
