package plpgsql

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// triggerVariables declares the variables of a trigger function, in the order of triggerValues.
var triggerVariables = [...]variable{
	{name: "new"}, {name: "old"}, {name: "tg_name"}, {name: "tg_when"}, {name: "tg_level"}, {name: "tg_op"}, {name: "tg_relid"},
	{name: "tg_relname"}, {name: "tg_table_name"}, {name: "tg_table_schema"}, {name: "tg_nargs"}, {name: "tg_argv"},
}

func triggerValues(e *routine.TriggerEvent) [len(triggerVariables)]routine.Value {
	row := typeOf(e.Table.RowType())
	row.Fields = e.RowType
	name := func(s string) routine.Value { return routine.ValueOf(datum.NewText(s), datum.Name) }
	var argv datum.Datum
	if len(e.Args) > 0 {
		args := make([]datum.Datum, len(e.Args))
		for i, arg := range e.Args {
			args[i] = datum.NewText(arg)
		}
		argv = datum.NewArrayDims(datum.Text, []datum.Dim{{Len: int32(len(args)), Lower: 0}}, args)
	}
	return [...]routine.Value{
		{Datum: e.New, Type: row}, {Datum: e.Old, Type: row}, name(e.Name), textValue(e.When), textValue(e.Level),
		textValue(e.Operation), routine.ValueOf(datum.NewInt(int64(e.Table.OID)), datum.OID), name(e.Table.Name), name(e.Table.Name),
		name(e.Schema), routine.ValueOf(datum.NewInt(int64(len(e.Args))), datum.Int4), routine.ValueOf(argv, datum.TextArray),
	}
}

// storeArguments initializes the arguments and the implicit variables, and determines the result type.
func (f *frame) storeArguments(c *routine.Call) error {
	if f.prog.kind == triggerFunction {
		values := triggerValues(c.Trigger)
		f.result.typ = values[0].Type
		for i := range values {
			if err := f.define(f.prog.implicit+i, values[i]); err != nil {
				return err
			}
		}
		return nil
	}
	r, input := c.Routine.Routine, 0
	for i, arg := range r.Args {
		v := routine.Value{Type: routine.Type{TypeRef: arg.Type}}.WithDomain(c.Domains.Arg(r, i))
		if arg.Mode.IsInput() {
			v.Datum, v.Type.Type = c.Args[input], c.ArgTypes[input].WithMod(-1)
			v.Type.Fields = v.Row()
			input++
		} else if catalog.IsPolymorphic(arg.Type.Type) {
			var err error
			if v.Type.Type, err = actualType(arg.Type.Type, r, c.ArgTypes); err != nil {
				return err
			}
		}
		v.Type = f.withFields(v.Type)
		if err := f.define(i, v); err != nil {
			return err
		}
		if v.Type.Type.Is(datum.Record) {
			f.vars.slots[i].declared.Fields, f.vars.slots[i].declared.FieldDomains = nil, nil
		}
	}
	returns := routine.Type{TypeRef: r.Returns, Fields: c.Columns}.WithDomain(c.Domains.Result(r))
	returns.Type = c.Returns
	f.result.typ = f.withFields(returns)
	if f.prog.outputsAreRow() {
		f.result.typ.Fields = f.outputColumns(r)
	}
	if f.prog.implicit >= 0 {
		return f.define(f.prog.implicit, routine.Value{Type: f.result.typ})
	}
	return nil
}

// define sets the type and the value of a variable.
func (f *frame) define(slot int, v routine.Value) error {
	f.vars.slots[slot].declared = v.Type
	return f.store(slot, v)
}

// actualType returns the type that a polymorphic type stands for in a call with the given input types.
func actualType(t datum.Type, r *catalog.Routine, inputs []datum.Type) (datum.Type, error) {
	var declared []datum.Type
	for _, in := range r.InputTypes() {
		declared = append(declared, in.Type)
	}
	actual, err := expr.ActualTypes(inputs[:len(declared)], declared, []datum.Type{t})
	if err != nil {
		return t, err
	}
	return actual[0], nil
}

// withFields fills in the fields of a composite type.
func (f *frame) withFields(t routine.Type) routine.Type {
	if t.Fields == nil && t.Type.IsComposite() {
		t.Fields = f.host.Fields(t.Type)
	}
	return t
}
