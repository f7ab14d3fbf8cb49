package bind

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// RoutineScope holds the names that a routine makes visible to one of its statements.
type RoutineScope struct {
	Variables routine.Variables // nil if the statement cannot refer to variables
	Conflict  routine.NameConflict
	Stored    *catalog.View // see routine.Statement.Stored
	// Trigger supplies the transition tables. It is nil unless the routine is a trigger function.
	Trigger *routine.TriggerEvent
	// Collation is the collation of the call's arguments.
	Collation expr.Collation
	// IsExpression is true if the statement is the query for an expression.
	IsExpression bool
	// SuffixOf, if not nil, is the slot that was passed to routine.Host.EvaluateSuffix.
	SuffixOf *int
	MaxRows  int64 // see routine.Statement.MaxRows
	// ValidateOnly is true if the routine is being created, so that the plan will not be executed.
	ValidateOnly bool

	inlined *inlinedArguments // set if the statement is inlined into another one
}

// collationOf returns the collation of a variable or a field that has the given value. It does not know those of the fields of
// composite types, except for NEW and OLD.
func (s *RoutineScope) collationOf(v *plan.Variable, value *routine.Value) expr.Collation {
	if len(v.Path) == 0 {
		if declared, ok := s.Variables.(routine.Collator); ok && declared.Collation(v.Slot) != nil {
			return *declared.Collation(v.Slot)
		}
		return s.Collation
	}
	if value.Type.Collation != nil {
		return *value.Type.Collation
	}
	if s.Trigger != nil && len(v.Path) == 1 && (v.Name == "new" || v.Name == "old") {
		for i := range s.Trigger.Table.Columns {
			if c := &s.Trigger.Table.Columns[i]; (c.Collation != "" || c.UserCollation != 0) && c.HasName(v.Path[0]) {
				return ColumnCollation(c).ofArguments()
			}
		}
	}
	return expr.Collation{}
}

// Values appends the current values of a plan's variables to dst. ok is false if a variable no longer has the type,
// the domain and the collation that it had when the plan was built.
func (s *RoutineScope) Values(dst []datum.Datum, p *plan.Plan) (values []datum.Datum, ok bool) {
	for i := range p.Variables {
		want := &p.Variables[i]
		v := s.valueFor(want)
		var parent datum.Type
		for _, name := range want.Path {
			parent = v.Type.Type
			if v, ok = v.Field(name); !ok {
				return dst, false
			}
		}
		if variableType(v.Type.Type) != want.Type || !routine.SameFields(v.Row(), want.Fields) ||
			want.Collation != nil && *want.Collation != s.collationOf(want, &v) {
			return dst, false
		}
		if !v.Domain().Equal(want.Domain) || want.FieldOf.OID != 0 && want.FieldOf != parent {
			return dst, false
		}
		dst = append(dst, v.Datum)
	}
	return dst, true
}

// variableType returns the type of the parameter that holds a value of type t.
func variableType(t datum.Type) datum.Type {
	if t == datum.Unknown {
		return datum.Text
	}
	return routine.ValueOf(datum.Null, t).Type.Type
}

// routineScope returns the scope of the routine that contains the statement. It returns nil if there is none, and
// while the text of an existing view or row security policy is being bound.
func (r *Resolver) routineScope() *RoutineScope {
	if n := r.Stored; n != nil && !n.InRoutine && (!n.Recording || n.WithinRecording) {
		return nil
	}
	return r.Config.Routine
}

// transitionTable returns the transition table with the given name, or nil if there is none.
func (r *Resolver) transitionTable(n ast.TableName) *plan.VirtualTable {
	if s := r.routineScope(); s != nil && s.Trigger != nil && n.Schema == "" {
		for _, t := range s.Trigger.Transitions {
			if t.Name == n.Name {
				return plan.TransitionTable(t.Name, s.Trigger.RowType)
			}
		}
	}
	return nil
}

// variableMatch is a variable or field that a name refers to.
type variableMatch struct {
	plan.Variable
	err        *pgerror.Error // set if the name starts with a record variable that lacks the field
	derivation *derivation
	known      checked.Domain
}

// FindVariable returns the variable that a dotted name refers to, or nil if there is none.
func (b *ExprBinder) FindVariable(name []string) *variableMatch {
	s := b.Names.routineScope()
	if s == nil || s.Variables == nil || len(name) == 0 {
		return nil
	}
	slot, used, ok := s.Variables.Lookup(name)
	if !ok {
		return nil
	}
	m := &variableMatch{Variable: plan.Variable{Slot: slot, Name: name[used-1], Path: slices.Clone(name[used:])}}
	v := s.borrow(slot)
	var parent datum.Type
	for i, field := range m.Path {
		parent = v.Type.Type
		record := name[used+i-1]
		switch {
		case v.Row() != nil:
		case v.Type.Type.Is(datum.Record):
			m.err = errUnassignedRecord(record)
			return m
		default:
			return nil
		}
		field = b.Names.currentFieldName(v.Type.Type, field)
		m.Path[i] = field
		m.derivation = b.fieldCollation(v.Type.Type, nil, field)
		if v, ok = v.Field(field); !ok {
			m.err = pgerror.New(pgerror.UndefinedColumn, "record \"%s\" has no field \"%s\"", record, field)
			return m
		}
	}
	m.Type, m.Fields = variableType(v.Type.Type), v.Row()
	m.Domain = v.Domain()
	m.known = b.Names.followed(m.Domain.WithoutCollations())
	m.derivation = cmp.Or(rowCollation(derivationsOf(m.Domain.Fields)), m.derivation)
	if parent.IsComposite() {
		m.known = b.Names.FieldDomain(parent, checked.Domain{}, 0, m.Path[len(m.Path)-1])
		if !m.known.IsZero() {
			m.FieldOf = parent
			b.Names.DependOnType(parent)
		}
	}
	if m.Type.IsCollatable() {
		m.Collation = new(s.collationOf(&m.Variable, &v))
		m.derivation = cmp.Or(implicitCollation(*m.Collation), m.derivation)
	}
	return m
}

func errUnassignedRecord(name string) *pgerror.Error {
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "record \"%s\" is not assigned yet", name).
		WithDetail("The tuple structure of a not-yet-assigned record is indeterminate.")
}

// variable binds a name that refers to a variable. It returns nil if the name must be bound as a column instead.
func (b *ExprBinder) variable(e *ast.ColumnRef, s *Scope) (expr.Expr, error) {
	m, err := b.chooseVariable(e, s)
	if m == nil {
		return nil, err
	}
	b.Names.Bindings().noteArgument(e, m)
	b.collations.inputs = m.derivation
	return b.variableValue(m, s)
}

// chooseVariable decides between a variable and a column or relation with the same name. It returns nil unless the
// variable is chosen.
func (b *ExprBinder) chooseVariable(e *ast.ColumnRef, s *Scope) (*variableMatch, error) {
	m := b.FindVariable(e.Parts)
	if m == nil {
		return nil, nil
	}
	conflict := b.Config.Routine.Conflict
	switch shadowed := b.namesColumn(e, s); {
	case shadowed && (m.err != nil || conflict == routine.UseColumn):
		return nil, nil
	case m.err != nil:
		return nil, m.err
	case shadowed && conflict != routine.UseVariable:
		return nil, pgerror.New(pgerror.AmbiguousColumn, "column reference \"%s\" is ambiguous", strings.Join(e.Parts, ".")).
			WithDetail("It could refer to either a PL/pgSQL variable or a table column.").At(e.Position())
	}
	return m, nil
}

// namesColumn reports whether a name refers to a column or to the whole row of a relation.
func (b *ExprBinder) namesColumn(e *ast.ColumnRef, s *Scope) bool {
	if !e.Star {
		_, _, err := b.Columns.findColumnOf(postgresColumns, s, e)
		if failed := pgerror.As(err); s != nil && err == nil || failed != nil && failed.Code == pgerror.AmbiguousColumn {
			return true
		}
		if len(e.Parts) > 1 {
			return false
		}
	}
	r, _, _ := b.Columns.findRelation(s, e.Parts, e)
	return r != nil
}

// numberedVariable binds $n in a statement of a routine.
func (b *ExprBinder) numberedVariable(e *ast.Param, s *Scope) (expr.Expr, error) {
	m := b.FindVariable([]string{"$" + strconv.Itoa(e.Number)})
	if m == nil {
		return nil, pgerror.New(pgerror.UndefinedParameter, "there is no parameter $%d", e.Number).At(e.Position())
	}
	b.collations.inputs = m.derivation
	return b.variableValue(m, s)
}

// variableFields expands variable.* into the variable's fields. expanded is false if e does not refer to a variable.
func (b *ExprBinder) variableFields(e *ast.ColumnRef, s *Scope) (items []OutputColumn, expanded bool, err error) {
	if m := b.FindVariable(e.Parts); m == nil || m.err == nil && m.Fields == nil && !m.Type.Is(datum.Record) {
		return nil, false, nil
	}
	m, err := b.chooseVariable(e, s)
	if m == nil {
		return nil, err != nil, err
	}
	if m.Fields == nil {
		return nil, true, errUnassignedRecord(m.Name)
	}
	for _, name := range m.Fields.Names {
		if err := b.Budget.CountNode(); err != nil {
			return nil, true, err
		}
		field := b.FindVariable(append(slices.Clone(e.Parts), name))
		if field == nil || field.err != nil {
			return nil, true, pgerror.New(pgerror.UndefinedColumn, "record \"%s\" has no field \"%s\"", m.Name, name)
		}
		x, err := b.variableValue(field, s)
		if err != nil {
			return nil, true, err
		}
		items = append(items, OutputColumn{X: x, Name: name, at: e, collation: field.derivation, Known: field.known})
	}
	return items, true, nil
}

// variableValue returns the expression that reads a variable in the scope s.
func (b *ExprBinder) variableValue(m *variableMatch, s *Scope) (x expr.Expr, err error) {
	if args := b.Config.Routine.inlined; args == nil {
		x = b.VariableParam(&m.Variable)
	} else if x, err = b.inlinedArgument(args, &m.Variable, s); err != nil {
		return nil, err
	}
	b.Columns.NoteDomain(x, m.known)
	return x, nil
}

// VariableParam returns the parameter that stands for a variable. A field of a record gets a parameter of its own,
// so that it can supply a key and the rest of the record is not sent to partitions.
func (b *ExprBinder) VariableParam(v *plan.Variable) expr.Expr {
	i := slices.IndexFunc(b.variables, func(known plan.Variable) bool { return known.Slot == v.Slot && slices.Equal(known.Path, v.Path) })
	if i < 0 {
		i, b.variables = len(b.variables), append(b.variables, *v)
	}
	if s := b.Config.Routine; s.SuffixOf != nil && *s.SuffixOf == v.Slot {
		b.targetUses++
	}
	if v.Fields == nil || !v.Type.Is(datum.Record) {
		return expr.NewParam(i, v.Type)
	}
	row := &datum.RowType{Names: v.Fields.Names}
	for _, t := range v.Fields.Types {
		row.Types = append(row.Types, variableType(t))
	}
	return expr.NewParam(i, b.recordType(row))
}

// paramsOfVariables returns the parameter types of a statement that is part of a routine.
func (b *ExprBinder) paramsOfVariables() *expr.ParamTypes {
	types := make([]datum.Type, len(b.variables))
	for i := range types {
		types[i] = b.variables[i].Type
	}
	return expr.NewParamTypes(types)
}
