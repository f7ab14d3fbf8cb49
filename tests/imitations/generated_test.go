package imitations

import (
	"flag"
	"fmt"
	"go/ast"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/planner/session/settings"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the end of "+pagePath)

func TestGeneratedSections(t *testing.T) {
	const marker = "Do not edit it. -->\n"
	written, got, _ := strings.Cut(readFile(t, pagePath), marker)
	want := constantSettings(t) + constantColumns(t)
	if *rewrite {
		if err := os.WriteFile(root+pagePath, []byte(written+marker+want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != want {
		t.Errorf("%s is out of date; run go test ./tests/imitations -rewrite, and check that each new constant is harmless", pagePath)
	}
}

func constantSettings(t *testing.T) string {
	code, computed := parse(t, "server/*.go"), []string{"is_superuser", "lc_collate"}
	for _, entry := range find[*ast.KeyValueExpr](code["settings"]...) {
		computed = append(computed, code.text(entry.Key))
	}
	section := "\n## Constant settings\n\n| Setting | Value | Meaning |\n|---|---|---|\n"
	for _, s := range settings.All {
		if s.CheckChangeable() != nil && !s.AlterRoleOnly() && !slices.Contains(computed, s.Key) {
			section += fmt.Sprintf("| `%s` | `%s` | %s |\n", s.Name, s.Boot, s.Description)
		}
	}
	return section
}

func constantColumns(t *testing.T) string {
	code, generators := parse(t, "planner/sysviews/pgcatalog/*.go"), make(map[string]ast.Expr)
	for _, entry := range find[*ast.KeyValueExpr](code["rowGenerators"][0]) {
		generators[code.text(entry.Key)] = entry.Value
	}
	delete(code, "relations") // it refers to all generators

	section := "\n## Constant columns\n\nAn unset column is NULL if it is nullable, and otherwise 0, false or empty. " +
		"Many of these columns are constant in PostgreSQL too.\n\n| Relation | Unset or zero | Other constants |\n|---|---|---|\n"
	var empty []string
	for lines := range slices.Chunk(strings.Split(strings.TrimSpace(readFile(t, "planner/sysviews/pgcatalog/relations.txt")), "\n"), 2) {
		qualified := strings.Fields(lines[0])[0]
		name, generator := strings.TrimPrefix(qualified, "pg_catalog."), generators[qualified]
		if generator == nil || strings.HasSuffix(name, "()") || types.ExprString(generator) == "onlyBuiltin" {
			continue
		}
		if types.ExprString(generator) == "nil" {
			empty = append(empty, "`"+name+"`")
			continue
		}
		uses := code.columnUses(generator)
		builtin, _ := os.ReadFile(root + "planner/sysviews/pgcatalog/builtin/" + strings.TrimPrefix(name, "information_schema.") + ".tsv")
		header, _, _ := strings.Cut(string(builtin), "\n")
		uses.mention(header, 1)
		var unset, fixed []string
		for field := range strings.FieldsSeq(lines[1]) {
			column, _, _ := strings.Cut(field, ":")
			if n := uses.count(column); n == 0 {
				unset = append(unset, "`"+column+"`")
			} else if value := uses.constants[column]; n == 1 && value != "" {
				fixed = append(fixed, fmt.Sprintf("`%s` = %s", column, value))
			}
		}
		if unset != nil || fixed != nil {
			section += fmt.Sprintf("| `%s` | %s | %s |\n", name, strings.Join(unset, ", "), strings.Join(fixed, ", "))
		}
	}
	return section + "\n## Empty relations\n\nssmr has no objects or statistics of these kinds: " + strings.Join(empty, ", ") + ".\n"
}

// columnUses describes how a generator of rows, and the code that it can reach, refers to columns.
type columnUses struct {
	mentions  map[string]int    // the words in string literals
	constants map[string]string // the values that the generator sets unconditionally
}

func (u columnUses) mention(words string, n int) {
	for word := range strings.FieldsSeq(words) {
		u.mentions[word] += n
	}
}

// count returns the number of references to a column, including names that are built from a prefix and a suffix.
func (u columnUses) count(column string) int {
	n := u.mentions[column]
	for i := range column {
		if column[i] == '_' {
			n += u.mentions[column[:i]] * u.mentions[column[i:]]
		}
	}
	return n
}

func (s source) columnUses(generator ast.Expr) columnUses {
	reached, seen := []ast.Node{generator}, make(map[string]bool)
	for i := 0; i < len(reached); i++ {
		for _, id := range find[*ast.Ident](reached[i]) {
			if !seen[id.Name] {
				seen[id.Name] = true
				reached = append(reached, s[id.Name]...)
			}
		}
	}
	u := columnUses{make(map[string]int), make(map[string]string)}
	for _, literal := range find[*ast.BasicLit](reached...) {
		u.mention(s.text(literal), 1)
	}
	for _, call := range find[*ast.CallExpr](reached...) {
		if types.ExprString(call.Fun) == "r.setZeros" {
			u.mention(s.text(call.Args[0]), -1)
		}
	}
	for _, declaration := range reached {
		emits := slices.ContainsFunc(find[*ast.Ident](declaration), func(id *ast.Ident) bool { return id.Name == "emit" })
		ast.Inspect(declaration, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.IfStmt, *ast.SwitchStmt:
				return false
			case *ast.CallExpr:
				if types.ExprString(n.Fun) == "r.set" {
					u.constants[s.text(n.Args[0])] = shownConstant(n.Args[1])
				}
			}
			return emits
		})
	}
	return u
}

// shownConstant returns the value of a constant datum, or "" for another expression.
func shownConstant(e ast.Expr) string {
	match := constantValue.FindStringSubmatch(types.ExprString(e))
	switch {
	case match == nil:
		return ""
	case match[3] == "catalog.BootstrapRole":
		return "the first superuser"
	case strings.HasPrefix(match[3], "catalog."):
		return "a fixed OID"
	case match[3] != "":
		return strings.ReplaceAll(match[3], `"`, "`")
	}
	return map[string]string{"yes": "true", "no": "false", "datum.Null": "NULL"}[match[0]]
}
