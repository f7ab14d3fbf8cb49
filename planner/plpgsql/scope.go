package plpgsql

import "github.com/ssmr/ssmr/planner/routine"

// variable is a declaration. The variable's type is given by typeName, typeOf or typ, in that order.
type variable struct {
	name     string
	line     int
	typeName string // for Host.ResolveType
	typeOf   *int   // the slot of x in x%TYPE
	typ      routine.Type
	constant bool
	notNull  bool
	initial  *sqlText
	isCursor bool
	bound    *boundCursor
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
