package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// ParamTypes infers the types of a statement's parameters during binding. The first context that requires a type
// for an undeclared parameter determines the type, and later uses see that type.
type ParamTypes struct {
	types        []datum.Type
	contextTypes []datum.Type // type and modifier required by the deciding context; zero if none
	domain       []int        // indexes of the parameters whose context requires a domain
}

// NewParamTypes returns a ParamTypes that starts with the types declared by the client. An undeclared parameter has
// datum.Unknown or the zero Type.
func NewParamTypes(declared []datum.Type) *ParamTypes {
	p := &ParamTypes{types: append([]datum.Type(nil), declared...)}
	for i := range p.types {
		p.grow(i)
	}
	return p
}

// MaxParams is the maximum number of parameters of a statement.
const MaxParams = 65535

// Param returns parameter $(index+1) with the type known so far.
func (p *ParamTypes) Param(index int) (*Param, error) {
	if index < 0 || index >= MaxParams {
		return nil, NoSuchParam(index)
	}
	p.grow(index)
	return &Param{Index: index, Typ: p.types[index], types: p, kind: valueKind(p.types[index])}, nil
}

// Types returns the types inferred so far. An undetermined parameter has datum.Unknown.
func (p *ParamTypes) Types() []datum.Type { return p.types }

// TypesWithModifiers is like Types, but includes the type modifier of the context that determined each type. For
// example, if a parameter is assigned to a numeric(6, 2) column, Types reports numeric and TypesWithModifiers
// reports numeric(6, 2).
func (p *ParamTypes) TypesWithModifiers() []datum.Type {
	out := append([]datum.Type(nil), p.types...)
	for i, t := range p.contextTypes {
		if t.OID != 0 {
			out[i] = t
		}
	}
	return out
}

// Inputs returns the types with which parameter values must be parsed. They equal Types, except that a domain
// parameter has the domain's base type including its modifier.
func (p *ParamTypes) Inputs() []datum.Type {
	if len(p.domain) == 0 {
		return p.types
	}
	out := append([]datum.Type(nil), p.types...)
	for _, i := range p.domain {
		if p.contextTypes[i].OID != 0 {
			out[i] = p.contextTypes[i]
		}
	}
	return out
}

// MarkDomainParam must be called before x is coerced to a domain. If x is a parameter of unknown type, it records
// that the parameter belongs to a domain.
func MarkDomainParam(x Expr) {
	if e, ok := x.(*Param); ok && e.types != nil && e.types.types[e.Index] == datum.Unknown {
		e.types.domain = append(e.types.domain, e.Index)
	}
}

// Finish fails with 42P18 if a parameter's type is still unknown.
func (p *ParamTypes) Finish() error {
	for i, t := range p.types {
		if t == datum.Unknown {
			return pgerror.New(pgerror.IndeterminateDatatype, "could not determine data type of parameter $%d", i+1)
		}
	}
	return nil
}

func (p *ParamTypes) grow(index int) {
	for len(p.types) <= index {
		p.types = append(p.types, datum.Unknown)
	}
	for len(p.contextTypes) < len(p.types) {
		p.contextTypes = append(p.contextTypes, datum.Type{})
	}
	if p.types[index].OID == 0 {
		p.types[index] = datum.Unknown
	}
}

// inferType gives a parameter of unknown type the type that its context requires.
func (e *Param) inferType(to datum.Type) (*Param, error) {
	place := to
	to.Mod = -1
	if e.types != nil {
		switch have := e.types.types[e.Index]; {
		case have == datum.Unknown:
			e.types.types[e.Index] = to
			e.types.contextTypes[e.Index] = place
		case have != to:
			return nil, pgerror.New("42P08", "inconsistent types deduced for parameter $%d", e.Index+1).
				WithDetail("%s versus %s", have, to)
		}
	}
	return NewParam(e.Index, to), nil
}

// NoSuchParam returns the error for parameter $(index+1), if it does not exist.
func NoSuchParam(index int) error {
	return pgerror.New(pgerror.UndefinedParameter, "there is no parameter $%d", index+1)
}

// placeholders have one value of each of several kinds.
var placeholders = [...]datum.Datum{
	datum.NewBool(false), datum.NewInt(0), datum.NewFloat(0), datum.NewText(""), datum.NewByteString(""), datum.NewUUID([16]byte{}),
	datum.NewDate(0), datum.NewTime(0), datum.NewTimestamp(0), datum.NewTimestampTZ(0), datum.NewCIText(""),
}

// Placeholder returns a value that a parameter of type t cannot have, and the error of any expression that reads it. It
// stands for a value that could not be computed. The errors for one type differ for ten consecutive values of variant.
func Placeholder(t datum.Type, variant int) (datum.Datum, error) {
	v := placeholders[1+variant%(len(placeholders)-1)]
	if v.Kind() == t.Kind() {
		v = placeholders[0]
	}
	return v, wrongKind("parameter", v, t)
}
