package expr

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// head decodes the fields of a node other than its children. It returns a function that builds the node from the
// children.
func (r *decoder) head(tag byte) func([]Expr) (Expr, error) {
	switch tag {
	case tagConst:
		t := r.typ()
		v := r.datum()
		if r.oids != nil {
			v = r.oids.constant(v, t)
		}
		if !v.IsNull() && v.Kind() != t.Kind() || v.Kind() == datum.KindArray && !arrayFits(v, t) {
			r.Fail(malformed())
		}
		return leaf(&Const{Value: v, Typ: t})
	case tagColumn:
		i := r.index()
		t := r.typ()
		return leaf(NewColumn(i, t, r.Text()))
	case tagParam:
		i := r.index()
		return leaf(NewParam(i, r.typ()))
	case tagCaseTest:
		return leaf(newCaseTest(r.typ()))
	case tagCall:
		return r.callHead()
	case tagAnd:
		return withSomeChildren(func(k []Expr) (Expr, error) { return NewAndInterruptible(r.ctx, k) })
	case tagOr:
		return withSomeChildren(func(k []Expr) (Expr, error) { return NewOrInterruptible(r.ctx, k) })
	case tagNot:
		return withChildCount(1, func(k []Expr) (Expr, error) { return NewNot(k[0]) })
	case tagCast:
		ctx := CoercionContext(r.Byte())
		t := r.typ()
		if ctx > Input {
			r.Fail(malformed())
		}
		return withChildCount(1, func(k []Expr) (Expr, error) { return storedCast(k[0], t, ctx) })
	}
	return r.moreHeads(tag)
}

func (r *decoder) callHead() func([]Expr) (Expr, error) {
	fn, t := r.function(), r.typ()
	op := r.Text()
	if r.Err() != nil {
		return nil
	}
	return func(k []Expr) (Expr, error) {
		c, ok := expandVariadic(fn, len(k))
		if op != "" { // an operator passes a variadic argument as an array
			c, ok = overloadCandidate{fn, fn.Args}, len(k) == len(fn.Args)
		}
		if !ok {
			return nil, malformed()
		}
		if err := checkArgs(c, k); err != nil {
			return nil, err
		}
		if !resultFits(c, k, t) {
			return nil, malformed()
		}
		return newCall(fn, k, t, op)
	}
}

// checkArgs verifies the argument types of a decoded call, so that a function never receives a kind of value that
// it cannot handle.
func checkArgs(c overloadCandidate, args []Expr) error {
	for i, a := range args {
		d := c.args[i]
		switch {
		case d.OID == oidAnyArray || d.OID == oidAnyCompatibleArray:
			if a.Type().Kind() != datum.KindArray {
				return malformed()
			}
		case polymorphic(d.OID):
		case d.Kind() != a.Type().Kind():
			return malformed()
		}
	}
	return nil
}

// resultFits reports whether t, the type of a decoded call, is the function's result type for the given arguments.
func resultFits(c overloadCandidate, args []Expr, t datum.Type) bool {
	if !polymorphic(c.fn.Result.OID) {
		return c.fn.Result.OID == t.OID
	}
	types := make([]datum.Type, len(args))
	for i, a := range args {
		types[i] = a.Type()
	}
	_, g, err := resolvePolymorphic(types, c.args)
	return err == nil && g.substitute(c.fn.Result).OID == t.OID
}

// checkSameKind verifies that the expressions have the same datum kind as t.
func checkSameKind(t datum.Type, list ...Expr) error {
	for _, e := range list {
		if e.Type().Kind() != t.Kind() {
			return malformed()
		}
	}
	return nil
}

// checkComparison verifies the function and operands of a decoded comparison.
func checkComparison(fn *Overload, l, r Expr) error {
	c, ok := expandVariadic(fn, 2)
	if !ok || fn.Result != datum.Bool {
		return malformed()
	}
	return checkArgs(c, []Expr{l, r})
}

func (r *decoder) moreHeads(tag byte) func([]Expr) (Expr, error) {
	switch tag {
	case tagCase:
		return r.caseHead()
	case tagCoalesce:
		t := r.typ()
		return withSomeChildren(func(k []Expr) (Expr, error) {
			if err := checkSameKind(t, k...); err != nil {
				return nil, err
			}
			return (&Coalesce{Typ: t}).withChildren(r.ctx, k)
		})
	case tagRoutine:
		return r.routineHead()
	case tagDomain:
		return r.domainHead()
	case tagMinMax:
		greatest, t := r.Byte() == 1, r.typ()
		return withSomeChildren(func(k []Expr) (Expr, error) {
			if err := checkSameKind(t, k...); err != nil {
				return nil, err
			}
			return (&MinMax{Greatest: greatest, Typ: t}).withChildren(r.ctx, k)
		})
	case tagNullIf:
		fn := r.function()
		return withChildCount(2, func(k []Expr) (Expr, error) {
			if err := checkComparison(fn, k[0], k[1]); err != nil {
				return nil, err
			}
			return makeNullIf(fn, k[0], k[1])
		})
	case tagIsDistinct:
		not, fn := r.Byte() == 1, r.function()
		return withChildCount(2, func(k []Expr) (Expr, error) {
			if err := checkComparison(fn, k[0], k[1]); err != nil {
				return nil, err
			}
			return makeIsDistinct(fn, k[0], k[1], not)
		})
	case tagIsNull:
		not := r.Byte() == 1
		return withChildCount(1, func(k []Expr) (Expr, error) { return NewIsNull(k[0], not) })
	case tagBoolTest:
		truth, not := TruthValue(r.Byte()), r.Byte() == 1
		if truth > IsUnknown {
			r.Fail(malformed())
		}
		return withChildCount(1, func(k []Expr) (Expr, error) { return NewBoolTest(k[0], truth, not) })
	}
	return r.listHeads(tag)
}

func (r *decoder) caseHead() func([]Expr) (Expr, error) {
	operand, t := r.Byte() == 1, r.typ()
	return func(k []Expr) (Expr, error) {
		var first Expr
		if operand && len(k) > 0 {
			first, k = k[0], k[1:]
		}
		if len(k)%2 != 1 {
			return nil, malformed()
		}
		whens := make([]When, len(k)/2)
		for i := range whens {
			whens[i] = When{Cond: k[2*i], Then: k[2*i+1]}
			if whens[i].Cond.Type() != datum.Bool || checkSameKind(t, whens[i].Then) != nil {
				return nil, malformed()
			}
		}
		if err := checkSameKind(t, k[len(k)-1]); err != nil {
			return nil, err
		}
		return makeCase(r.ctx, first, whens, k[len(k)-1], t)
	}
}

func (r *decoder) listHeads(tag byte) func([]Expr) (Expr, error) {
	switch tag {
	case tagIn:
		not, fn := r.Byte() == 1, r.function()
		return withSomeChildren(func(k []Expr) (Expr, error) {
			for i, e := range k[1:] {
				if err := sqlfn.PollInterrupt(r.ctx, i); err != nil {
					return nil, err
				}
				if i > 0 && e.Type() == k[i].Type() {
					continue
				}
				if err := checkComparison(fn, k[0], e); err != nil {
					return nil, err
				}
			}
			return makeIn(r.ctx, fn, k, not)
		})
	case tagAnyAll:
		all, fn := r.Byte() == 1, r.function()
		op := r.Text()
		return withChildCount(2, func(k []Expr) (Expr, error) {
			elem, ok := k[1].Type().Elem()
			if !ok {
				return nil, malformed()
			}
			if err := checkComparison(fn, k[0], newCaseTest(elem)); err != nil {
				return nil, err
			}
			return makeAnyAll(fn, op, k[0], k[1], all)
		})
	case tagArray:
		t := r.typ()
		return func(k []Expr) (Expr, error) {
			elem, ok := t.Elem()
			if !ok {
				return nil, malformed()
			}
			if len(k) > 0 && k[0].Type().OID == t.OID {
				elem = t
			}
			for _, e := range k {
				if elem.IsArray() && e.Type().OID != t.OID {
					return nil, malformed()
				}
			}
			if err := checkSameKind(elem, k...); err != nil {
				return nil, err
			}
			return makeArray(r.ctx, k, t)
		}
	case tagSubscript:
		t := r.typ()
		return withSomeChildren(func(k []Expr) (Expr, error) {
			if elem, ok := k[0].Type().Elem(); !ok || elem.OID != t.OID || len(k) == 1 || !allInt4(k[1:]) {
				return nil, malformed()
			}
			return makeSubscript(k[0], k[1:], t)
		})
	case tagSlice:
		return withSomeChildren(func(k []Expr) (Expr, error) {
			if !k[0].Type().IsArray() || len(k) == 1 || len(k)%2 == 0 || !allInt4(k[1:]) {
				return nil, malformed()
			}
			return makeSlice(k[0], k[1:])
		})
	case tagRow:
		t, names := r.typ(), make([]string, 0, 8)
		for n := r.Uvarint(); n > 0 && r.Err() == nil; n-- {
			names = append(names, r.Text())
		}
		return func(k []Expr) (Expr, error) {
			if len(k) != len(names) || t.Kind() != datum.KindRecord || slices.Contains(k, nil) {
				return nil, malformed()
			}
			return NewRow(names, k, t)
		}
	case tagField:
		t, i := r.typ(), r.index()
		name := r.Text()
		return withChildCount(1, func(k []Expr) (Expr, error) {
			if k[0].Type().Kind() != datum.KindRecord {
				return nil, malformed()
			}
			return NewField(k[0], i, name, t)
		})
	case tagRowCompare:
		op := r.Text()
		return func(k []Expr) (Expr, error) {
			if len(k) == 0 || len(k)%2 != 0 || !rowOperator(op) {
				return nil, malformed()
			}
			return makeRowCompare(op, k[:len(k)/2:len(k)/2], k[len(k)/2:])
		}
	case tagBetween:
		not, symmetric := r.Byte() == 1, r.Byte() == 1
		return withChildCount(3, func(k []Expr) (Expr, error) { return makeBetween(k[0], k[1], k[2], not, symmetric) })
	case tagRowIn:
		not, width := r.Byte() == 1, r.index()
		return func(k []Expr) (Expr, error) {
			if width == 0 || len(k) <= width || len(k)%width != 0 {
				return nil, malformed()
			}
			return makeRowIn(r.ctx, k[:width:width], k[width:], not)
		}
	}
	r.Fail(malformed())
	return nil
}

func rowOperator(op string) bool { return op == "<" || op == "<=" || op == ">" || op == ">=" }

// allInt4 reports whether all non-nil expressions in list have type integer.
func allInt4(list []Expr) bool {
	for _, x := range list {
		if x != nil && x.Type() != datum.Int4 {
			return false
		}
	}
	return true
}
