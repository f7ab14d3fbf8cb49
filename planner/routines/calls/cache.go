package calls

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/plpgsql"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/routines/sqlroutine"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// routineCache holds the parsed bodies of the routines that a session has run, and the plans of their statements. If
// it exceeds maxRoutineCacheBytes or memory is short, it is emptied.
type routineCache struct {
	programs   map[object.OID]cachedProgram
	statements map[*routine.Statement][]*cachedStatement
	held       memory.Reservation

	// types holds the results of routineHost.ResolveType for the catalog typesIn and the search path typesPath.
	types     map[typeKey]routine.Type
	typesIn   *catalog.Snapshot
	typesPath string
}

const (
	maxRoutineCacheBytes = 8 << 20
	// maxVariants limits the plans of one statement. A statement needs several if its variables change their types, as
	// in a polymorphic function or in a trigger function that several tables use.
	maxVariants = 16
)

// typeKey is a type name, and the role that was allowed to look it up.
type typeKey struct {
	role object.RoleID
	name string
}

type cachedProgram struct {
	program
	source *catalog.Definition
}

// cachedStatement is a statement of a routine, planned for certain types of variables and certain transition tables.
type cachedStatement struct {
	*prepared.Statement
	transitions []string
	rowType     *datum.RowType // the columns of the transition tables
	domains     checked.Row    // of those columns
}

func newCachedStatement(st *prepared.Statement, trigger *routine.TriggerEvent) *cachedStatement {
	c := &cachedStatement{Statement: st}
	if trigger != nil {
		c.rowType = trigger.RowType
		c.domains = checked.OfTable(trigger.Table)
		for _, t := range trigger.Transitions {
			c.transitions = append(c.transitions, t.Name)
		}
	}
	return c
}

// suits reports whether a trigger, which may be nil, has the transition tables that the statement was planned for.
func (c *cachedStatement) suits(trigger *routine.TriggerEvent) bool {
	if trigger == nil || len(trigger.Transitions) == 0 {
		return c.transitions == nil
	}
	return routine.SameFields(c.rowType, trigger.RowType) && slices.EqualFunc(c.domains, checked.OfTable(trigger.Table), checked.Domain.Equal) &&
		slices.EqualFunc(c.transitions, trigger.Transitions, func(name string, t routine.TransitionTable) bool { return name == t.Name })
}

func newRoutineCache(account *memory.Account) routineCache {
	return routineCache{held: memory.Reservation{Account: account}}
}

// clear empties the cache and releases its memory. Running routines are not affected.
func (c *routineCache) clear() {
	c.held.Release()
	*c = routineCache{held: c.held}
}

// reserve makes room for a new entry, and reports whether it may be added.
func (c *routineCache) reserve(bytes int64) bool {
	fits := func() bool { return c.held.Bytes()+bytes <= maxRoutineCacheBytes && c.held.TrySpillable(bytes) }
	if !fits() {
		c.clear()
		if !fits() {
			return false
		}
	}
	if c.programs == nil {
		c.programs = make(map[object.OID]cachedProgram)
		c.statements = make(map[*routine.Statement][]*cachedStatement)
	}
	return true
}

// statement returns the first variant of a statement that the predicate accepts, or nil.
func (c *routineCache) statement(src *routine.Statement, accepts func(*cachedStatement) bool) *cachedStatement {
	for _, variant := range c.statements[src] {
		if accepts(variant) {
			return variant
		}
	}
	return nil
}

func (c *routineCache) addStatement(src *routine.Statement, variant *cachedStatement, bytes int64) {
	if c.reserve(bytes) {
		variants := c.statements[src]
		c.statements[src] = append(variants[:min(len(variants), maxVariants-1)], variant)
	}
}

// program returns the parsed body of a routine.
func (c *routineCache) program(ctx context.Context, cs *Stack, d *catalog.Definition) (program, error) {
	if known := c.programs[d.OID]; known.source == d {
		return known.program, nil
	}
	bytes := lexer.EstimateMemory(ctx, d.Routine.Source)
	for _, v := range d.Routine.Body.Each() {
		bytes += lexer.EstimateMemory(ctx, v.AsStored())
	}
	if err := cs.Frame.PlanningMemory.Set(ctx, bytes); err != nil {
		return nil, err
	}
	p, err := parseRoutine(ctx, d, cs.signatureOf(d))
	if err == nil && c.reserve(bytes/4) {
		c.programs[d.OID] = cachedProgram{p, d}
	}
	return p, err
}

// parseRoutine parses the body of a routine in its language.
func parseRoutine(ctx context.Context, d *catalog.Definition, signature string) (program, error) {
	switch d.Routine.Language {
	case "plpgsql":
		return plpgsql.Parse(ctx, d.Routine, signature)
	case "sql":
		return sqlroutine.Parse(ctx, d.Routine)
	}
	return nil, pgerror.NotSupported("a routine in language %q", d.Routine.Language)
}

// signatureOf returns a routine's name and input types, as CONTEXT lines show them.
func (cs *Stack) signatureOf(d *catalog.Definition) string {
	source := cs.Names.Source()
	name := expr.QuoteIdent(d.Routine.Name)
	if !slices.Contains(cs.Names.Path.Schemas, d.Schema) {
		name = expr.QuoteIdent(source.Snapshot.SchemaName(d.Schema)) + "." + name
	}
	var types []string
	for _, t := range d.Routine.InputTypes() {
		typeName := catalog.PseudoTypeName(t.Type)
		if typeName == "" {
			typeName = source.NameOf(datum.RegType, t.Declared().OID)
		}
		types = append(types, typeName)
	}
	return name + "(" + strings.Join(types, ",") + ")"
}
