package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// BuiltinOperator names an operator in a syntax tree that the binder builds. An unqualified name would let any role that
// can create objects in the search path change the meaning of the tree.
func BuiltinOperator(name string) ast.Operator { return ast.Operator{Schema: "pg_catalog", Name: name} }

// userOperators returns the user-defined operators that op may refer to.
func (r *Resolver) userOperators(op ast.Operator) []*catalog.Definition {
	return r.VisibleOverloads(op.Schema, op.Name, catalog.OperatorNames)
}

// chooseOperator resolves an operator for one or two operands. It returns the user-defined operator and the types to
// which the operands must be converted, or nil if op is left to the built-in operators.
func (b *ExprBinder) chooseOperator(op ast.Operator, args []expr.Expr) (*catalog.Definition, []datum.Type, error) {
	var defs []*catalog.Definition
	var candidates []expr.UserCandidate
	for _, d := range b.Names.userOperators(op) {
		types := slices.DeleteFunc([]datum.Type{d.Operator.Left.Type, d.Operator.Right.Type}, func(t datum.Type) bool { return t.OID == 0 })
		if len(types) == len(args) {
			defs, candidates = append(defs, d), append(candidates, expr.UserCandidate{Args: types, Rank: b.operatorRank(d)})
		}
	}
	choice := expr.BuiltinCandidate
	if len(defs) > 0 {
		rank := b.Names.RankOfSchema(catalog.CatalogSchema)
		if op.Schema != "" && !b.Names.HasOperators(op.Schema) {
			rank = expr.NoBuiltins
		}
		if choice = expr.ChooseOperator(op.Name, resolve.TypesOf(args), candidates, rank); choice == expr.NoCandidate && rank == expr.NoBuiltins {
			return nil, nil, pgerror.New(pgerror.UndefinedFunction, "operator does not exist: %s", operatorSignature(op, args)).
				WithHint("No operator matches the given name and argument types. You might need to add explicit type casts.")
		}
	}
	switch {
	case choice == expr.AmbiguousCandidates:
		return nil, nil, pgerror.New(pgerror.AmbiguousFunction, "operator is not unique: %s", operatorSignature(op, args)).
			WithHint("Could not choose a best candidate operator. You might need to add explicit type casts.")
	case choice < 0:
		return nil, nil, nil
	}
	declared := candidates[choice].Args
	types, err := expr.ActualTypes(resolve.TypesOf(args), declared, declared)
	return defs[choice], types, err
}

// operator applies a built-in or user-defined operator to one or two operands. A user-defined operator becomes a call of
// its function.
func (b *ExprBinder) operator(op ast.Operator, args []expr.Expr) (expr.Expr, error) {
	d, types, err := b.chooseOperator(op, args)
	switch {
	case err != nil:
		return nil, err
	case d == nil && len(args) == 1:
		return expr.NewOperator(op.Name, nil, args[0])
	case d == nil:
		if isInequality(op.Name) {
			if _, err := b.collations.sortKeys(b.collations.inputs, args); err != nil {
				return nil, err
			}
		}
		return expr.NewOperator(op.Name, args[0], args[1])
	}
	for i := 0; i < len(args) && err == nil; i++ {
		args[i], err = expr.Coerce(args[i], types[i], expr.Implicit)
	}
	if err != nil {
		return nil, err
	}
	b.Names.Bindings().noteOperator(op, d)
	x, _, err := b.supportCall(d.Operator.Function, args)
	return x, err
}

// checkImpliedOperator fails if a construct that compares x with each of the others would need a user-defined operator to do so.
func (b *ExprBinder) checkImpliedOperator(construct, name string, x expr.Expr, others ...expr.Expr) error {
	op := ast.Operator{Name: name}
	if stored := b.Names.Stored; stored != nil && !stored.Recording || len(b.Names.userOperators(op)) == 0 {
		return nil
	}
	for _, other := range others {
		if d, _, _ := b.chooseOperator(op, []expr.Expr{x, other}); d != nil {
			return pgerror.NotSupported("a user-defined operator in %s", construct).WithHint("Use the operator %s directly.", name)
		}
	}
	return nil
}

// checkRowOperator is like checkImpliedOperator for the fields of two rows.
func (b *ExprBinder) checkRowOperator(name string, left, right []expr.Expr) (err error) {
	for i := 0; i < min(len(left), len(right)) && err == nil; i++ {
		err = b.checkImpliedOperator("a comparison of rows or with a subquery", name, left[i], right[i])
	}
	return err
}

// implyingEquality wraps the constructor of an expression that compares its first argument with the others.
func (b *ExprBinder) implyingEquality(construct string, build func([]expr.Expr) (expr.Expr, error)) func([]expr.Expr) (expr.Expr, error) {
	return func(x []expr.Expr) (expr.Expr, error) {
		if err := b.checkImpliedOperator(construct, "=", x[0], x[1:]...); err != nil {
			return nil, err
		}
		return build(x)
	}
}

// operatorRank returns the rank of a user-defined operator. In stored text it hides a built-in operator only if it did so
// when the text was stored, which is never the case with the usual search path.
func (b *ExprBinder) operatorRank(d *catalog.Definition) int {
	if b.Names.Stored != nil {
		return resolve.SchemaRank*len(b.Names.SearchPath()) + b.Names.RankOfSchema(d.Schema)
	}
	return b.Names.RankOfSchema(d.Schema)
}

func operatorSignature(op ast.Operator, args []expr.Expr) string {
	text := op.Name + " " + args[len(args)-1].Type().WithMod(-1).String()
	if op.Schema != "" {
		text = op.Schema + "." + text
	}
	if len(args) == 2 {
		text = args[0].Type().WithMod(-1).String() + " " + text
	}
	return text
}
