package planner

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
)

// statementSet owns a session's prepared statements. It also accounts for the memory of every statement that a
// portal refers to.
type statementSet struct {
	frame *statementFrame
	limit int // maximum number of statements

	byName map[string]*statement // the unnamed statement has the key ""
	memory memory.Reservation
}

// get returns the named statement, or nil if it does not exist.
func (set *statementSet) get(name string) *statement { return set.byName[name] }

// store registers a prepared statement. It fails if the session has too many statements or lacks the
// memory for the statement and its source text.
func (set *statementSet) store(ctx context.Context, st *statement, source string) error {
	if len(set.byName) >= set.limit {
		return pgerror.New(pgerror.ConfigurationLimitExceeded, "too many prepared statements").
			WithDetail("A session can have at most %d prepared statements.", set.limit).
			WithHint("Close or DEALLOCATE the statements that are no longer needed.")
	}
	if err := set.retain(ctx, st, source); err != nil {
		return err
	}
	st.fingerprinted = nil // not needed after planning, and not covered by the memory estimate
	set.byName[st.name] = st
	return nil
}

// drop removes a prepared statement and reports whether it existed.
func (set *statementSet) drop(name string) bool {
	st := set.get(name)
	if st == nil {
		return false
	}
	delete(set.byName, name)
	set.release(st)
	return true
}

// dropNamed removes all statements except the unnamed one.
func (set *statementSet) dropNamed() {
	for name := range set.byName {
		if name != "" {
			set.drop(name)
		}
	}
}

// invalidatePlans makes every statement check its plan against the catalog before its next execution.
func (set *statementSet) invalidatePlans() {
	for _, st := range set.byName {
		st.snap = nil
	}
}

// close removes all statements and releases their memory.
func (set *statementSet) close() {
	set.byName = nil
	set.memory.Release()
}

// deallocate executes DEALLOCATE.
func (set *statementSet) deallocate(d *ast.Deallocate) (string, error) {
	if d.All {
		set.dropNamed()
		return "DEALLOCATE ALL", nil
	}
	if d.Name == "" || !set.drop(d.Name) {
		return "", errNoStatement(d.Name)
	}
	return "DEALLOCATE", nil
}

// retain reserves memory for a statement that was parsed from source, and adds the first reference to it.
func (set *statementSet) retain(ctx context.Context, st *statement, source string) error {
	st.preparedAt = set.frame.statementTime()
	if st.memoryBytes = lexer.EstimateMemory(ctx, source); ctx.Err() != nil { // cancellation may have left the estimate incomplete
		return context.Cause(ctx)
	}
	if st.fromSQL {
		st.fullText = strings.Clone(source)
	}
	st.planBytes = st.plan.ExtraBytes()
	st.memoryBytes += st.planBytes + int64(len(st.name)+typeBytes*(len(st.declared)+len(st.description.Params)))
	for i := range st.literals {
		st.memoryBytes += st.literals[i].MemoryBytes()
	}
	err := set.memory.Add(ctx, st.memoryBytes)
	if err == nil {
		st.refCount++
	}
	return err
}

// typeBytes is the size of a datum.Type.
const typeBytes = 8

// adjustPlanMemory updates the memory reservation of a prepared statement for a new plan. The plan may be larger,
// for example if a view has changed.
func (set *statementSet) adjustPlanMemory(ctx context.Context, st *statement, p *plan.Plan) error {
	more := p.ExtraBytes() - st.planBytes
	if more == 0 || set.get(st.name) != st { // st may be a copy, which has no reservation
		return nil
	}
	err := set.memory.Add(ctx, more)
	if err == nil {
		st.memoryBytes, st.planBytes = st.memoryBytes+more, st.planBytes+more
	}
	return err
}

// release drops a reference to a statement, and releases its memory if that was the last reference.
func (set *statementSet) release(st *statement) {
	if st.refCount--; st.refCount == 0 {
		_ = set.memory.Add(context.Background(), -st.memoryBytes) // releasing memory cannot fail
	}
}

// list returns the session's prepared statements, sorted by name.
func (set *statementSet) list() (list []pgcatalog.PreparedStatement) {
	for _, name := range slices.Sorted(maps.Keys(set.byName)) {
		if st := set.get(name); name != "" {
			list = append(list, pgcatalog.PreparedStatement{Name: name, Text: st.source(), Since: st.preparedAt, Params: st.description.Params, SQL: st.fromSQL})
		}
	}
	return list
}

func errStatementExists(name string) error {
	return pgerror.New(pgerror.DuplicatePreparedStatement, "prepared statement \"%s\" already exists", name)
}

func errNoStatement(name string) error {
	if name == "" {
		return pgerror.New(pgerror.InvalidSQLStatementName, "unnamed prepared statement does not exist")
	}
	return pgerror.New(pgerror.InvalidSQLStatementName, "prepared statement \"%s\" does not exist", name)
}
