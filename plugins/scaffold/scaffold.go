package scaffold

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"text/template"

	"github.com/ssmr/ssmr/plugins/builtin"
	"github.com/ssmr/ssmr/plugins/placement"
)

// Config describes the module to generate.
type Config struct {
	// Dir is the output directory. It must be empty or not exist yet. Required.
	Dir string
	// Name is the policy's name. Default: the directory's name without a "-policy" suffix.
	Name string
	// Module is the Go module's path. Default: example.com/<name>.
	Module string
	// Source selects how the module obtains the SDK. Default: a copy of the SDK.
	Source Source
}

// Result describes the generated module.
type Result struct {
	Name    string // the policy's name
	Program string // suggested name for the executable
	Module  string
	Source  Source
	Files   []string // top-level entries of Dir; directories end with a slash
}

//go:embed template
var templates embed.FS

// templateDir is the directory within templates. Its files end in templateSuffix so that the go command does not
// treat them as source files or as a nested module.
const (
	templateDir    = "template"
	templateSuffix = ".tmpl"
)

// validPolicyName matches the allowed policy names, which need no quoting in SQL.
var validPolicyName = regexp.MustCompile(`^[a-z][a-z0-9_]{0,62}$`)

func (c Config) withDefaults() (Config, error) {
	if c.Dir == "" {
		return c, errors.New("output directory is required")
	}
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return c, err
	}
	c.Dir = dir
	given := c.Name != ""
	if !given {
		c.Name = strings.ReplaceAll(strings.ToLower(strings.TrimSuffix(filepath.Base(dir), "-policy")), "-", "_")
	}
	hint := ""
	if !given {
		hint = "; use --name to choose another"
	}
	if !validPolicyName.MatchString(c.Name) {
		return c, fmt.Errorf("invalid policy name %q: use up to 63 lower-case letters, digits and underscores, starting with a letter%s", c.Name, hint)
	}
	for _, p := range builtin.Policies() {
		if p.Name() == c.Name {
			return c, fmt.Errorf("policy name %q is taken by a built-in policy%s", c.Name, hint)
		}
	}
	if c.Module == "" {
		c.Module = "example.com/" + strings.ReplaceAll(c.Name, "_", "-") + "-policy"
	}
	if strings.ContainsAny(c.Module, " \t\n\"'`\\") {
		return c, fmt.Errorf("%q is not a valid module path", c.Module)
	}
	if c.Source == (Source{}) {
		c.Source.Go = strings.TrimPrefix(runtime.Version(), "go")
	}
	return c, nil
}

// Write generates the module and runs the go command to complete its go.mod. If only that last step fails, Write
// returns an error but leaves the files in place.
func Write(ctx context.Context, cfg Config) (*Result, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := checkEmptyDir(cfg.Dir); err != nil {
		return nil, err
	}
	result := &Result{
		Name: cfg.Name, Program: strings.ReplaceAll(cfg.Name, "_", "-") + "-policy", Module: cfg.Module, Source: cfg.Source,
	}
	files, err := render(result)
	if err != nil {
		return nil, err
	}
	if files["go.sum"], err = placement.Source.ReadFile("go.sum"); err != nil {
		return nil, err
	}
	if cfg.Source.Checkout == "" {
		sdk, err := copySDK()
		if err != nil {
			return nil, err
		}
		maps.Copy(files, sdk)
	}
	for name, text := range files {
		path := filepath.Join(cfg.Dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return nil, err
		}
		if err := os.WriteFile(path, text, 0o644); err != nil {
			return nil, err
		}
		if top, _, in := strings.Cut(name, "/"); in {
			name = top + "/"
		}
		result.Files = append(result.Files, name)
	}
	slices.Sort(result.Files)
	result.Files = slices.Compact(result.Files)
	return result, completeGoMod(ctx, cfg.Dir)
}

// checkEmptyDir returns an error if dir exists and is not empty.
func checkEmptyDir(dir string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	case len(entries) > 0:
		return fmt.Errorf("directory %s is not empty", dir)
	}
	return nil
}

// render executes the templates and returns the contents by file name.
func render(r *Result) (map[string][]byte, error) {
	entries, err := templates.ReadDir(templateDir)
	if err != nil {
		return nil, err
	}
	files := make(map[string][]byte)
	for _, e := range entries {
		t, err := template.New(e.Name()).Delims("[[", "]]").ParseFS(templates, templateDir+"/"+e.Name())
		if err != nil {
			return nil, err
		}
		var b bytes.Buffer
		if err := t.Execute(&b, r); err != nil {
			return nil, err
		}
		files[strings.TrimSuffix(e.Name(), templateSuffix)] = b.Bytes()
	}
	files[".gitignore"] = fmt.Appendf(nil, "/%s\n", r.Program)
	return files, nil
}

// completeGoMod runs the go command to add the module's indirect dependencies to go.mod.
func completeGoMod(ctx context.Context, dir string) error {
	cmd := exec.CommandContext(ctx, "go", "list", "-mod=mod", "-deps", "-test", "./...")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOWORK=off")
	cmd.Stdout = nil
	var stderr strings.Builder
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("files were written, but could not complete go.mod (run \"go mod tidy\" in %s): %w\n%s", dir, err, stderr.String())
	}
	return nil
}
