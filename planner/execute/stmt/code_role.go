package stmt

import (
	"cmp"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// CodeRole names the role that a statement runs user code as. It distinguishes two kinds of code. Table expressions
// are constraints, generation expressions, index keys and index predicates (see expr.EvalOfTable). Statement code is
// everything else that a plan evaluates, including defaults, row security policies and triggers.
type CodeRole uint8

const (
	// NoUserCode makes every call of a routine fail.
	NoUserCode CodeRole = iota
	// AsCurrentRole runs both kinds as the current role. It is for the reads and writes that the role has asked for.
	AsCurrentRole
	// AsTableOwner runs table expressions as the table's owner, and rejects statement code. The owner has chosen those
	// expressions, and could otherwise use the privileges of the role that maintains the table.
	AsTableOwner
	// AsCurrentRoleAndTableOwner is like AsTableOwner, but runs statement code as the current role.
	AsCurrentRoleAndTableOwner
)

// OwnerWork is a kind of work that a session does as the owner of a table.
type OwnerWork uint8

const (
	// TableExpression is the evaluation of a table expression. It is a security-restricted operation.
	TableExpression OwnerWork = iota
	// ReferentialUpdate is a referential action that updates rows.
	ReferentialUpdate
	// ReferentialDelete is a referential action that deletes rows.
	ReferentialDelete
)

// Roles changes the current role of the session that runs a statement.
type Roles interface {
	// AsOwner calls fn with the owner of a table as the current role. The error is routing.ErrReplan if the table
	// was dropped.
	AsOwner(table object.OID, work OwnerWork, fn func() error) error
	// Restricted reports whether a security-restricted operation is running.
	Restricted() bool
}

// UseCodeRole changes the statement's role until restore is called.
func (st *Statement) UseCodeRole(role CodeRole) (restore func()) {
	outer := st.role
	st.role = role
	return func() { st.role = outer }
}

// ActFor makes the statement use the owner of a table in place of the owners of its subtables. That owner can give the
// subtables code, and must not be able to run it as theirs.
func (st *Statement) ActFor(table object.OID) { st.actsFor = table }

// CheckStatementCode fails unless the statement has a role for statement code.
func (st *Statement) CheckStatementCode() error {
	if st.role != AsCurrentRole && st.role != AsCurrentRoleAndTableOwner {
		return errNoCodeRole()
	}
	return nil
}

func errNoCodeRole() error {
	return errors.New("stmt: no role was chosen for a call of a user-defined function")
}

// evalTableExpr implements expr.Env.TableExpr.
func (st *Statement) evalTableExpr(table uint32, x expr.Expr) (datum.Datum, error) {
	switch st.role {
	case AsCurrentRole:
		return x.Eval(&st.Env)
	case AsTableOwner, AsCurrentRoleAndTableOwner:
		defer st.UseCodeRole(AsCurrentRoleAndTableOwner)() // the owner is about to be the current role
		var v datum.Datum
		err := st.Settings.Roles.AsOwner(cmp.Or(st.actsFor, object.OID(table)), TableExpression, func() (err error) {
			v, err = x.Eval(&st.Env)
			return err
		})
		return v, err
	}
	return datum.Null, errNoCodeRole()
}

// authorizeCall fails unless the statement may call a function as the current role.
func (st *Statement) authorizeCall(x *expr.RoutineCall) error {
	if st.role == AsCurrentRole { // the plan lists the privileges that it requires
		return nil
	}
	return cmp.Or(st.CheckStatementCode(), CheckExecute(st.Actor(), x))
}

// AuthorizeSerial fails if a referential action may not take a value from a column's sequence. Any other write has a
// plan that lists the privilege.
func (st *Statement) AuthorizeSerial(c *catalog.Column) error {
	if need, ok := plan.SerialPrivilege(c); ok && st.Purpose == ReferentialAction && st.Actor() != nil {
		if denied := st.Actor().CheckPrivilege(&need); denied != nil {
			return denied
		}
	}
	return nil
}

// CheckExecute fails if a role lacks the EXECUTE privilege for a call. It is for calls that no plan has listed in its
// required privileges. A nil actor has all privileges.
func CheckExecute(actor *catalog.Actor, calls ...*expr.RoutineCall) error {
	for i := 0; actor != nil && i < len(calls); i++ {
		need := catalog.RequiredPrivilege{OID: object.OID(calls[i].OID), Class: catalog.RoutineClass, Rights: privilege.Execute}
		if denied := actor.CheckPrivilege(&need); denied != nil {
			return denied
		}
	}
	return nil
}

// ActAsOwner executes the write of a referential action with the table's owner as the current role. The role that
// changed the parent row may not even know that the table exists.
func (st *Statement) ActAsOwner(m *plan.Modify, write func() error) error {
	if st.Settings.Roles == nil {
		return errNoCodeRole()
	}
	defer st.UseCodeRole(AsCurrentRoleAndTableOwner)()
	work := ReferentialDelete
	if m.Kind == command.Update {
		work = ReferentialUpdate
	}
	return st.Settings.Roles.AsOwner(cmp.Or(st.actsFor, m.Table.OID), work, write)
}

// Actor returns the role that executes the statement, or nil if privileges are not checked.
func (st *Statement) Actor() *catalog.Actor {
	if st.Settings.Actor == nil {
		return nil
	}
	return st.Settings.Actor()
}
