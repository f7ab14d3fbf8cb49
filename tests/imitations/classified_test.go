package imitations

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/expr/systemfn"
	"github.com/ssmr/ssmr/planner/session/settings"
)

const pagePath = "docs/reference/imitations.md"

// listed returns the names in the first column of a section's table.
func listed(t *testing.T, title string) (names []string) {
	_, section, _ := strings.Cut(readFile(t, pagePath), "\n## "+title+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	quoted := regexp.MustCompile("`([^`]+)`")
	for _, cell := range regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(section, -1) {
		for _, match := range quoted.FindAllStringSubmatch(cell, -1) {
			names = append(names, match[1])
		}
	}
	return names
}

// onlyValue matches the definition of a parameter that rejects all values but the one that describes ssmr.
var onlyValue = regexp.MustCompile(`Name: "(\w+)".*onlyValue:`)

// A parameter counts as ignored unless the code of sessions or expressions names it.
func TestIgnoredSettingsAreListed(t *testing.T) {
	constants, used := parse(t, "planner/session/settings/*.go", "planner/plans/plan/*.go", "internal/catalog/*.go"), make(map[string]bool)
	for _, e := range find[ast.Expr](parse(t, "planner/*.go", "planner/session/session*/*.go", "planner/session/txnblock/*.go", "planner/operations/publication/session.go",
		"planner/semantics/resolve/*.go", "planner/semantics/bind/*.go", "planner/semantics/dml/*.go",
		"internal/sql/expr/*.go", "internal/sql/expr/*/*.go").all()...) {
		used[constants.text(e)] = true
	}
	for _, match := range onlyValue.FindAllStringSubmatch(readFile(t, "planner/session/settings/setting.go"), -1) {
		used[match[1]] = true
	}
	used["client_encoding"] = true                                                        // it rejects the encodings that need a conversion
	used["transaction_deferrable"], used["default_transaction_deferrable"] = false, false // they are read only for SHOW

	names := listed(t, "Ignored settings")
	for _, s := range settings.All {
		ignored := !used[s.Key] && s.CheckChangeable() == nil || strings.Contains(s.Description, "no effect")
		if onPage := slices.Contains(names, s.Name); ignored && !onPage {
			t.Errorf("parameter %s is ignored; implement it, reject it, or say in %s why that is safe", s.Name, pagePath)
		} else if onPage && !ignored {
			t.Errorf("parameter %s has an effect; remove it from %s", s.Name, pagePath)
		}
	}
	for _, name := range names {
		if s, _ := settings.Find(name); s == nil {
			t.Errorf("%s lists the unknown parameter %s", pagePath, name)
		}
	}
}

func TestIgnoredStorageParametersAreListed(t *testing.T) {
	code, names := parse(t, "planner/semantics/define/tables/*.go", "planner/syntax/dialect/*.go"), append(listed(t, "Ignored clauses"), "scope")
	for _, function := range []string{"isIgnoredStorageOption", "checkIndexOptions"} {
		for _, e := range find[*ast.CaseClause](code[function][0])[0].List {
			if name := code.text(e); !slices.Contains(names, name) {
				t.Errorf("storage parameter %s is ignored, but is not in %s", name, pagePath)
			}
		}
	}
}

// returnsConstant reports whether an expression is a function that does nothing but return a constant.
func (s source) returnsConstant(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.CallExpr:
		wrapper := types.ExprString(n.Fun)
		return wrapper == "constantFunction" || wrapper == "sqlfn.WithSession" && s.returnsConstant(n.Args[0])
	case *ast.Ident:
		return slices.ContainsFunc(s[n.Name], s.returnsConstant)
	case *ast.FuncDecl:
		return s.returnsConstant(n.Body.List[0])
	case *ast.FuncLit:
		return s.returnsConstant(n.Body.List[0])
	case *ast.ReturnStmt:
		return constantValue.MatchString(types.ExprString(n.Results[0]))
	}
	return false
}

// Each system function, and each function that returns a constant, must be on the page or in the list of exact functions.
func TestFunctionsAreClassified(t *testing.T) {
	const exactPath = "tests/imitations/testdata/exact_functions.txt"
	constant := make(map[string]bool)
	note := func(name string, isConstant bool) {
		name, _, _ = strings.Cut(name, ".") // the rest names an output column
		constant[name] = constant[name] || isConstant
	}
	for _, f := range systemfn.Functions() {
		if !strings.HasPrefix(f.Name, "ssmr.") {
			note(f.Name, false)
		}
	}
	code := parse(t, "internal/sql/expr/*.go", "internal/sql/expr/*/*.go")
	for _, call := range find[*ast.CallExpr](code.all()...) {
		if types.ExprString(call.Fun) != "sqlfn.Define" {
			continue
		}
		if name, isConstant := code.text(call.Args[1]), code.returnsConstant(call.Args[5]); isConstant || strings.HasPrefix(name, "pg_") {
			note(name, isConstant)
		}
	}
	code = parse(t, "planner/sysviews/pgcatalog/*.go")
	for _, entry := range find[*ast.KeyValueExpr](code["catalogFunctions"][0]) {
		note(code.text(entry.Key), code.returnsConstant(entry.Value))
	}

	names, exact := listed(t, "Functions"), strings.Fields(readFile(t, exactPath))
	for name, isConstant := range constant {
		switch onPage := slices.Contains(names, name); {
		case isConstant && !onPage:
			t.Errorf("function %s returns a constant; implement it, reject it, or describe it in %s", name, pagePath)
		case onPage == slices.Contains(exact, name):
			t.Errorf("function %s must be either in %s or, if it behaves as in PostgreSQL, in %s", name, pagePath, exactPath)
		}
	}
}
