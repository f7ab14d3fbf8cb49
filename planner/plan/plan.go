package plan

import (
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/planner/ast"
)

// Plan is a statement that is ready to be executed.
type Plan struct {
	// Tag is the command tag without its counts: "SELECT", "INSERT", "CREATE TABLE".
	Tag string
	// Columns describe the result; nil where the statement returns no rows.
	Columns []session.Column
	// Params are the types of the client's parameters $1, $2, ...
	Params []datum.Type
	// Places are the types of the places that these stand in: as Params, with modifiers.
	Places []datum.Type
	// Inputs are the types that their values are read as: as Params, with the modifiers of domains.
	Inputs []datum.Type
	// Hidden are parameters that follow the client's. The coordinator evaluates
	// them once for each execution.
	Hidden []Hidden
	// Subqueries are the queries behind the expr.Subquery expressions, by number.
	Subqueries []Subquery
	// Shared are the queries that Shared stages read, by number: what several of them read, or
	// WITH says is computed once.
	Shared []Stage
	// SharedNames are what WITH calls them; empty where the statement has no name for one.
	SharedNames []string
	// Tables are the descriptors that the plan was made against.
	Tables []*catalog.Table
	// Schemas are those that the statement names, as they were, and Passed the names that a table
	// of the search path must not have for the statement to mean the same: those which were looked
	// up before what was found.
	Schemas []catalog.SchemaRef
	Passed  []catalog.Name
	// Definitions are the sequences and types that the plan was made with.
	Definitions []catalog.DefinitionRef
	// Needs are what who executes the plan must be allowed: it is asked at each execution, so
	// that roles can share plans.
	Needs []catalog.Need
	// Secured are those of Tables that have row level security, and Security is for whom the plan was
	// made: for all whose catalog.Actor.SecurityKey it is.
	Secured  []*catalog.Table
	Security string
	// Copy, if not nil, says that it is COPY: rows go to the client as data, or come from it.
	Copy *Copy
	// Reads says that the statement changes nothing.
	Reads bool
	// LocksRows says that there is a LockRows stage.
	LocksRows bool
	// ReadsEntries says that a scan, wherever it stands, finds its rows by a global index and does not lock them. That is
	// two reads, which have to be of one instant.
	ReadsEntries bool
	// Cacheable says that the plan may be kept by its text and parameter types as
	// long as Tables are current. Schema changes are bound anew each time.
	Cacheable bool
	// ConstantBytes is about what constants take in memory that are larger than the text they come from.
	ConstantBytes int64
	// GrownBytes is about what the rest takes beyond what the text tells: what views, stars and their like stand for.
	GrownBytes int64
	// Sampled says by which statistics joins were planned (execute.Executor.Sampled); 0: there are none.
	Sampled uint64
	// Estimates is, for EXPLAIN, about how many rows come out of stages, as far as that was asked for.
	Estimates map[Stage]float64
	// Normal is what the statements that share the plan are counted as; zero where it is not kept.
	Normal Normal
	Root   Root
}

// Normal is a statement without its constants (dialect.Normalize).
type Normal struct {
	Text string
	ID   int64
}

// Hidden is a parameter that the coordinator computes before all else: now(), current_user and
// their like, which partitions must not evaluate, and subqueries whose value they need. One
// without an expression is NULL until an outer row gives it a value (Binding, Subquery).
type Hidden struct {
	Expr expr.Expr // no columns; of parameters only those before it, within a subquery
	Type datum.Type
}

// Root is what a plan does: *Query, *Insert, *Modify, *ModifyRows, *Move, *Explain,
// *CreateTable, *Drop, *Truncate, *LockTable, *AlterTable, *ChangeSchema, *ChangeEntries, *ChangeDefinitions, *ChangePolicy,
// *ChangePartition, *ChangeRoles, *Grant or *Utility.
type Root interface{ root() }

// Query returns rows.
type Query struct {
	Stage Stage
	// Positions are those of a cursor. What they say stands in the rows behind the columns of the result.
	Positions []Position
}

// Position tells which row of a table a row of a cursor comes from.
type Position struct {
	Table  object.OID
	Column int // of a row, where the primary key begins
}

// Explain shows another plan, or with Analyze executes it and shows what
// happened. The result has one column, "QUERY PLAN": a row for each line of text, or one for all.
type Explain struct {
	Plan    *Plan
	Analyze bool
	Verbose bool
	Format  Format
	// NoCosts and NoTiming leave out estimates, and times of stages.
	NoCosts, NoTiming bool
	// NoSummary leaves out the times of the whole statement.
	NoSummary bool
}

// Utility is a statement about the session: SET, SHOW, BEGIN, PREPARE, ...
type Utility struct {
	Statement ast.Statement
}

// CountTag is the command tag with a number of rows.
func (p *Plan) CountTag(rows int64) string {
	switch {
	case rows == 1 && p.Tag == "SELECT": // the most frequent ones take no memory
		return "SELECT 1"
	case rows == 1 && p.Tag == "UPDATE":
		return "UPDATE 1"
	case p.Tag == "INSERT": // between them PostgreSQL once had the oid of a row
		return p.Tag + " 0 " + strconv.FormatInt(rows, 10)
	}
	return p.Tag + " " + strconv.FormatInt(rows, 10)
}

// Program is what a partition computes, ready to be sent.
type Program struct {
	command.Program
	// Encoded is the Program's encoding; nil where it does nothing.
	Encoded []byte
	// Params says that expressions refer to parameters; Context.Params may stay
	// empty otherwise.
	Params bool
	// Volatile says that expressions draw random values (Context.Seed).
	Volatile bool
}

func (*Query) root()             {}
func (*Insert) root()            {}
func (*Modify) root()            {}
func (*ModifyRows) root()        {}
func (*Move) root()              {}
func (*Explain) root()           {}
func (*CreateTable) root()       {}
func (*Drop) root()              {}
func (*ChangeSchema) root()      {}
func (*ChangeEntries) root()     {}
func (*Truncate) root()          {}
func (*LockTable) root()         {}
func (*ChangeDefinitions) root() {}
func (*AlterTable) root()        {}
func (*ChangePolicy) root()      {}
func (*ChangeRoles) root()       {}
func (*Grant) root()             {}
func (*ChangePartition) root()   {}
func (*Utility) root()           {}
