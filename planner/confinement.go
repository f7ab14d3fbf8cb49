package planner

import (
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/routine"
	"github.com/ssmr/ssmr/planner/settings"
)

// confinement describes how a statement runs code under ssmr.confine_code, which lets a superuser write to the tables of
// untrusted roles. A client cannot achieve that itself: the code could undo SET ROLE, and could leave settings and
// prepared statements behind in a SECURITY DEFINER function.
//
// The zero value rejects routines, and lets built-in functions run as the current role.
type confinement struct {
	storedCode bool          // the statement may evaluate expressions that the client has not written
	owner      object.RoleID // the owner of all tables that the statement names, or 0
}

// confinesCode reports whether code that starts now must be confined.
func (s *Session) confinesCode() bool {
	return s.settings.derived.confineCode && !s.identity.security.restricted()
}

// confinesRoutine is like confinesCode for a call. A restricted operation does not suffice if it runs an ordinary role's
// routine as a superuser, as the build of a superuser's index does.
func (s *Session) confinesRoutine(c *routine.Call) bool {
	if !s.settings.derived.confineCode || s.confinesCode() {
		return s.confinesCode()
	}
	owner, _ := s.catalog.current().OwnerOf(c.Routine.OID, catalog.RoutineClass)
	return s.identity.roleOf(s.identity.acting.id).Superuser && !s.identity.roleOf(owner).Superuser
}

func errConfined(action string) error {
	return pgerror.New(pgerror.InsufficientPrivilege, "cannot %s while %s is on", action, settings.ConfineCode)
}

// confinementOf returns the confinement of a plan. It rejects views, which can direct the superuser's privileges to
// other tables.
func (s *Session) confinementOf(p *plan.Plan) (confinement, error) {
	switch p.Root.(type) {
	case *plan.Query, *plan.Insert, *plan.Modify, *plan.ModifyRows:
	default:
		return confinement{storedCode: true}, nil
	}
	var owners []object.RoleID
	for _, t := range p.Tables {
		if t.IsView() {
			return confinement{}, errConfined("use view " + expr.QuoteIdent(t.Name))
		}
		if slices.ContainsFunc(p.RequiredPrivileges, func(need catalog.RequiredPrivilege) bool {
			return need.Class == catalog.TableClass && need.OID == t.OID
		}) {
			owner, _ := s.catalog.current().OwnerOf(t.OID, catalog.TableClass)
			owners = append(owners, owner)
		}
	}
	c := confinement{storedCode: len(p.Tables) > 0 || p.Routines.Any()}
	if owners = slices.Compact(owners); len(owners) == 1 {
		c.owner = owners[0]
	}
	return c, nil
}

// useConfinement installs c until restore is called.
func (cs *callStack) useConfinement(c confinement) (restore func()) {
	outer := cs.confinement
	cs.confinement = c
	return func() { cs.confinement = outer }
}

// confinedRole returns the role that confined code runs as, or 0 if there is none.
func (s *Session) confinedRole() object.RoleID {
	if s.identity.security.active() { // for example, a referential action has chosen the owner of another table
		return s.identity.acting.id
	}
	return s.routines.confinement.owner
}

// runConfined calls fn as role, in a restricted operation. The operation is read-only, because the superuser may have
// turned off triggers and foreign keys.
func (s *Session) runConfined(role object.RoleID, fn func() error) error {
	if role == 0 {
		return errConfined("call a function outside a statement on the tables of one owner")
	}
	return s.runAs(role, securityRestricted, func() error {
		s.tx.setReadOnly(true)
		return fn()
	})
}

// confineRoutine confines fn, which executes c. In a superuser's table, the routine runs as its own owner.
func (s *Session) confineRoutine(c *routine.Call, fn func() error) error {
	role := s.confinedRole()
	if role != 0 && s.identity.roleOf(role).Superuser {
		role, _ = s.catalog.current().OwnerOf(c.Routine.OID, catalog.RoutineClass)
	}
	return s.runConfined(role, func() error {
		// The plan's privileges were checked only for the superuser.
		if err := stmt.CheckExecute(s.identity.actor(), &expr.RoutineCall{OID: uint32(c.Routine.OID)}); err != nil {
			return err
		}
		return fn()
	})
}

// confineBuiltin calls fn, and confines it if necessary.
func confineBuiltin[T any](s *Session, fn func() (T, error)) (result T, err error) {
	if !s.confinesCode() || !s.routines.confinement.storedCode {
		return fn()
	}
	err = s.runConfined(s.confinedRole(), func() (err error) {
		result, err = fn()
		return err
	})
	return result, err
}

// confineFunctions wraps the built-in functions that use the current role's privileges or change settings. A constraint
// can call them without a routine in between.
func (s *Session) confineFunctions(plain sqlfn.Session) sqlfn.Session {
	f := plain
	f.SetSetting = func(name, value string, local bool) (string, error) {
		return confineBuiltin(s, func() (string, error) { return plain.SetSetting(name, value, local) })
	}
	f.Sequence = func(function, name string) (int64, error) {
		return confineBuiltin(s, func() (int64, error) { return plain.Sequence(function, name) })
	}
	f.SetSequence = func(name string, value int64, taken bool) (int64, error) {
		return confineBuiltin(s, func() (int64, error) { return plain.SetSequence(name, value, taken) })
	}
	f.Catalog = func(function string, args []datum.Datum) (datum.Datum, error) {
		return confineBuiltin(s, func() (datum.Datum, error) { return plain.Catalog(function, args) })
	}
	f.Signal = func(pid int32, end bool, wait time.Duration) (bool, error) {
		return confineBuiltin(s, func() (bool, error) { return plain.Signal(pid, end, wait) })
	}
	f.CheckTable = func(table uint32) ([]string, error) {
		return confineBuiltin(s, func() ([]string, error) { return plain.CheckTable(table) })
	}
	f.Leader = func(table uint32, key []string, format *datum.Format) (string, error) {
		return confineBuiltin(s, func() (string, error) { return plain.Leader(table, key, format) })
	}
	return f
}
