package aggfn

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// Accumulator computes an aggregate over the rows of one GROUP BY group. It is not safe for concurrent use.
type Accumulator interface {
	// Add adds one row that passed the filter. args holds the values of Aggregate.Inputs. If the aggregate supports
	// partial states (Aggregate.PartialWidth is not 0), Add must clone any value that it retains
	// (datum.Datum.Clone).
	Add(args []datum.Datum) error
	// AppendPartial appends the partial state, which consists of Aggregate.PartialWidth values, to dst. It fails if the
	// state overflows its type.
	AppendPartial(dst []datum.Datum) ([]datum.Datum, error)
	// Merge adds a partial state that another accumulator's AppendPartial produced.
	Merge(partial []datum.Datum) error
	// Final returns the aggregate's value.
	Final() (datum.Datum, error)
	// Size returns the approximate memory use of the accumulator in bytes.
	Size() int
}

// Def defines one overload of an aggregate function, as a row of Aggregates.
type Def struct {
	ID      uint32
	Name    string
	Args    string // comma-separated argument types; "*" for count(*)
	Result  string
	Partial string // comma-separated types of the partial state; "=" means the result type
	Start   func(env *sqlfn.Env, a Call) Accumulator
}

// Call describes the call of an aggregate function for which an accumulator is created.
type Call interface {
	// FunctionName returns the name of the aggregate function.
	FunctionName() string
	// ArgType returns the type of argument i.
	ArgType(i int) datum.Type
	// Type returns the result type, with polymorphic types resolved.
	Type() datum.Type
}
