package plan

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/semantics/checked"
)

// RoutineUse is the set of the volatility categories of the user-defined routines that a statement may run, through
// calls or through triggers. A statement that runs any routine is always part of a transaction, and computes all of
// its rows before it returns the first one.
type RoutineUse uint8

// Add records that the statement may run a routine of the given volatility.
func (u *RoutineUse) Add(v expr.Volatility) { *u |= 1 << v }

// firesTriggers is the element of a RoutineUse for trigger functions. They can be replaced, so their declared volatility
// does not count.
const firesTriggers RoutineUse = 1 << 7

// AddTriggers records that the statement may fire triggers.
func (u *RoutineUse) AddTriggers() { *u |= firesTriggers }

// repeatsSet is the element of a RoutineUse for a set-returning function that may be called for each row.
const repeatsSet RoutineUse = 1 << 6

// AddRepeatedSet records that the statement may call a set-returning function for each row.
func (u *RoutineUse) AddRepeatedSet() { *u |= repeatsSet }

// RepeatsSet reports whether AddRepeatedSet was called.
func (u RoutineUse) RepeatsSet() bool { return u&repeatsSet != 0 }

// Has reports whether the statement's expressions may call a routine of the given volatility.
func (u RoutineUse) Has(v expr.Volatility) bool { return u&(1<<v) != 0 }

// Any reports whether the statement may run a routine.
func (u RoutineUse) Any() bool { return u != 0 }

// MayWrite reports whether the routines may change data, even if the statement itself is a query.
func (u RoutineUse) MayWrite() bool { return u.Has(expr.Volatile) || u&firesTriggers != 0 }

// CallTag is the command tag of CALL, which has no row count.
const CallTag = "CALL"

// Variable describes a parameter that stands for a variable of a routine, or for a field of such a variable.
type Variable struct {
	Slot int      // see routine.Variables
	Name string   // the name under which the statement refers to the variable
	Path []string // the names of the fields to select, outermost first
	Type datum.Type
	// Collation is set for a string or an array of strings.
	Collation *expr.Collation
	// Fields describes the value if it is a row with known fields.
	Fields *datum.RowType
	Use    VariableUse
	// Domain is the value's routine.Value.Domain.
	Domain checked.Domain
	// FieldOf is the composite type that the value is a field of, if the plan relies on that field's domain.
	FieldOf datum.Type
}

// VariableUse says how long a statement needs the value of a variable.
type VariableUse uint8

// The uses of a variable.
const (
	Retained VariableUse = iota // the value may be referenced after the statement has ended
	Borrowed                    // an array, of which only elements can outlive the statement
	TypeOnly                    // the statement does not read the value
)

// TransitionTable returns the relation through which a trigger function reads a transition table.
func TransitionTable(name string, row *datum.RowType) *VirtualTable {
	t := &VirtualTable{Kind: TransitionRelation, Name: name}
	for i, name := range row.Names {
		t.Columns = append(t.Columns, VirtualColumn{Name: name, Type: row.Types[i]})
	}
	return t
}
