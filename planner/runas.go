package planner

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/settings"
)

// securityMode determines how code that runs as another role may affect the session.
type securityMode uint8

const (
	// securityDefiner changes only the current role. The code that runs as that role cannot switch to another role,
	// but its changes to other settings persist.
	securityDefiner securityMode = iota
	// securityRestricted is PostgreSQL's security-restricted operation. It is like securityDefiner, but the code
	// also cannot leave anything in the session that the caller might use later. Its changes to settings are undone,
	// and statements that create or drop session state are rejected.
	securityRestricted
)

// securityContext describes the innermost call of runAs. The zero value means that there is none.
type securityContext struct {
	role roleIdentity
	// changed holds the earlier values of the settings that the innermost restricted operation has changed. It is nil
	// outside such an operation.
	changed *settings.Undo
	// untrustedPath is true within a cascaded delete that was caused by a role without the privileges of the table's owner.
	untrustedPath bool
}

func (c securityContext) active() bool     { return c.role.id != 0 }
func (c securityContext) restricted() bool { return c.changed != nil }

// runAs calls fn with role as the current role. Privileges, row security policies, current_user and "$user" in the search
// path then all refer to that role, while session_user and the role setting do not change. Use it wherever the session
// evaluates code on behalf of the code's owner.
//
// Calls can be nested, and everything within a restricted operation is restricted. The caller's state is restored however
// fn ends. Therefore fn must finish its work: rows that are computed after it returns are computed as the caller.
func (s *Session) runAs(role object.RoleID, mode securityMode, fn func() error) error {
	outer := s.identity.security
	inner := securityContext{role: s.identity.acting, changed: outer.changed}
	if role != inner.role.id {
		inner.role = roleIdentity{s.identity.roleOf(role).Name, role}
	}
	defer s.setSecurityContext(outer)
	if mode == securityRestricted {
		inner.changed = new(settings.Undo)
		defer s.settings.restore(inner.changed)
		defer s.tx.setReadOnly(s.tx.modes.readOnly) // the only transaction mode that can change after the first query
	}
	s.setSecurityContext(inner)
	return fn()
}

// sessionRoles implements stmt.Roles.
type sessionRoles struct{ s *Session }

// Restricted implements stmt.Roles.
func (r sessionRoles) Restricted() bool { return r.s.identity.security.restricted() }

// AsOwner implements stmt.Roles. A restricted operation gets a fixed search path unless the current role has the
// owner's privileges. That role could otherwise substitute its own objects in the owner's functions. Within a
// cascaded delete, the role that caused it counts. A referential update keeps the session's path, as in PostgreSQL.
func (r sessionRoles) AsOwner(table object.OID, work stmt.OwnerWork, fn func() error) error {
	s, snap := r.s, r.s.catalog.current()
	owner, exists := snap.OwnerOf(table, catalog.TableClass)
	if !exists {
		return routing.ErrReplan
	}
	untrusted := s.identity.security.untrustedPath || !s.identity.actor().Owns(snap.Entry(table, catalog.TableClass))
	if work != stmt.TableExpression {
		return s.runAs(owner, securityDefiner, func() error {
			s.identity.security.untrustedPath = untrusted && work == stmt.ReferentialDelete
			return fn()
		})
	}
	if untrusted {
		before := s.settings.override("search_path", expr.QuoteIdent(snap.SchemaName(snap.TableByOID(table).Schema))+", public, pg_temp")
		defer s.settings.restore(&before)
	}
	return s.runAs(owner, securityRestricted, fn)
}

// setSecurityContext installs c and recomputes everything that depends on the current role.
func (s *Session) setSecurityContext(c securityContext) {
	s.identity.security = c
	s.refreshRoles()
}

// checkRoleChange rejects a change of role or session_authorization within runAs. Those changes are authorized
// against the session user, not the current role, so code running as another role could otherwise use them to gain
// the caller's privileges.
func (ident *identity) checkRoleChange(known *settings.Setting) error {
	if !known.Identity || !ident.security.active() {
		return nil
	}
	within := "security-definer function"
	if ident.security.restricted() {
		within = "security-restricted operation"
	}
	return pgerror.New(pgerror.InsufficientPrivilege, "cannot set parameter \"%s\" within %s", known.Name, within)
}

// checkRestricted rejects a statement that creates or drops session state within a restricted operation. Temporary
// objects are rejected by temporaryObjects.prepare.
func (ident *identity) checkRestricted(tree ast.Statement) error {
	if !ident.security.restricted() {
		return nil
	}
	switch st := tree.(type) {
	case *ast.Prepare:
		return errRestricted("execute PREPARE")
	case *ast.Deallocate:
		return errRestricted("execute DEALLOCATE")
	case *ast.Discard:
		return errRestricted("execute DISCARD")
	case *ast.CloseCursor:
		return errRestricted("execute CLOSE")
	case *ast.Channel:
		if st.Verb != "NOTIFY" {
			return errRestricted("execute " + st.Verb)
		}
	case *ast.DeclareCursor:
		if st.Hold {
			return errRestricted("create a cursor WITH HOLD")
		}
	}
	return nil
}

func errRestricted(action string) error {
	return pgerror.New(pgerror.InsufficientPrivilege, "cannot %s within security-restricted operation", action)
}
