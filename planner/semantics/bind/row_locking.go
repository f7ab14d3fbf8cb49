package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// lockClauseNames maps each lock strength to its name in PostgreSQL's error messages.
var lockClauseNames = map[ast.LockStrength]string{
	ast.ForKeyShare: "FOR KEY SHARE", ast.ForShare: "FOR SHARE",
	ast.ForNoKeyUpdate: "FOR NO KEY UPDATE", ast.ForUpdate: "FOR UPDATE",
}

// checkLockingAllowed rejects a locking clause if the result rows do not correspond to individual table rows.
func checkLockingAllowed(s *ast.Select, sel *SelectBuilder) error {
	if len(s.Locking) == 0 {
		return nil
	}
	words := lockClauseNames[s.Locking[0].Strength]
	if s.Values != nil {
		return pgerror.New(pgerror.FeatureNotSupported, "%s cannot be applied to VALUES", words)
	}
	what := ""
	switch {
	case s.Op != ast.NoSetOp:
		what = "UNION/INTERSECT/EXCEPT"
	case s.Distinct:
		what = "DISTINCT clause"
	case len(s.GroupBy) > 0:
		what = "GROUP BY clause"
	case s.Having != nil:
		what = "HAVING clause"
	case len(sel.Aggregates.Calls) > 0:
		what = "aggregate functions"
	case len(sel.Windows.Calls) > 0:
		what = "window functions"
	case sel.Series != nil:
		what = "set-returning functions in the target list"
	default:
		return nil
	}
	return pgerror.New(pgerror.FeatureNotSupported, "%s is not allowed with %s", words, what)
}

// locking binds FOR UPDATE, FOR SHARE and similar clauses by setting each table's lock mode. If several clauses
// cover a table, the strongest mode wins, and NOWAIT takes precedence over SKIP LOCKED.
func (b *QueryBinder) locking(list []ast.Locking, from *FromClause) error {
	for i := range list {
		l := &list[i]
		tables, err := b.lockedTables(l, from)
		if err != nil {
			return err
		}
		for _, t := range tables {
			if t.Lock == nil {
				t.Lock = &plan.Lock{}
				if err := b.requireLockPrivilege(t); err != nil {
					return err
				}
			}
			t.Lock.Mode = lockMode(l.Strength).Stronger(t.Lock.Mode)
			t.Lock.Wait = stricterLockWait(t.Lock.Wait, lockWait(l.Wait))
		}
	}
	return nil
}

// requireLockPrivilege records the UPDATE privilege needed to lock t's rows, and applies t's row security policies
// for UPDATE.
func (b *QueryBinder) requireLockPrivilege(t *logical.Table) error {
	if t.Table.View != nil {
		return pgerror.New(pgerror.WrongObjectType, "cannot lock rows in materialized view \"%s\"", t.Table.Name)
	}
	defer b.privileges.ActAsOwner(b.tableOwnerViews[t])()
	b.names.RequireLock(t.Table, lockmode.RowShare)
	b.privileges.RequireTable(t.Table.OID, privilege.Update)
	return b.secure(t, catalog.UpdateRows, catalog.SelectRows)
}

// lockedTables returns the tables that a locking clause covers: those in its OF list, or else all tables in FROM.
func (b *QueryBinder) lockedTables(l *ast.Locking, from *FromClause) ([]*logical.Table, error) {
	words := lockClauseNames[l.Strength]
	if len(l.Of) == 0 {
		tables, err := b.lockableTables(from.Rows, words, false)
		return tables, resolve.At(err, l)
	}
	var tables []*logical.Table
	for _, name := range l.Of {
		if name.Schema != "" || name.Catalog != "" {
			return nil, pgerror.New(pgerror.SyntaxError, "%s must specify unqualified relation names", words).At(name.Position())
		}
		i := slices.IndexFunc(from.Scope.Relations, func(r *ScopeRelation) bool { return r.Name == name.Name })
		if i < 0 {
			return nil, pgerror.New(pgerror.UndefinedTable, "relation \"%s\" in %s clause not found in FROM clause", name.Name, words).At(name.Position())
		}
		t, err := b.lockableTables(from.Scope.Relations[i].Rows, words, true)
		if err != nil {
			return nil, pgerror.As(err).At(name.Position())
		}
		tables = append(tables, t...)
	}
	return tables, nil
}

// lockableTables returns the base tables that r's rows come from. It also records the privilege that locking
// requires on each view that the rows pass through. The named argument is true if r appears in the locking clause's
// OF list; lockableTables then fails if r cannot be locked.
func (b *QueryBinder) lockableTables(r logical.Relation, words string, named bool) ([]*logical.Table, error) {
	what := ""
	switch r := r.(type) {
	case *logical.Table:
		return []*logical.Table{r}, nil
	case *logical.Join:
		left, err := b.lockableTables(r.Left, words, false)
		if err != nil {
			return nil, err
		}
		right, err := b.lockableTables(r.Right, words, false)
		return append(left, right...), err
	case *logical.Subquery:
		if x := b.expansionOf(r); x != nil {
			return []*logical.Table{x.Named}, nil
		}
		if slices.Contains(b.inlinedCalls, r) {
			what = "a function"
			break
		}
		if q := r.Query; q.Grouped || q.Distinct {
			return nil, pgerror.New(pgerror.FeatureNotSupported, "%s is not allowed with GROUP BY or DISTINCT clause", words)
		}
		if need, isView := b.viewLocks[r]; isView {
			b.privileges.Record(need)
			b.names.RequireLock(b.config.Catalog.TableByOID(need.OID), lockmode.RowShare)
		}
		return b.lockableTables(r.Query.From, words, false)
	case *logical.SetOperation:
		return nil, pgerror.New(pgerror.FeatureNotSupported, "%s is not allowed with UNION/INTERSECT/EXCEPT", words)
	case *logical.WithScope:
		return b.lockableTables(&logical.Subquery{Query: r.Query}, words, false)
	case *logical.Windows:
		return nil, pgerror.New(pgerror.FeatureNotSupported, "%s is not allowed with window functions", words)
	case *logical.CTEReference:
		what = "a WITH query"
	case *logical.ComputedRows:
		if _, virtual := r.Stage.(*plan.VirtualScan); virtual {
			return nil, pgerror.NotSupported("%s of a table in schema %s", words, plan.VirtualSchema)
		}
		what = "a function"
	case nil:
		what = "a join"
	}
	if !named {
		return nil, nil
	}
	return nil, pgerror.New(pgerror.FeatureNotSupported, "%s cannot be applied to %s", words, what)
}

func lockMode(s ast.LockStrength) command.RowLockMode {
	switch s {
	case ast.ForKeyShare:
		return command.ForKeyShare
	case ast.ForShare:
		return command.ForShare
	case ast.ForNoKeyUpdate:
		return command.ForNoKeyUpdate
	}
	return command.ForUpdate
}

func lockWait(w ast.LockWait) command.LockWaitPolicy {
	switch w {
	case ast.LockNoWait:
		return command.LockFails
	case ast.LockSkip:
		return command.LockSkips
	}
	return command.LockWaits
}

func stricterLockWait(a, b command.LockWaitPolicy) command.LockWaitPolicy {
	switch {
	case a == command.LockFails || b == command.LockFails:
		return command.LockFails
	case a == command.LockSkips || b == command.LockSkips:
		return command.LockSkips
	}
	return command.LockWaits
}
