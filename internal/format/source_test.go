package format_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/format/formattest"
)

// The tests in this file read the source, to find formats that bypass the golden files.

// eachFile parses each Go file of the module whose name passes accept, except for files under the tests directory.
// It calls visit with a path relative to the module root.
func eachFile(t *testing.T, accept func(name string) bool, visit func(path string, file *ast.File)) {
	t.Helper()
	root := formattest.Root(t)
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (path == "tests" || entry.Name() == "testdata" || path != "." && entry.Name()[0] == '.'):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || !accept(entry.Name()):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, path), nil, parser.SkipObjectResolution)
		if err == nil {
			visit(path, file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func isProgram(name string) bool    { return !strings.HasSuffix(name, "_test.go") }
func isFormatTest(name string) bool { return name == "formats_test.go" }

// isName reports whether node is the qualified identifier pkg.name.
func isName(node ast.Node, pkg, name string) bool {
	s, ok := node.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	x, ok := s.X.(*ast.Ident)
	return ok && x.Name == pkg && s.Sel.Name == name
}

func TestOnlyTheStrictDecoderIsUsed(t *testing.T) {
	eachFile(t, isProgram, func(path string, file *ast.File) {
		if filepath.Dir(path) == "internal/format" {
			return
		}
		ast.Inspect(file, func(node ast.Node) bool {
			if isName(node, "json", "Unmarshal") || isName(node, "json", "NewDecoder") || isName(node, "gob", "NewDecoder") {
				t.Errorf("%s has a decoder that ignores unknown fields; use format.Unmarshal", path)
			}
			return true
		})
	})
}

// A binary's version says nothing about what the other nodes can read, and replicas with different binaries must stay
// identical.
func TestProgramsDoNotConsultTheBinaryVersion(t *testing.T) {
	stateMachines := []string{"oracle/state", "partitions/state", "internal/replication", "internal/command"}
	eachFile(t, isProgram, func(path string, file *ast.File) {
		if strings.HasPrefix(path, "internal/format/") {
			return
		}
		ast.Inspect(file, func(node ast.Node) bool {
			if isName(node, "format", "Version") || isName(node, "format", "Supported") && slices.Contains(stateMachines, filepath.Dir(path)) {
				t.Errorf("%s depends on the binary's format version; use the cluster's (see docs/formats.md)", path)
			}
			return true
		})
	})
}

// A gate that compares Cluster.Version with a number cannot be found by the name of its feature.
func TestGatesNameTheirFeatures(t *testing.T) {
	eachFile(t, isProgram, func(path string, file *ast.File) {
		ast.Inspect(file, func(node ast.Node) bool {
			if comparison, ok := node.(*ast.BinaryExpr); ok {
				_, isNumber := comparison.Y.(*ast.BasicLit)
				if isNumber && strings.HasSuffix(strings.ToLower(types.ExprString(comparison.X)), "cluster.version") {
					t.Errorf("%s has the gate %s; use Cluster.Has with a format.Feature", path, types.ExprString(comparison))
				}
			}
			return true
		})
	})
}

// formattest.JSON checks the types that have golden bytes. This test also covers those that lack them.
func TestEveryJSONTagHasAKey(t *testing.T) {
	eachFile(t, isProgram, func(path string, file *ast.File) {
		ast.Inspect(file, func(node ast.Node) bool {
			if field, ok := node.(*ast.Field); ok && field.Tag != nil && strings.Contains(field.Tag.Value, `json:",`) {
				t.Errorf("%s: the tag %s of %v has no key", path, field.Tag.Value, field.Names)
			}
			return true
		})
	})
}

func TestEveryGoldenFileHasATest(t *testing.T) {
	literals := map[string]bool{}
	eachFile(t, isFormatTest, func(_ string, file *ast.File) {
		ast.Inspect(file, func(node ast.Node) bool {
			if call, ok := node.(*ast.CallExpr); ok && len(call.Args) == 2 {
				if name, ok := call.Args[1].(*ast.BasicLit); ok {
					literals[name.Value] = true
				}
			}
			return true
		})
	})
	paths, _ := filepath.Glob(filepath.Join(formattest.Dir(t), "*.golden"))
	for _, path := range paths {
		if !literals[strconv.Quote(strings.TrimSuffix(filepath.Base(path), ".golden"))] {
			t.Errorf("no formats_test.go opens %s", path)
		}
	}
}

// A golden file must have every method number, and either all or none of the constants of an iota block.
func TestListsOfConstantsAreComplete(t *testing.T) {
	type constant struct{ dir, name string }
	listed := map[constant]bool{}
	eachFile(t, isFormatTest, func(path string, file *ast.File) {
		ast.Inspect(file, func(node ast.Node) bool {
			if names, ok := node.(*ast.CompositeLit); ok && isName(names.Type, "formattest", "Names") {
				for _, element := range names.Elts {
					switch value := element.(*ast.KeyValueExpr).Value.(type) {
					case *ast.Ident:
						listed[constant{filepath.Dir(path), value.Name}] = true
					case *ast.SelectorExpr: // a constant of another package
						for _, spec := range file.Imports {
							dir := strings.TrimPrefix(strings.Trim(spec.Path.Value, `"`), "github.com/ssmr/ssmr/")
							if pkg, ok := value.X.(*ast.Ident); ok && pkg.Name == filepath.Base(dir) {
								listed[constant{dir, value.Sel.Name}] = true
							}
						}
					}
				}
			}
			return true
		})
	})
	eachFile(t, isProgram, func(path string, file *ast.File) {
		isListed := func(name string) bool { return listed[constant{filepath.Dir(path), name}] }
		for _, decl := range file.Decls {
			block, ok := decl.(*ast.GenDecl)
			if !ok || block.Tok != token.CONST {
				continue
			}
			var names []string
			counts := false // true if a constant repeats the previous expression, as after iota
			for _, spec := range block.Specs {
				spec := spec.(*ast.ValueSpec)
				name := spec.Names[0].Name
				if typ, ok := spec.Type.(*ast.Ident); ok && typ.Name == "uint16" && strings.HasPrefix(strings.ToLower(name), "method") && !isListed(name) {
					t.Errorf("%s: add %s and its messages to formats_test.go", path, name)
				}
				if name != "_" {
					names = append(names, name)
				}
				counts = counts || spec.Values == nil
			}
			if counts && slices.ContainsFunc(names, isListed) {
				for _, name := range slices.DeleteFunc(names, isListed) {
					t.Errorf("%s: add %s to its list of constants in formats_test.go", path, name)
				}
			}
		}
	})
}
