package plan

import (
	"strconv"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Plan is a statement that is ready to be executed.
type Plan struct {
	// Tag is the command tag without its counts: "SELECT", "INSERT", "CREATE TABLE".
	Tag string
	// Subject is that of the statement's class. The session sets it, because a cached plan runs without a syntax tree.
	Subject ast.Subject
	// Columns describes the result. It is nil if the statement returns no rows.
	Columns []session.Column
	// Domains has the domains of Columns.
	Domains checked.Row
	// Params are the types of the client's parameters $1, $2, ...
	Params []datum.Type
	// ParamContextTypes is like Params, but each type includes the type modifier of the context in which the
	// parameter appears. For example, it has numeric(6, 2) where Params has numeric.
	ParamContextTypes []datum.Type
	// ParamInputTypes are the types used to parse parameter values. They equal Params, except that a parameter of a
	// domain type has the domain's base type, including its type modifier.
	ParamInputTypes []datum.Type
	// OuterParams are the types of the parameters that follow the client's. An operator sets them to values of an outer row
	// before it opens the stages that read them. See ParamBinding and Subquery.
	OuterParams []datum.Type
	// LazyParams are the expressions of the last parameters, which start at index FirstLazyParam. Each stands for a part of a
	// pushed-down expression that partitions cannot evaluate, such as now() or an uncorrelated subquery. It uses neither columns
	// nor outer parameters. The coordinator computes it when it is first needed.
	LazyParams     []expr.Expr
	FirstLazyParam int
	// Subqueries holds the plans of the expr.Subquery expressions, indexed by number.
	Subqueries []Subquery
	// Shared holds the queries that SharedScan stages read, indexed by number. A query is shared if several stages
	// read it or if WITH requires it to be computed once.
	Shared []Stage
	// SharedNames are the WITH names of the Shared queries. A name is empty if the statement has none for that
	// query.
	SharedNames []string
	// Tables are the descriptors that the statement was planned against.
	Tables []*catalog.Table
	// Watched are subtables that the plan depends on, but that it locks only if it writes to them.
	Watched []*catalog.Table
	// LockModes has the table lock that a query or DML statement takes on each of Tables. The default is ACCESS SHARE.
	LockModes map[object.TableID]lockmode.Mode
	// Schemas are the schemas that the statement names, as of planning. ShadowingNames are the qualified names that
	// the search path tried without success before it found each table. Creating a table with one of those names
	// changes the statement's meaning.
	Schemas        []catalog.SchemaRef
	ShadowingNames []catalog.QualifiedName
	// Definitions are the sequences and types that the plan depends on.
	Definitions []catalog.DefinitionRef
	// Overloads are the user-defined candidates for each function and operator name in the statement.
	Overloads []catalog.OverloadSet
	// RequiredPrivileges are the privileges needed to execute the plan. They are checked at each execution, so that
	// roles can share plans.
	RequiredPrivileges []catalog.RequiredPrivilege
	// RowSecurityTables are the Tables that have row security. The plan is valid for all roles whose
	// catalog.Actor.SecurityKey equals SecurityKey.
	RowSecurityTables []*catalog.Table
	SecurityKey       string
	// Tenant is set if the statement is confined to a placement group that has a key.
	Tenant *Tenant
	// FixesTenantFor, if not nil, is a table of the tenants. TenantSetting must not change while the statement runs, because the
	// change would not confine that table.
	FixesTenantFor *catalog.Table
	// Copy is set for COPY, whose rows are sent to or received from the client as copy data.
	Copy *Copy
	// ReadOnly means that the statement changes nothing.
	ReadOnly bool
	// LocksRows means that the plan has a LockRows stage.
	LocksRows bool
	// LocksOnDemand means that a stage may take its locks only when its rows are needed. See Demand.
	LocksOnDemand bool
	// CursorRows has an element for each WHERE CURRENT OF.
	CursorRows []CursorRow
	// ReadsGlobalIndex means that some scan in the plan finds its rows through a global index or through their
	// parents, without locking them. That takes two reads, which must see the same snapshot.
	ReadsGlobalIndex bool
	// CallsVolatile means that the statement calls a volatile function, such as nextval or random.
	CallsVolatile bool
	// ReadsXmin means that the statement reads the system column xmin. See "Row versions" in planner/execute/DESIGN.md.
	ReadsXmin bool
	// Routines says which user-defined routines the statement may run, including the functions of the triggers that
	// it or its referential actions may fire. It is empty for DDL.
	Routines RoutineUse
	// Variables describes each of Params if the statement is part of a routine.
	Variables []Variable
	// ReturnsSuffix means that the plan computes only the elements that its expression appends to an array variable.
	ReturnsSuffix bool
	// Procedure is set for CALL. Root then computes one row with its arguments, and the session calls it. Columns
	// describes its output arguments.
	Procedure *expr.RoutineCall
	// AltersDatabases is set for UPDATE pg_database. Root then computes the name and the new values of datistemplate and
	// datallowconn for each database, and the session applies them.
	AltersDatabases bool
	// OutputArgs is set for CALL. For each of Columns, it holds the index of the argument that the statement wrote for
	// that parameter, or -1 if the parameter has its default.
	OutputArgs []int
	// Cascades lists the writes whose referential actions reached no trigger at planning time. Tables does not include
	// the tables of those actions, so the plan is valid only as long as ReachesTriggers is false.
	Cascades []Cascade
	// Cacheable means that the plan may be cached by statement text and parameter types for as long as Tables are
	// current. DDL is bound again for each execution.
	Cacheable bool
	// ConstantBytes is the approximate memory of the constants that are larger than their source text.
	ConstantBytes int64
	// ExpansionBytes is the approximate memory that the plan uses for views, * and other constructs that expand
	// beyond the statement text.
	ExpansionBytes int64
	// StatsVersion is the version of the statistics that the plan was chosen by, or 0 if no statistics were used.
	StatsVersion uint64
	// Assumptions are the conditions on parameters that affect the choice of plan.
	Assumptions []Assumption
	// Prunings is set if parameters or stable functions select the subtables to read. Such a plan only selects a variant, and
	// cannot be executed.
	Prunings []Pruning
	// NeedsValues is set if parameters select the indexes of an ON CONFLICT target. Such a plan also only selects a variant.
	NeedsValues bool
	// PrunedBySession marks a variant whose subtables were selected by stable functions.
	PrunedBySession bool
	// Estimates holds, for EXPLAIN, the row estimates of the stages for which the optimizer computed one.
	Estimates map[Stage]float64
	// Normalized identifies the statement in usage statistics. It is zero if the plan is not cached.
	Normalized NormalizedStatement
	Root       Root
}

// NormalizedStatement is a statement with its constants removed (see lexer.Normalize).
type NormalizedStatement struct {
	Text string
	ID   int64
}

// Root is the top-level operation of a plan. transaction_mode.go lists the implementations.
type Root interface {
	TransactionMode() TransactionMode
}

// Query returns rows.
type Query struct {
	Stage Stage
	// Positions is set if the query belongs to a cursor. Each row then has extra primary key columns after the
	// result columns, and Positions says where each table's key starts.
	Positions []CursorPosition
	// Programs holds the programs that the executor has compiled from the query.
	Programs atomic.Value
}

// CursorPosition identifies the table row that a cursor's row comes from.
type CursorPosition struct {
	Table  object.OID
	Column int // index of the first primary key column in the row
	// Unlocked means that the cursor does not lock the row. The key is then followed by the other columns of the storage key, and
	// by the row's revision.
	Unlocked bool
}

// The parts of a cursor's position other than the columns of the key, which are numbered from 0.
const (
	CursorRowID    = -1 // bytea
	CursorRevision = -2 // bigint
)

// CursorRow is the row that WHERE CURRENT OF addresses, as the cursor has read it. Both expressions are NULL if the cursor has
// locked the row.
type CursorRow struct {
	Table        *catalog.Table
	ID, Revision expr.Expr
}

// Explain shows another plan. With Analyze, it also executes the plan and shows measurements. The result has one
// column, "QUERY PLAN", with one row for each line in text format and a single row otherwise.
type Explain struct {
	Plan    *Plan
	Analyze bool
	Verbose bool
	Format  ExplainFormat
	// NoCosts omits the estimates, and NoTiming omits the times of stages.
	NoCosts, NoTiming bool
	// NoSummary leaves out the times of the whole statement.
	NoSummary bool
	// PassesHiddenRows means that stages may pass on rows that a row security policy or a security_barrier view removes later.
	// A client could count the hidden rows that satisfy its conditions, and so search for their values.
	PassesHiddenRows bool
}

// Utility is a statement that the session handles itself, such as SET, SHOW, BEGIN or PREPARE.
type Utility struct {
	Statement ast.Statement
}

// ExtraBytes returns the approximate memory that the plan uses beyond what the length of its text accounts for. It
// returns 0 for a nil plan.
func (p *Plan) ExtraBytes() int64 {
	if p == nil {
		return 0
	}
	return p.ConstantBytes + p.ExpansionBytes
}

// CountTag returns the command tag including the row count.
func (p *Plan) CountTag(rows int64) string {
	switch {
	case rows == 1 && p.Tag == "SELECT": // avoid allocating for the most common tags
		return "SELECT 1"
	case rows == 1 && p.Tag == "UPDATE":
		return "UPDATE 1"
	case p.Tag == CallTag:
		return p.Tag
	case p.Tag == "INSERT": // the 0 was once the inserted row's OID in PostgreSQL
		return p.Tag + " 0 " + strconv.FormatInt(rows, 10)
	}
	return p.Tag + " " + strconv.FormatInt(rows, 10)
}

// PushdownExpr holds the expressions that a partition evaluates, together with their encoding.
type PushdownExpr struct {
	command.PushdownExpr
	// OrderKey holds the columns that Scan.TableOrder needs and Project lacks.
	OrderKey []expr.Expr
	// Encoded is the wire encoding of Sent. It is nil if there is nothing to evaluate.
	Encoded []byte
	// UsesParams means that the expressions refer to parameters. Otherwise commands need not carry them.
	UsesParams bool
	// LazyParams lists the elements of Plan.LazyParams that the expressions read, in ascending order.
	LazyParams []int
	// Volatile means that the expressions use random values, so commands must carry a seed.
	Volatile bool
}

// AddDomainChecks makes partitions check the values of p.Set against the domains of t's columns. As in PostgreSQL, that precedes
// the checks of row security.
func (p *PushdownExpr) AddDomainChecks(snap *catalog.Snapshot, t *catalog.Table) error {
	checks, err := command.DomainChecks(snap, t, p.Set)
	p.Checks = append(checks, p.Checks...)
	return err
}
