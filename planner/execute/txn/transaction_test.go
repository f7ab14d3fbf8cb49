package txn

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
)

type unusedCatalog = Catalog

type emptyCatalog struct {
	unusedCatalog
	snap catalog.Snapshot
}

func (c *emptyCatalog) Catalog() *catalog.Snapshot { return &c.snap }

// The parts of a Transaction are layers. None may point to a later part, or to the Transaction, not even through an interface.
func TestPartsPointOnlyToEarlierParts(t *testing.T) {
	tx := reflect.ValueOf(NewManager(Config{}, nil, Dependencies{Catalog: new(emptyCatalog)}).Begin(Options{}))
	end := tx.Pointer() + tx.Elem().Type().Size()
	var check func(path string, v reflect.Value, start uintptr)
	check = func(path string, v reflect.Value, start uintptr) {
		switch v.Kind() {
		case reflect.Struct:
			for field, value := range v.Fields() {
				check(path+"."+field.Name, value, start)
			}
		case reflect.Interface:
			check(path, v.Elem(), start)
		case reflect.Func:
			if !v.IsNil() {
				t.Errorf("%s is a closure, which costs an allocation and may hide a pointer to the Transaction", path)
			}
		case reflect.Pointer:
			if v.Type() == tx.Type() || start <= v.Pointer() && v.Pointer() < end {
				t.Errorf("%s points back to %s", path, v.Type())
			}
		}
	}
	for field, part := range tx.Elem().Fields() {
		check(field.Name, part, part.UnsafeAddr())
	}
}

// Objects that exist only during a commit or a statement must not hold the Transaction either. Borrowed is its owner.
func TestNoStructHoldsTheTransaction(t *testing.T) {
	names, _ := filepath.Glob("*.go") // fails only for a malformed pattern
	files := token.NewFileSet()
	for _, name := range names {
		file, err := parser.ParseFile(files, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			spec, ok := node.(*ast.TypeSpec)
			if !ok || spec.Name.Name == "Borrowed" {
				continue
			}
			for inner := range ast.Preorder(spec.Type) {
				if pointer, ok := inner.(*ast.StarExpr); ok && types.ExprString(pointer) == "*Transaction" {
					t.Errorf("%s: %s holds the Transaction; give it the parts that it needs", files.Position(inner.Pos()), spec.Name)
				}
			}
		}
	}
}
