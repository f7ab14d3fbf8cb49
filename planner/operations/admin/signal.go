package admin

import (
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/operations/publication"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Signal implements pg_cancel_backend and, if end is true, pg_terminate_backend.
func (m *Monitor) Signal(pid int32, end bool, wait time.Duration) (bool, error) {
	if m.Peers == nil {
		return false, pgerror.NotSupported("signals to sessions here")
	}
	if err := m.Tx.Replay.GuardSideEffect(); err != nil {
		return false, err
	}
	reached, err := m.Frame.Effects.SendOnce(sessionenv.Signal{PID: pid, End: end}, func() (uint64, error) {
		if exists, err := m.sendSignal(pid, end); !exists || err != nil {
			return 0, err
		}
		return 1, nil
	})
	if err != nil {
		return false, err
	}
	if reached == 0 {
		m.Conn.SendNotice("WARNING", *pgerror.New(pgerror.Warning, "PID %d is not a PostgreSQL backend process", pid))
		return false, nil
	}
	return m.awaitEnd(pid, wait)
}

// sendSignal signals a session if the current role may do so. It reports whether the session exists.
func (m *Monitor) sendSignal(pid int32, end bool) (exists bool, _ error) {
	list, err := m.ListActivity()
	i := slices.IndexFunc(list, func(a pgcatalog.Activity) bool { return a.PID == pid })
	if err != nil || i < 0 {
		return false, err
	}
	if err := m.checkSignalPrivilege(&list[i], end); err != nil {
		return false, err
	}
	return m.Peers.Signal(m.Frame.Ctx, uint32(pid), end)
}

// awaitEnd waits up to wait for a session to exit. If wait is not positive, it reports success immediately.
func (m *Monitor) awaitEnd(pid int32, wait time.Duration) (gone bool, err error) {
	if wait <= 0 {
		return true, nil
	}
	const look = 20 * time.Millisecond
	for left := wait; left > 0; left -= look {
		list, err := m.ListActivity()
		if err != nil || !slices.ContainsFunc(list, func(a pgcatalog.Activity) bool { return a.PID == pid }) {
			return err == nil, err
		}
		if err := m.Frame.Sleep(look.Seconds()); err != nil {
			return false, err
		}
	}
	m.Conn.SendNotice("WARNING", *pgerror.New(pgerror.Warning, "backend with PID %d did not terminate within %d milliseconds", pid, wait.Milliseconds()))
	return false, nil
}

// checkSignalPrivilege fails if the current role may not signal the target session. Only superusers may signal a
// superuser's session. Other sessions require membership in their role or in pg_signal_backend.
func (m *Monitor) checkSignalPrivilege(to *pgcatalog.Activity, end bool) error {
	actor, role := m.Identity.Actor(), m.Catalog.Current().Role(to.User)
	if actor.Superuser {
		return nil
	}
	does, what := "cancel", "query"
	done := "whose query is being canceled"
	if end {
		does, what, done = "terminate", "process", "whose process is being terminated"
	}
	switch {
	case role == nil || role.Superuser:
		return pgerror.New(pgerror.InsufficientPrivilege, "must be a superuser to %s superuser %s", does, what)
	case !actor.HasPrivilegesOf(role.ID) && !actor.HasPrivilegesOf(catalog.SignalBackend):
		return pgerror.New(pgerror.InsufficientPrivilege, "must be a member of the role %s or member of pg_signal_backend", done)
	}
	return nil
}

// CheckDatabaseUnused fails if the statement drops or renames a database that other sessions are connected to. With
// FORCE, it terminates those sessions instead.
func (m *Monitor) CheckDatabaseUnused(p *plan.Plan, tree ast.Statement) error {
	name, force := "", false
	switch t := tree.(type) {
	case *ast.DropDatabase:
		name, force = t.Name.Name, t.Force
	case *ast.AlterDatabase:
		if t.Rename != nil {
			name = t.Name.Name
		}
	}
	if name == "" {
		return nil
	}
	of := m.Catalog.Current().DatabaseNamed(name)
	denied := func(n catalog.RequiredPrivilege) bool { return m.Identity.Actor().CheckPrivilege(&n) != nil }
	if of == nil || m.Tx.Modes.ReadOnly || slices.ContainsFunc(p.RequiredPrivileges, denied) { // do not terminate sessions for a statement that will be rejected
		return nil
	}
	if _, drops := tree.(*ast.DropDatabase); drops {
		if err := publication.CheckNoActiveSlot(m.Frame.Ctx, m.Replication, of); err != nil {
			return err
		}
	}
	others, err := m.sessionsIn(of.OID)
	if force {
		for i := 0; i < len(others) && err == nil; i++ {
			_, err = m.Signal(others[i].PID, true, 0)
		}
		return err
	}
	const look = 20 * time.Millisecond
	for left := sessionExitTimeout; left > 0 && len(others) > 0 && err == nil; left -= look {
		if err = m.Frame.Sleep(look.Seconds()); err == nil {
			others, err = m.sessionsIn(of.OID)
		}
	}
	if err == nil && len(others) > 0 {
		return pgerror.New(pgerror.ObjectInUse, "database \"%s\" is being accessed by other users", name).
			WithDetail("There are %d other sessions using the database.", len(others))
	}
	return err
}

// sessionExitTimeout is how long DROP DATABASE and ALTER DATABASE ... RENAME wait for other sessions to exit. Their
// clients may have just disconnected.
const sessionExitTimeout = 2 * time.Second

// sessionsIn returns the sessions on all nodes that are connected to a database.
func (m *Monitor) sessionsIn(database object.OID) ([]pgcatalog.Activity, error) {
	list, err := m.ListActivity()
	return slices.DeleteFunc(list, func(a pgcatalog.Activity) bool { return a.DatabaseOID != database }), err
}
