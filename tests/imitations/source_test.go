package imitations

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

const root = "../../"

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(root + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// source holds the declarations of functions, methods, constants and variables by their unqualified names.
type source map[string][]ast.Node

// parse reads the Go files that match the patterns, except tests.
func parse(t *testing.T, patterns ...string) source {
	t.Helper()
	s := make(source)
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(root + pattern)
		if paths == nil {
			t.Fatalf("no file matches %s", pattern)
		}
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(file, s.add)
		}
	}
	return s
}

func (s source) add(n ast.Node) (descend bool) {
	switch n := n.(type) {
	case *ast.FuncDecl:
		s[n.Name.Name] = append(s[n.Name.Name], n)
	case *ast.ValueSpec:
		for i, value := range n.Values {
			s[n.Names[i].Name] = append(s[n.Names[i].Name], value)
		}
	default:
		return true
	}
	return false
}

func (s source) all() (list []ast.Node) {
	for _, nodes := range s {
		list = append(list, nodes...)
	}
	return list
}

// find returns the nodes of type T in some syntax trees.
func find[T ast.Node](trees ...ast.Node) (list []T) {
	for _, tree := range trees {
		for n := range ast.Preorder(tree) {
			if n, ok := n.(T); ok {
				list = append(list, n)
			}
		}
	}
	return list
}

// text returns the value of a string literal or of a named string constant, and "" for another node.
func (s source) text(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(n.Value)
		return text
	case *ast.SelectorExpr:
		for _, value := range s[n.Sel.Name] {
			if same, ok := value.(*ast.SelectorExpr); !ok || same.Sel.Name != n.Sel.Name {
				return s.text(value)
			}
		}
	}
	return ""
}

// constantValue matches the source of a constant datum.
var constantValue = regexp.MustCompile(`^(yes|no|datum\.Null|(integer|text|datum\.New\w+|sqlfn\.CheckedText)\((-?[\d.]+|true|false|"[^"]*"|catalog\.\w+)\))$`)
