package sqlroutine

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// Program is the parsed body of a routine. It is immutable.
type Program struct {
	routine    *catalog.Routine
	label      string // the name that qualifies the arguments
	statements []*routine.Statement
	inputs     []catalog.RoutineArg
	positions  []int // of the inputs in routine.Args
}

// Parse splits the body of a routine into statements.
func Parse(ctx context.Context, r *catalog.Routine) (*Program, error) {
	texts, err := lexer.Split(ctx, r.Source)
	if err != nil {
		return nil, err
	}
	p := &Program{routine: r, label: r.Name}
	for _, text := range texts {
		p.statements = append(p.statements, &routine.Statement{SQL: text.SQL, Conflict: routine.UseColumn})
	}
	for _, v := range r.Body.Each() {
		p.label = v.Names[0].Name
		p.statements = append(p.statements, &routine.Statement{SQL: catalog.AsQuery(v.AsStored()), Conflict: routine.UseColumn, Stored: v})
	}
	if n := len(p.statements); n > 0 && !r.ReturnsSet && !r.Returns.Type.Is(datum.Void) {
		p.statements[n-1].MaxRows = 1
	}
	for i, a := range r.Args {
		if a.Mode.IsInput() {
			p.inputs = append(p.inputs, a)
			p.positions = append(p.positions, i)
		}
	}
	return p, nil
}

// Check validates the body for CREATE FUNCTION. fields is like routine.Host.Fields. describe binds a statement without
// running it, and returns its result columns or nil. The statements of a polymorphic routine cannot be checked
// until it is called.
func (p *Program) Check(fields func(datum.Type) *datum.RowType, describe func(*routine.Statement, routine.Variables) (*datum.RowType, error)) error {
	c := &routine.Call{Args: make([]datum.Datum, len(p.inputs)), Returns: p.routine.Returns.Type}
	for _, a := range p.inputs {
		c.ArgTypes = append(c.ArgTypes, a.Type.Type)
	}
	if slices.ContainsFunc(c.ArgTypes, catalog.IsPolymorphic) {
		return nil
	}
	var columns *datum.RowType
	var err error
	for _, s := range p.statements {
		if columns, err = describe(s, &arguments{p, c, fields}); err != nil {
			return err
		}
	}
	_, err = p.shapeOf(c, columns, fields)
	return p.addContext(err, "")
}

// OnlyStatement returns the statement of a body that has exactly one, and nil otherwise. The variables are NULL arguments
// of the given types, whose slots are their positions. fields is like routine.Host.Fields.
func (p *Program) OnlyStatement(types []datum.Type, fields func(datum.Type) *datum.RowType) (*routine.Statement, routine.Variables) {
	if len(p.statements) != 1 {
		return nil, nil
	}
	return p.statements[0], &arguments{p, &routine.Call{Args: make([]datum.Datum, len(types)), ArgTypes: types}, fields}
}

// Call runs a routine that returns at most one value.
func (p *Program) Call(ctx context.Context, host routine.Host, c *routine.Call) (result datum.Datum, err error) {
	seen := false
	err = p.CallSet(ctx, host, c, func(v datum.Datum) error {
		if !seen {
			result, seen = v, true
		}
		return nil
	})
	return result, err
}

// CallSet runs the routine and passes each value of its result to emit.
func (p *Program) CallSet(ctx context.Context, host routine.Host, c *routine.Call, emit func(datum.Datum) error) error {
	if len(p.statements) == 0 {
		_, err := p.shapeOf(c, nil, host.Fields)
		return p.addContext(err, " during startup")
	}
	args := &arguments{p, c, host.Fields}
	for i, s := range p.statements {
		result, err := host.Execute(ctx, s, args)
		if err == nil {
			if i == len(p.statements)-1 {
				err = p.emitRows(ctx, host, c, result, emit)
			}
			result.Close()
		}
		if err != nil {
			return p.addContext(err, fmt.Sprintf(" statement %d", i+1))
		}
	}
	return nil
}

func (p *Program) emitRows(ctx context.Context, host routine.Host, c *routine.Call, result *routine.Result, emit func(datum.Datum) error) error {
	shape, err := p.shapeOf(c, result.Columns, host.Fields)
	if err != nil || shape == nil {
		return err
	}
	for {
		if err := host.Step(ctx); err != nil {
			return err
		}
		row, ok, err := result.Next(ctx)
		if !ok {
			return err
		}
		v, err := shape.convert(ctx, host, row, result.Domains)
		if err == nil {
			err = emit(v)
		}
		if err != nil {
			return err
		}
	}
}

// addContext adds the routine's CONTEXT line to an error.
func (p *Program) addContext(err error, suffix string) error {
	e := pgerror.As(err)
	if e == nil {
		return err
	}
	copied := *e
	if copied.Where != "" {
		copied.Where += "\n"
	}
	copied.Where += `SQL function "` + p.routine.Name + `"` + suffix
	return &copied
}

// arguments implements routine.Variables. The slots are the positions of the input arguments.
type arguments struct {
	program *Program
	call    *routine.Call
	fields  func(datum.Type) *datum.RowType
}

// Lookup implements routine.Variables.
func (a *arguments) Lookup(name []string) (slot, used int, ok bool) {
	if len(name) > 1 && name[0] == a.program.label {
		if slot = a.find(name[1]); slot >= 0 {
			return slot, 2, true
		}
	}
	slot = a.find(name[0])
	return slot, 1, slot >= 0
}

func (a *arguments) find(name string) int {
	for i := range a.program.inputs {
		if name == a.program.inputs[i].Name || name == "$"+strconv.Itoa(i+1) {
			return i
		}
	}
	return -1
}

// Value implements routine.Variables.
func (a *arguments) Value(slot int) routine.Value {
	t := a.program.inputs[slot].Type.Type
	if catalog.IsPolymorphic(t) {
		t = a.call.ArgTypes[slot].WithMod(-1)
	}
	v := routine.ValueOf(a.call.Args[slot], t).WithDomain(a.call.Domains.Arg(a.program.routine, a.program.positions[slot]))
	if v.Datum.IsNull() {
		v.Type.Fields = a.fields(t)
	}
	return v
}
