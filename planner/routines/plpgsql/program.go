package plpgsql

import (
	"context"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// Program is a parsed body. It is immutable and independent of the catalog, so sessions may share it.
type Program struct {
	name      string // the label of the arguments
	signature string // for CONTEXT lines
	kind      programKind
	body      *block
	// variables is indexed by slot. The arguments come first, in their declared order.
	variables []*variable
	outputs   []int // the slots of the output arguments
	found     int   // the slot of FOUND
	// implicit is the first slot of the trigger variables, or the slot of $0. It is -1 if there are none.
	implicit int
	sql      []*sqlText // all embedded SQL
	// shadowing lists the declarations that hide a name of an enclosing block.
	shadowing []string
}

// programKind determines what a body returns.
type programKind uint8

const (
	scalarFunction programKind = iota
	voidFunction
	setFunction
	triggerFunction
	procedure
	inlineBlock
)

const (
	inlineName     = "inline_code_block"
	triggerTypeOID = 2279
)

// Parse parses the body of a routine. signature names the routine in CONTEXT lines, for example "add(integer,integer)".
func Parse(ctx context.Context, r *catalog.Routine, signature string) (*Program, error) {
	prog := &Program{name: r.Name, signature: signature, implicit: -1}
	switch {
	case r.Kind == catalog.ProcedureRoutine:
		prog.kind = procedure
	case r.ReturnsSet:
		prog.kind = setFunction
	case r.Returns.Type.OID == triggerTypeOID:
		prog.kind = triggerFunction
	case r.Returns.Type.Is(datum.Void):
		prog.kind = voidFunction
	}
	p := newParser(prog)
	for i, value := range nameConflicts {
		if slices.Contains(r.Settings, "plpgsql.variable_conflict="+value) {
			p.conflict = routine.NameConflict(i)
		}
	}
	for i, arg := range r.Args {
		slot := p.declare(&variable{name: "$" + strconv.Itoa(i+1), isCursor: arg.Type.Type.Is(datum.RefCursor)})
		if arg.Name != "" {
			if _, used := p.scope.names[arg.Name]; used {
				return nil, pgerror.New(invalidFunctionDefinition, "parameter name %q used more than once", arg.Name)
			}
			prog.variables[slot].name = arg.Name
			p.scope = p.scope.with(arg.Name, slot)
		}
		if arg.Mode.IsOutput() {
			prog.outputs = append(prog.outputs, slot)
		}
	}
	switch polymorphic := catalog.IsPolymorphic(r.Returns.Type); {
	case prog.kind == triggerFunction && len(r.Args) > 0:
		return nil, pgerror.New(invalidFunctionDefinition, "trigger functions cannot have declared arguments").
			WithHint("The arguments of the trigger can be accessed through TG_NARGS and TG_ARGV instead.")
	case prog.kind == triggerFunction:
		prog.implicit = len(prog.variables)
		for i := range triggerVariables {
			p.declare(&triggerVariables[i])
		}
	case polymorphic && len(prog.outputs) == 0:
		prog.implicit = p.declare(&variable{name: "$0"})
	}
	return p.parse(ctx, r.Source)
}

// ParseBlock parses the body of a DO statement.
func ParseBlock(ctx context.Context, source string) (*Program, error) {
	return newParser(&Program{name: inlineName, signature: inlineName, kind: inlineBlock, implicit: -1}).parse(ctx, source)
}

// Check finds the errors that PostgreSQL reports before it runs a body: syntax errors in the embedded SQL, and declared
// types that do not exist. SQL that ssmr does not support fails only when it is executed.
func (p *Program) Check(ctx context.Context, resolveType func(ctx context.Context, name string) (routine.Type, error)) error {
	for _, v := range p.variables {
		if v.typeOf != nil {
			continue
		}
		if _, err := v.resolveType(ctx, resolveType); err != nil {
			return p.compileError(err, v.line)
		}
	}
	for _, s := range p.sql {
		text := s.SQL
		if s.isExpression {
			text = "SELECT " + text
		}
		_, err := dialect.Parse(ctx, text)
		if e := pgerror.As(err); err != nil && (e == nil || e.Code != pgerror.FeatureNotSupported) {
			return p.compileError(err, s.line)
		}
	}
	return nil
}

func (p *Program) compileError(err error, line int) error {
	return withContext(err, `compilation of PL/pgSQL function "`+p.name+`" near line `+strconv.Itoa(line))
}

// Call runs a function, a procedure or a trigger function. Its result is as for routine.Caller.
func (p *Program) Call(ctx context.Context, host routine.Host, c *routine.Call) (datum.Datum, error) {
	switch {
	case p.kind == setFunction:
		return datum.Datum{}, pgerror.New(pgerror.FeatureNotSupported, "set-valued function called in context that cannot accept a set")
	case p.kind == triggerFunction && c.Trigger == nil:
		return datum.Datum{}, pgerror.New(pgerror.FeatureNotSupported, "trigger functions can only be called as triggers")
	}
	return p.run(ctx, host, c, nil)
}

// CallSet runs a set-returning function, and passes each value of the result to emit.
func (p *Program) CallSet(ctx context.Context, host routine.Host, c *routine.Call, emit func(datum.Datum) error) error {
	_, err := p.run(ctx, host, c, emit)
	return err
}

// Run runs the body of a DO statement.
func (p *Program) Run(ctx context.Context, host routine.Host) error {
	_, err := p.run(ctx, host, nil, nil)
	return err
}

func (p *Program) run(ctx context.Context, host routine.Host, c *routine.Call, emit func(datum.Datum) error) (datum.Datum, error) {
	f := newFrame(ctx, p, host)
	f.result.emit = emit
	d, err := f.run(c)
	return d, f.annotate(err)
}
