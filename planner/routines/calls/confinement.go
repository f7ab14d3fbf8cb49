package calls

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
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/settings"
)

// Confinement describes how a statement runs code under ssmr.confine_code, which lets a superuser write to the tables of
// untrusted roles. A client cannot achieve that itself: the code could undo SET ROLE, and could leave settings and
// prepared statements behind in a SECURITY DEFINER function.
//
// The zero value rejects routines, and lets built-in functions run as the current role.
type Confinement struct {
	storedCode bool          // the statement may evaluate expressions that the client has not written
	owner      object.RoleID // the owner of all tables that the statement names, or 0
}

// ConfinesCode reports whether code that starts now must be confined.
func (cs *Stack) ConfinesCode() bool {
	return cs.Settings.Derived.ConfineCode && !cs.Identity.Security.Restricted()
}

// confinesRoutine is like ConfinesCode for a call. A restricted operation does not suffice if it runs an ordinary role's
// routine as a superuser, as the build of a superuser's index does.
func (cs *Stack) confinesRoutine(c *routine.Call) bool {
	if !cs.Settings.Derived.ConfineCode || cs.ConfinesCode() {
		return cs.ConfinesCode()
	}
	owner, _ := cs.Catalog.Current().OwnerOf(c.Routine.OID, catalog.RoutineClass)
	return cs.Identity.RoleOf(cs.Identity.Acting.ID).Superuser && !cs.Identity.RoleOf(owner).Superuser
}

func errConfined(action string) error {
	return pgerror.New(pgerror.InsufficientPrivilege, "cannot %s while %s is on", action, settings.ConfineCode)
}

// ConfinementOf returns the confinement of a plan. It rejects views, which can direct the superuser's privileges to
// other tables.
func (cs *Stack) ConfinementOf(p *plan.Plan) (Confinement, error) {
	switch p.Root.(type) {
	case *plan.Query, *plan.Insert, *plan.Modify, *plan.ModifyRows:
	default:
		return Confinement{storedCode: true}, nil
	}
	var owners []object.RoleID
	for _, t := range p.Tables {
		if t.IsView() {
			return Confinement{}, errConfined("use view " + expr.QuoteIdent(t.Name))
		}
		if slices.ContainsFunc(p.RequiredPrivileges, func(need catalog.RequiredPrivilege) bool {
			return need.Class == catalog.TableClass && need.OID == t.OID
		}) {
			owner, _ := cs.Catalog.Current().OwnerOf(t.OID, catalog.TableClass)
			owners = append(owners, owner)
		}
	}
	c := Confinement{storedCode: len(p.Tables) > 0 || p.Routines.Any()}
	owners = slices.Compact(owners)
	if len(owners) == 1 {
		c.owner = owners[0]
	}
	return c, nil
}

// UseConfinement installs c until restore is called.
func (cs *Stack) UseConfinement(c Confinement) (restore func()) {
	outer := cs.confinement
	cs.confinement = c
	return func() { cs.confinement = outer }
}

// confinedRole returns the role that confined code runs as, or 0 if there is none.
func (cs *Stack) confinedRole() object.RoleID {
	if cs.Identity.Security.Active() { // for example, a referential action has chosen the owner of another table
		return cs.Identity.Acting.ID
	}
	return cs.confinement.owner
}

// runConfined calls fn as role, in a restricted operation. The operation is read-only, because the superuser may have
// turned off triggers and foreign keys.
func (cs *Stack) runConfined(role object.RoleID, fn func() error) error {
	if role == 0 {
		return errConfined("call a function outside a statement on the tables of one owner")
	}
	return cs.Roles.RunAs(role, sessionenv.SecurityRestricted, func() error {
		cs.Tx.SetReadOnly(true)
		return fn()
	})
}

// confineRoutine confines fn, which executes c. In a superuser's table, the routine runs as its own owner.
func (cs *Stack) confineRoutine(c *routine.Call, fn func() error) error {
	role := cs.confinedRole()
	if role != 0 && cs.Identity.RoleOf(role).Superuser {
		role, _ = cs.Catalog.Current().OwnerOf(c.Routine.OID, catalog.RoutineClass)
	}
	return cs.runConfined(role, func() error {
		// The plan's privileges were checked only for the superuser.
		if err := stmt.CheckExecute(cs.Identity.Actor(), &expr.RoutineCall{OID: uint32(c.Routine.OID)}); err != nil {
			return err
		}
		return fn()
	})
}

// confineBuiltin calls fn, and confines it if necessary.
func confineBuiltin[T any](cs *Stack, fn func() (T, error)) (result T, err error) {
	if !cs.ConfinesCode() || !cs.confinement.storedCode {
		return fn()
	}
	err = cs.runConfined(cs.confinedRole(), func() (err error) {
		result, err = fn()
		return err
	})
	return result, err
}

// ConfineFunctions wraps the built-in functions that use the current role's privileges or change settings. A constraint
// can call them without a routine in between.
func (cs *Stack) ConfineFunctions(plain sqlfn.Session) sqlfn.Session {
	f := plain
	f.SetSetting = func(name string, value datum.Datum, local bool) (string, error) {
		return confineBuiltin(cs, func() (string, error) { return plain.SetSetting(name, value, local) })
	}
	f.Sequence = func(function, name string) (int64, error) {
		return confineBuiltin(cs, func() (int64, error) { return plain.Sequence(function, name) })
	}
	f.SetSequence = func(name string, value int64, taken bool) (int64, error) {
		return confineBuiltin(cs, func() (int64, error) { return plain.SetSequence(name, value, taken) })
	}
	f.Catalog = func(function string, args []datum.Datum) (datum.Datum, error) {
		return confineBuiltin(cs, func() (datum.Datum, error) { return plain.Catalog(function, args) })
	}
	f.Signal = func(pid int32, end bool, wait time.Duration) (bool, error) {
		return confineBuiltin(cs, func() (bool, error) { return plain.Signal(pid, end, wait) })
	}
	f.CheckTable = func(table uint32) ([]string, error) {
		return confineBuiltin(cs, func() ([]string, error) { return plain.CheckTable(table) })
	}
	f.Leader = func(table uint32, key []string, format *datum.Format) (string, error) {
		return confineBuiltin(cs, func() (string, error) { return plain.Leader(table, key, format) })
	}
	return f
}
