package pgcatalog

import (
	"fmt"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// routineFunction returns a catalog function whose first argument is an OID in pg_proc. It calls user for a
// user-defined routine, and builtin for any other OID.
func routineFunction(user func(*Source, *catalog.Definition, []datum.Datum) (datum.Datum, error), builtin catalogFunction) catalogFunction {
	return func(s *Source, a []datum.Datum) (datum.Datum, error) {
		if d := s.overload(catalog.RoutineClass, oidOf(a[0])); d != nil {
			return user(s, d, a)
		}
		return builtin(s, a)
	}
}

// routineArguments implements pg_get_function_arguments.
func routineArguments(s *Source, d *catalog.Definition, _ []datum.Datum) (datum.Datum, error) {
	return text(s.argumentList(d.Routine, true)), nil
}

// routineIdentityArguments implements pg_get_function_identity_arguments.
func routineIdentityArguments(s *Source, d *catalog.Definition, _ []datum.Datum) (datum.Datum, error) {
	return text(s.argumentList(d.Routine, false)), nil
}

// routineArgumentDefault implements pg_get_function_arg_default.
func routineArgumentDefault(s *Source, d *catalog.Definition, a []datum.Datum) (datum.Datum, error) {
	if n := a[1].Int(); n >= 1 && n <= int64(len(d.Routine.Args)) {
		return textOrNull(s.argumentDefault(&d.Routine.Args[n-1])), nil
	}
	return datum.Null, nil
}

// routineResult implements pg_get_function_result.
func routineResult(s *Source, d *catalog.Definition, _ []datum.Datum) (datum.Datum, error) {
	return textOrNull(s.resultClause(d.Routine)), nil
}

// routineStandardBody implements pg_get_function_sqlbody.
func routineStandardBody(s *Source, d *catalog.Definition, _ []datum.Datum) (datum.Datum, error) {
	if d.Routine.Body == nil {
		return datum.Null, nil
	}
	return s.standardBody(d.Routine)
}

// routineVisible implements pg_function_is_visible.
func routineVisible(s *Source, d *catalog.Definition, _ []datum.Datum) (datum.Datum, error) {
	return datum.NewBool(s.OverloadVisible(d)), nil
}

var modeKeywords = map[catalog.ArgMode]string{
	catalog.InArg: "IN", catalog.OutArg: "OUT", catalog.InOutArg: "INOUT", catalog.VariadicArg: "VARIADIC",
}

// argumentList returns the arguments of a routine as they are declared, without the columns of RETURNS TABLE.
func (s *Source) argumentList(f *catalog.Routine, defaults bool) string {
	var list []string
	for _, a := range f.Args {
		if a.Mode == catalog.TableArg {
			continue
		}
		item := s.nameAndType(&a)
		if a.Mode != catalog.InArg || f.Kind == catalog.ProcedureRoutine {
			item = modeKeywords[a.Mode] + " " + item
		}
		if defaults && a.Default != "" {
			item += " DEFAULT " + s.argumentDefault(&a)
		}
		list = append(list, item)
	}
	return strings.Join(list, ", ")
}

func (s *Source) nameAndType(a *catalog.RoutineArg) string {
	if a.Name == "" {
		return s.typeName(a.Type.Declared().OID)
	}
	return expr.QuoteIdent(a.Name) + " " + s.typeName(a.Type.Declared().OID)
}

// resultClause returns the text after RETURNS, or "" for a procedure.
func (s *Source) resultClause(f *catalog.Routine) string {
	var columns []string
	for _, a := range f.Args {
		if a.Mode == catalog.TableArg {
			columns = append(columns, s.nameAndType(&a))
		}
	}
	result := lexer.Reprint(s.typeName(f.Returns.Declared().OID)) // the type may be named begin
	switch {
	case f.Kind == catalog.ProcedureRoutine:
		return ""
	case columns != nil:
		return "TABLE(" + strings.Join(columns, ", ") + ")"
	case f.ReturnsSet:
		return "SETOF " + result
	}
	return result
}

// routineDefinition implements pg_get_functiondef.
func routineDefinition(s *Source, d *catalog.Definition, _ []datum.Datum) (datum.Datum, error) {
	f := d.Routine
	if f.Aggregate != nil {
		return datum.Null, pgerror.New(pgerror.WrongObjectType, "\"%s\" is an aggregate function", f.Name)
	}
	name := s.qualified(d.Schema, f.Name, false)
	if d.Schema == s.tempSchemaOID() {
		name = "pg_temp." + expr.QuoteIdent(f.Name)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "CREATE OR REPLACE %s %s(%s)\n", strings.ToUpper(f.Kind.String()), name, s.argumentList(f, true))
	if result := s.resultClause(f); result != "" {
		fmt.Fprintf(&b, " RETURNS %s\n", result)
	}
	fmt.Fprintf(&b, " LANGUAGE %s\n", f.Language)
	if attributes := routineAttributes(f); attributes != "" {
		b.WriteString(attributes + "\n")
	}
	for _, setting := range s.routineSettings(f) {
		name, value, _ := strings.Cut(setting, "=")
		fmt.Fprintf(&b, " SET %s TO %s\n", expr.QuoteIdent(name), settingLiterals(name, value))
	}
	if f.Body != nil {
		body, err := s.standardBody(f)
		return text(b.String() + body.Text() + "\n"), err
	}
	return text(b.String() + "AS " + sqlquote.DollarQuoted(f.Source, f.Kind.String()) + "\n"), nil
}

// routineAttributes returns the attributes that differ from the defaults, each after a space.
func routineAttributes(f *catalog.Routine) (list string) {
	add := func(wanted bool, words string) {
		if wanted {
			list += " " + words
		}
	}
	add(f.Volatility == catalog.ImmutableRoutine, "IMMUTABLE")
	add(f.Volatility == catalog.StableRoutine, "STABLE")
	add(f.Parallel != "", "PARALLEL "+strings.ToUpper(f.Parallel))
	add(f.Strict, "STRICT")
	add(f.SecurityDefiner, "SECURITY DEFINER")
	add(f.Leakproof, "LEAKPROOF")
	add(f.Cost != 0 && f.Cost != defaultCost, fmt.Sprintf("COST %.6g", f.Cost))
	add(f.Rows != 0 && f.Rows != defaultRows, fmt.Sprintf("ROWS %.6g", f.Rows))
	return list
}

// settingLiterals returns the value of a setting as one string literal, or as a list of them if it is a list of names.
func settingLiterals(name, value string) string {
	if name != "search_path" && name != "temp_tablespaces" {
		return sqlquote.Literal(value)
	}
	var list []string
	for rest := value; rest != ""; {
		item, after, ok := expr.CutIdent(strings.TrimSpace(rest), ",")
		list = append(list, sqlquote.Literal(item))
		if rest = strings.TrimPrefix(after, ","); !ok {
			break
		}
	}
	if list == nil {
		return "''"
	}
	return strings.Join(list, ", ")
}
