package dialect

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// corpus returns the statements of all golden files.
func corpus(t testing.TB) []string {
	t.Helper()
	paths, err := filepath.Glob("testdata/trees/*")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no statements: %v", err)
	}
	var list []string
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, part := range strings.Split(string(text), "parse\n")[1:] {
			sql, _, _ := strings.Cut(part, "\n----\n")
			list = append(list, sql)
		}
	}
	return list
}

// dumpWithoutPositions is like dump, but omits positions and white space. It also omits the filler that TestSpacing
// inserts, which can appear in source text that the tree retains.
func dumpWithoutPositions(stmt ast.Statement) string {
	s := strings.ReplaceAll(dump(stmt), spacing, "")
	return regexp.MustCompile(`@\d+|Offset=\d+|\s`).ReplaceAllString(s, "")
}

// checkPositions checks that every node of a tree has a position within the text.
func checkPositions(t testing.TB, text string, n any) {
	t.Helper()
	maximum := utf8.RuneCountInString(text)
	var walk func(v reflect.Value)
	walk = func(v reflect.Value) {
		switch v.Kind() {
		case reflect.Pointer, reflect.Interface:
			if !v.IsNil() {
				walk(v.Elem())
			}
		case reflect.Slice:
			for i := 0; i < v.Len(); i++ {
				walk(v.Index(i))
			}
		case reflect.Struct:
			if v.IsZero() {
				return // an optional part that is absent
			}
			for i := 0; i < v.NumField(); i++ {
				if p, ok := v.Field(i).Interface().(ast.Pos); ok {
					if p < 1 || int(p) > maximum {
						t.Errorf("%q: position %d of %s, the text has %d characters", text, p, v.Type(), maximum)
					}
					continue
				}
				walk(v.Field(i))
			}
		}
	}
	walk(reflect.ValueOf(n))
}

// checkError checks that an error is not an internal error, and that its position is within the text.
func checkError(t testing.TB, text string, err error) {
	t.Helper()
	e := pgerror.As(err)
	if e == nil {
		t.Fatalf("%q: not a client error: %v", text, err)
		return
	}
	if e.Code == pgerror.InternalError {
		t.Errorf("%q: %v: %s", text, err, e.Detail)
	}
	if e.Position < 0 || e.Position > utf8.RuneCountInString(text)+1 {
		t.Errorf("%q: position %d: %v", text, e.Position, err)
	}
}
