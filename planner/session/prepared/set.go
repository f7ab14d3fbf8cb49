package prepared

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Set owns a session's prepared statements. It also accounts for the memory of every statement that a
// portal refers to.
type Set struct {
	now   func() int64
	limit int // maximum number of statements

	byName map[string]*Statement // the unnamed statement has the key ""
	memory memory.Reservation
}

// NewSet returns a set for at most limit statements. now returns the start time of the current statement, in microseconds.
func NewSet(limit int, account *memory.Account, now func() int64) Set {
	return Set{now: now, limit: limit, byName: make(map[string]*Statement), memory: memory.Reservation{Account: account}}
}

// Get returns the named statement, or nil if it does not exist.
func (set *Set) Get(name string) *Statement { return set.byName[name] }

// Store registers a prepared statement. It fails if the session has too many statements or lacks the
// memory for the statement and its source text.
func (set *Set) Store(ctx context.Context, st *Statement, source string) error {
	if len(set.byName) >= set.limit {
		return pgerror.New(pgerror.ConfigurationLimitExceeded, "too many prepared statements").
			WithDetail("A session can have at most %d prepared statements.", set.limit).
			WithHint("Close or DEALLOCATE the statements that are no longer needed.")
	}
	if err := set.Retain(ctx, st, source); err != nil {
		return err
	}
	st.Fingerprinted = nil // not needed after planning, and not covered by the memory estimate
	set.byName[st.Name] = st
	return nil
}

// Drop removes a prepared statement and reports whether it existed.
func (set *Set) Drop(name string) bool {
	st := set.Get(name)
	if st == nil {
		return false
	}
	delete(set.byName, name)
	set.Release(st)
	return true
}

// DropNamed removes all statements except the unnamed one.
func (set *Set) DropNamed() {
	for name := range set.byName {
		if name != "" {
			set.Drop(name)
		}
	}
}

// InvalidatePlans makes every statement check its plan against the catalog before its next execution.
func (set *Set) InvalidatePlans() {
	for _, st := range set.byName {
		st.Snap = nil
	}
}

// Close removes all statements and releases their memory.
func (set *Set) Close() {
	set.byName = nil
	set.memory.Release()
}

// Deallocate executes DEALLOCATE.
func (set *Set) Deallocate(d *ast.Deallocate) (string, error) {
	if d.All {
		set.DropNamed()
		return "DEALLOCATE ALL", nil
	}
	if d.Name == "" || !set.Drop(d.Name) {
		return "", ErrNotFound(d.Name)
	}
	return "DEALLOCATE", nil
}

// Retain reserves memory for a statement that was parsed from source, and adds the first reference to it.
func (set *Set) Retain(ctx context.Context, st *Statement, source string) error {
	st.preparedAt = set.now()
	st.memoryBytes = lexer.EstimateMemory(ctx, source)
	if ctx.Err() != nil { // cancellation may have left the estimate incomplete
		return context.Cause(ctx)
	}
	if st.FromSQL {
		st.FullText = strings.Clone(source)
	}
	st.planBytes = st.Plan.ExtraBytes()
	st.memoryBytes += st.planBytes + int64(len(st.Name)+typeBytes*(len(st.Declared)+len(st.Description.Params)))
	for i := range st.Literals {
		st.memoryBytes += st.Literals[i].MemoryBytes()
	}
	err := set.memory.Add(ctx, st.memoryBytes)
	if err == nil {
		st.RefCount++
	}
	return err
}

// typeBytes is the size of a datum.Type.
const typeBytes = 8

// AdjustPlanMemory updates the memory reservation of a prepared statement for a new plan. The plan may be larger,
// for example if a view has changed.
func (set *Set) AdjustPlanMemory(ctx context.Context, st *Statement, p *plan.Plan) error {
	more := p.ExtraBytes() - st.planBytes
	if more == 0 || set.Get(st.Name) != st { // st may be a copy, which has no reservation
		return nil
	}
	err := set.memory.Add(ctx, more)
	if err == nil {
		st.memoryBytes = st.memoryBytes + more
		st.planBytes = st.planBytes + more
	}
	return err
}

// Release drops a reference to a statement, and releases its memory if that was the last reference.
func (set *Set) Release(st *Statement) {
	st.RefCount--
	if st.RefCount == 0 {
		_ = set.memory.Add(context.Background(), -st.memoryBytes) // releasing memory cannot fail
	}
}

// List returns the session's prepared statements, sorted by name.
func (set *Set) List() (list []pgcatalog.PreparedStatement) {
	for _, name := range slices.Sorted(maps.Keys(set.byName)) {
		if st := set.Get(name); name != "" {
			text := st.Source()
			if st.Subject() == ast.RestoreSubject { // it may call the functions of other roles
				text = lexer.Redact(text, "password")
			}
			list = append(list, pgcatalog.PreparedStatement{Name: name, Text: text, Since: st.preparedAt, Params: st.Description.Params, SQL: st.FromSQL})
		}
	}
	return list
}

// ErrExists returns the error for a statement name that is already in use.
func ErrExists(name string) error {
	return pgerror.New(pgerror.DuplicatePreparedStatement, "prepared statement \"%s\" already exists", name)
}

// ErrNotFound returns the error for an unknown statement name.
func ErrNotFound(name string) error {
	if name == "" {
		return pgerror.New(pgerror.InvalidSQLStatementName, "unnamed prepared statement does not exist")
	}
	return pgerror.New(pgerror.InvalidSQLStatementName, "prepared statement \"%s\" does not exist", name)
}

// ExecutedBy returns the prepared statement that tree names, or nil if there is none.
func (set *Set) ExecutedBy(tree ast.Statement) *Statement {
	switch tree := tree.(type) {
	case *ast.Execute:
		return set.Get(tree.Name)
	case *ast.Explain:
		return set.ExecutedBy(tree.Statement)
	case *ast.CreateTableAs:
		if tree.Execute != nil {
			return set.ExecutedBy(tree.Execute)
		}
	}
	return nil
}
