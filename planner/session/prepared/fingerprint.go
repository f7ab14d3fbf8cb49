package prepared

import (
	"context"
	"strconv"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plancache"
	"github.com/ssmr/ssmr/planner/semantics/dml"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// Statements without parameters have their values inline, so each has a different text, and parsing and binding
// account for half the cost of a point read. To avoid that cost, statements that differ only in their literals
// (they have the same fingerprint) share a plan.
//
// The first statement with a fingerprint is planned normally, which reveals the literals that parameters can
// replace (dml.VisitParameterizableLiterals). The second is additionally planned with those parameters, and that plan is cached. For
// later statements, only the literals are parsed.
//
// Invariant: sharing a plan never changes the meaning of a statement. Statements with the same fingerprint are
// identical byte for byte, except for the literals. A parameter has the type that its literal would have had. If a
// literal is not valid for that type, the statement is planned separately so that it reports the usual error.

// Fingerprinted is a statement split into its fingerprint and its literals.
type Fingerprinted struct {
	Fingerprint lexer.Fingerprint
	Parameters  []plancache.LiteralParam // nil until the fingerprint has been analyzed
}

// position returns the position of the parameter's literal in the statement, including its sign.
func (f *Fingerprinted) position(p plancache.LiteralParam) int {
	l := &f.Fingerprint.Literals[p.Literal]
	if p.Negative {
		return l.Minus
	}
	return l.Position
}

// Text returns the text of the parameter's literal, in the same form as ast.Literal.
func (f *Fingerprinted) Text(p plancache.LiteralParam) string {
	text := f.Fingerprint.Literals[p.Literal].Text
	if p.Negative {
		return "-" + text
	}
	return text
}

// declaredType returns the type of the parameter. It returns datum.Unknown for a string, whose type is inferred
// from context.
func (f *Fingerprinted) declaredType(p plancache.LiteralParam) datum.Type {
	switch l := &f.Fingerprint.Literals[p.Literal]; l.Kind {
	case ast.Integer:
		if l.Int8 {
			return datum.Int8
		}
		return datum.Int4
	case ast.Numeric:
		return datum.Numeric
	}
	return datum.Unknown
}

// FindParameters uses the statement's syntax tree to determine which literals can become parameters.
func (f *Fingerprinted) FindParameters(tree ast.Statement) {
	literals := f.Fingerprint.Literals
	at := make(map[int]plancache.LiteralParam, len(literals)) // keyed by position in the text
	for i := range literals {
		l := &literals[i]
		at[l.Position] = plancache.LiteralParam{Literal: i}
		// A literal can absorb its minus sign only if that does not change its type. For example, 2147483648 is an
		// int8, but -2147483648 is an int4.
		if l.Minus > 0 && l.Kind != ast.String && !l.Int8 {
			at[l.Minus] = plancache.LiteralParam{Literal: i, Negative: true}
		}
	}
	found := make([]*plancache.LiteralParam, len(literals))
	dml.VisitParameterizableLiterals(tree, func(_ *ast.Expr, l *ast.Literal) {
		if p, ok := at[l.Position()]; ok && f.Text(p) == l.Text {
			found[p.Literal] = &p
		}
	})
	f.Parameters = []plancache.LiteralParam{}
	for _, p := range found {
		if p != nil {
			f.Parameters = append(f.Parameters, *p)
		}
	}
}

// Key returns the cache key of the shared plan. Its text is the fingerprint, with the literals that are not
// parameters filled back in.
func (f *Fingerprinted) Key(settings plancache.Settings) plancache.Key {
	if len(f.Parameters) == len(f.Fingerprint.Literals) {
		return plancache.Key{Text: f.Fingerprint.Text, Settings: settings}
	}
	next := 0
	text := f.Fingerprint.WithLiterals(func(literal int) bool {
		if next < len(f.Parameters) && f.Parameters[next].Literal == literal {
			next++
			return false
		}
		return true
	})
	return plancache.Key{Text: text, Settings: settings}
}

// Values parses the literals as the types that the shared plan expects. It reports false if a literal is not valid
// for its type.
func (f *Fingerprinted) Values(places []datum.Type, format *datum.Format) ([]datum.Datum, bool) {
	out := make([]datum.Datum, len(f.Parameters))
	for i, p := range f.Parameters {
		var err error
		if f.Fingerprint.Literals[p.Literal].Kind == ast.Integer {
			var n int64
			n, err = strconv.ParseInt(f.Text(p), 10, 64)
			out[i] = datum.NewInt(n)
		} else {
			out[i], err = expr.ReadLiteral(f.Text(p), places[i], format)
		}
		if err != nil {
			return nil, false
		}
	}
	return out, true
}

// ParseTemplate parses the statement and replaces its literals with parameters in the syntax tree.
func (f *Fingerprinted) ParseTemplate(ctx context.Context, text string) (*Statement, error) {
	tree, err := dialect.Parse(ctx, text)
	if err != nil {
		return nil, err
	}
	st := &Statement{Tree: tree}
	at := make(map[int]int, len(f.Parameters)) // parameter numbers by position in the text
	for i, p := range f.Parameters {
		at[f.position(p)] = i + 1
		st.Declared = append(st.Declared, f.declaredType(p))
	}
	dml.VisitParameterizableLiterals(tree, func(slot *ast.Expr, l *ast.Literal) {
		if n := at[l.Position()]; n > 0 {
			*slot = &ast.Param{Pos: l.Pos, Number: n}
		}
	})
	return st, nil
}
