package deparse

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Names formats object names, qualified as the session's search path requires.
type Names interface {
	datum.CatalogNames
	expr.RoutineNames
	expr.ExtensionNames
	// OverloadVisible reports whether the search path finds a routine or an operator.
	OverloadVisible(*catalog.Definition) bool
}

func qualified(schema, name string) string {
	return expr.QuoteIdent(schema) + "." + expr.QuoteIdent(name)
}

// relationName formats the name of the relation that e names. aliased means that an alias follows.
func (w *writer) relationName(e *ast.Table, aliased bool) string {
	r, snap := w.m.Item(e).Relation, w.m.Catalog
	var u catalog.NameReference
	var id object.OID
	switch {
	case r.Sequence != nil:
		id, u = r.Sequence.OID, catalog.NameReference{Class: r.Sequence.OID, InFrom: true}
	case r.Virtual != nil:
		return w.systemRelationName(r.Virtual.Schema, r.Virtual.Name)
	case r.Table == nil: // a WITH query
		return expr.QuoteIdent(e.Name.Name)
	case w.stored != nil:
		id, u = r.Table.OID, w.stored.tableName(r.Table)
	default:
		id = r.Table.OID
	}
	name, _ := snap.RelationName(id)
	switch {
	case w.stored != nil:
		u.Alias = when(!aliased, expr.QuoteIdent(name.Name))
		return w.stored.add(u)
	case w.withQueries[name.Name]:
		return qualified(snap.SchemaName(name.Schema), name.Name)
	}
	return w.names.NameOf(datum.RegClass, uint32(id))
}

func (w *writer) systemRelationName(schema, name string) string {
	snap := w.m.Catalog
	switch x := snap.Extension(catalog.StatementsExtension); {
	case w.stored != nil:
	case x != nil && strings.HasPrefix(name, x.Name): // PostgreSQL has it only in the extension's schema
		schema = snap.SchemaName(x.Schema)
	case schema == "pg_catalog" && !w.withQueries[name]:
		return expr.QuoteIdent(name)
	}
	return qualified(schema, name)
}

// typeName formats a type name of the definition.
func (w *writer) typeName(n ast.TypeName) string {
	t, err := w.m.Type(n)
	if err != nil {
		return w.fail(err)
	}
	return w.typeText(t.Declared())
}

func (w *writer) typeText(t datum.Type) string {
	if d := w.m.Catalog.Type(t); d != nil && w.stored != nil {
		return t.AddModifier(w.stored.add(catalog.NameReference{Type: d.OID}) + when(t.IsArray(), "[]"))
	}
	return expr.TypeText(t, w.names)
}

func (w *writer) collationName(n ast.TableName) string {
	switch c, err := w.m.Collation(n); {
	case err != nil:
		return w.fail(err)
	case c.OID == 0:
		return expr.QuoteIdent(cmp.Or(collatefn.NameOf(c.Name), "default"))
	case w.stored != nil:
		return w.stored.add(catalog.NameReference{Collation: c.OID})
	default:
		return w.names.NameOf(datum.RegCollation, uint32(c.OID))
	}
}

func (w *writer) functionName(e *ast.Call) string {
	switch chosen, isUserDefined := w.m.Routines[e]; {
	case isUserDefined && w.stored != nil:
		return w.stored.add(catalog.NameReference{Routine: chosen.OID})
	case isUserDefined && bundled.OfFunction(chosen.Routine.Name) != "": // the extension's function is visible in every search path
		return qualified(w.m.Catalog.SchemaName(chosen.Schema), chosen.Routine.Name)
	case isUserDefined:
		return w.names.RoutineName(uint32(chosen.OID))
	case bundled.OfFunction(e.Name) != "" && w.stored != nil:
		return w.stored.add(catalog.NameReference{Function: e.Name})
	case bundled.OfFunction(e.Name) != "":
		return w.names.FunctionName(e.Name)
	case e.Schema != "" || w.stored == nil && w.m.Catalog.OverloadsNamed(e.Name) != nil:
		return qualified(cmp.Or(e.Schema, "pg_catalog"), e.Name)
	}
	return expr.QuoteIdent(e.Name)
}

// operatorName formats an operator with the given operands. left is nil for a prefix operator.
func (w *writer) operatorName(op ast.Operator, left, right expr.Expr) string {
	snap := w.m.Catalog
	chosen, isUserDefined := w.m.Operators[op]
	switch {
	case isUserDefined && w.stored != nil:
		return w.stored.add(catalog.NameReference{Routine: chosen.OID})
	case w.stored != nil:
		return op.Name
	}
	builtin, exists := expr.OperatorText(op.Name, left, right, w.names)
	switch {
	case isUserDefined && (exists || !w.names.OverloadVisible(chosen.Definition)):
		return "OPERATOR(" + expr.QuoteIdent(snap.SchemaName(chosen.Schema)) + "." + op.Name + ")"
	case !isUserDefined && builtin == op.Name && slices.ContainsFunc(snap.OverloadsNamed(op.Name), w.mayHideBuiltin(left, right)):
		return "OPERATOR(pg_catalog." + op.Name + ")"
	}
	return builtin
}

// mayHideBuiltin returns a function that reports whether a user-defined operator would be chosen for the given operands.
func (w *writer) mayHideBuiltin(left, right expr.Expr) func(*catalog.Definition) bool {
	takes := func(declared catalog.TypeRef, x expr.Expr) bool { return x != nil && declared.Type.Is(x.Type()) }
	return func(d *catalog.Definition) bool {
		return d.Operator != nil && (takes(d.Operator.Left, left) || takes(d.Operator.Right, right)) && w.names.OverloadVisible(d)
	}
}

// constant formats the value of a string literal, without a cast.
func (w *writer) constant(c *expr.Const) string {
	settings := &datum.Format{Names: w.names}
	if w.stored == nil || !catalog.ValuesHoldNames(c.Typ) {
		return sqlquote.Literal(datum.TextOf(c.Value, c.Typ, settings))
	}
	if w.stored.bound {
		encoded, err := bind.EncodeStoredExpr(c)
		if err != nil {
			return w.fail(err)
		}
		u := catalog.NameReference{Value: encoded}
		if d := w.m.Catalog.Type(c.Typ); d != nil {
			u.Type = d.OID
		}
		return w.stored.add(u)
	}
	if c.Typ.Is(datum.RegClass) {
		if _, ok := w.m.Catalog.RelationName(object.OID(c.Value.Int())); ok {
			return w.stored.add(catalog.NameReference{Class: object.OID(c.Value.Int())})
		}
	}
	settings.Names = w.m.Format().Names
	return sqlquote.Literal(datum.TextOf(c.Value, c.Typ, settings))
}

// arbiterName formats the name in ON CONFLICT ON CONSTRAINT for a write to t.
func (w *writer) arbiterName(t *catalog.Table, name string) string {
	if w.stored == nil || !w.stored.bound || t.View != nil {
		return expr.QuoteIdent(name)
	}
	u := catalog.NameReference{Name: w.stored.indexOf(t.OID), Arbiter: t.OID}
	if i := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool { return x.Name == name && !x.Primary }); i >= 0 {
		u.Arbiter = t.Indexes[i].OID
	} else {
		w.stored.tables[u.Name].GroupedByKey = true
	}
	return w.stored.add(u)
}
