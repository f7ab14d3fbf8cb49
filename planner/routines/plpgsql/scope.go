package plpgsql

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// variable is a declaration. The variable's type is given by typeName, typeOf or typ, in that order.
type variable struct {
	name      string
	line      int
	typeName  string // for Host.ResolveType
	typeOf    *int   // the slot of x in x%TYPE
	typ       routine.Type
	collation string // the name after COLLATE, as it was written
	constant  bool
	notNull   bool
	initial   *sqlText
	isCursor  bool
	bound     *boundCursor
}

// typeResolver is routine.Host.ResolveType.
type typeResolver func(ctx context.Context, name string) (routine.Type, error)

// resolveType returns the type of a variable that does not copy the type of another one.
func (v *variable) resolveType(ctx context.Context, resolve typeResolver) (t routine.Type, err error) {
	t = v.typ
	if v.typeName != "" {
		if t, err = resolve(ctx, v.typeName); err != nil {
			return routine.Type{}, err
		}
	}
	return v.withCollation(ctx, t, resolve)
}

// withCollation applies the variable's COLLATE clause, if it has one, to its type t.
func (v *variable) withCollation(ctx context.Context, t routine.Type, resolve typeResolver) (routine.Type, error) {
	if v.collation == "" {
		return t, nil
	}
	collated, err := resolve(ctx, "pg_catalog.text COLLATE "+v.collation)
	if err != nil {
		return routine.Type{}, err
	}
	if !t.Type.IsCollatable() {
		return routine.Type{}, pgerror.New(pgerror.DatatypeMismatch, "collations are not supported by type %s", t.Type.WithMod(-1))
	}
	t.Collation = collated.Collation
	return t, nil
}

// scope holds the names that are visible at one point of a body. It is immutable: the scopes of one block share their
// map, and each sees only the names that were declared before it.
type scope struct {
	parent  *scope
	label   string
	isLoop  bool
	names   map[string]declaredName
	visible int
}

type declaredName struct{ slot, order int }

func (s *scope) nested(label string, isLoop bool) *scope {
	return &scope{parent: s, label: label, isLoop: isLoop, names: map[string]declaredName{}}
}

// with returns a scope that also has the given name. s must be the latest scope of its block.
func (s *scope) with(name string, slot int) *scope {
	next := *s
	next.names[name] = declaredName{slot, s.visible}
	next.visible++
	return &next
}

func (s *scope) local(name string) (slot int, ok bool) {
	n, ok := s.names[name]
	return n.slot, ok && n.order < s.visible
}

// lookup is like routine.Variables.Lookup. Further parts can follow only a variable for which isRow is true, so a scalar
// variable does not hide a table of the same name.
func (s *scope) lookup(name []string, isRow func(slot int) bool) (slot, used int, ok bool) {
	for ; s != nil; s = s.parent {
		if slot, ok := s.local(name[0]); ok && (len(name) == 1 || isRow(slot)) {
			return slot, 1, true
		}
		if len(name) > 1 && s.label == name[0] {
			if slot, ok := s.local(name[1]); ok && (len(name) == 2 || isRow(slot)) {
				return slot, 2, true
			}
		}
	}
	return 0, 0, false
}
