package sessionenv

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// SecurityMode determines how code that runs as another role may affect the session.
type SecurityMode uint8

const (
	// SecurityDefiner changes only the current role. The code that runs as that role cannot switch to another role,
	// but its changes to other settings persist.
	SecurityDefiner SecurityMode = iota
	// SecurityRestricted is PostgreSQL's security-restricted operation. It is like SecurityDefiner, but the code
	// also cannot leave anything in the session that the caller might use later. Its changes to settings are undone,
	// and statements that create or drop session state are rejected.
	SecurityRestricted
)

// SecurityContext describes the innermost call of RunAs. The zero value means that there is none.
type SecurityContext struct {
	role NamedRole
	// changed holds the earlier values of the settings that the innermost restricted operation has changed. It is nil
	// outside such an operation.
	changed *settings.Undo
	// untrustedPath is true within a cascaded delete that was caused by a role without the privileges of the table's owner.
	untrustedPath bool
}

// Active reports whether a call of Roles.RunAs is in progress.
func (c SecurityContext) Active() bool { return c.role.ID != 0 }

// Restricted reports whether a security-restricted operation is in progress.
func (c SecurityContext) Restricted() bool { return c.changed != nil }

// Roles runs code as another role, and updates the state that depends on the current role. It implements stmt.Roles.
type Roles struct {
	Tx        *txnblock.Block
	Catalog   *Catalog
	Identity  *Identity
	Names     *Names
	Settings  *Settings
	Functions *sqlfn.Session
}

// RunAs calls fn with role as the current role. Privileges, row security policies, current_user and "$user" in the search
// path then all refer to that role, while session_user and the role setting do not change. Use it wherever the session
// evaluates code on behalf of the code's owner.
//
// Calls can be nested, and everything within a restricted operation is restricted. The caller's state is restored however
// fn ends. Therefore fn must finish its work: rows that are computed after it returns are computed as the caller.
func (r *Roles) RunAs(role object.RoleID, mode SecurityMode, fn func() error) error {
	outer := r.Identity.Security
	inner := SecurityContext{role: r.Identity.Acting, changed: outer.changed}
	if role != inner.role.ID {
		inner.role = NamedRole{r.Identity.RoleOf(role).Name, role}
	}
	defer r.setSecurityContext(outer)
	if mode == SecurityRestricted {
		inner.changed = new(settings.Undo)
		defer r.Settings.Restore(inner.changed)
		defer r.Tx.SetReadOnly(r.Tx.Modes.ReadOnly) // the only transaction mode that can change after the first query
	}
	r.setSecurityContext(inner)
	return fn()
}

// Restricted implements stmt.Roles.
func (r *Roles) Restricted() bool { return r.Identity.Security.Restricted() }

// AsOwner implements stmt.Roles. A restricted operation gets a fixed search path unless the current role has the
// owner's privileges. That role could otherwise substitute its own objects in the owner's functions. Within a
// cascaded delete, the role that caused it counts. A referential update keeps the session's path, as in PostgreSQL.
func (r *Roles) AsOwner(table object.OID, work stmt.OwnerWork, fn func() error) error {
	snap := r.Catalog.Current()
	owner, exists := snap.OwnerOf(table, catalog.TableClass)
	if !exists {
		return routing.ErrReplan
	}
	untrusted := r.Identity.Security.untrustedPath || !r.Identity.Actor().Owns(snap.Entry(table, catalog.TableClass))
	if work != stmt.TableExpression {
		return r.RunAs(owner, SecurityDefiner, func() error {
			r.Identity.Security.untrustedPath = untrusted && work == stmt.ReferentialDelete
			return fn()
		})
	}
	if untrusted {
		before := r.Settings.Override("search_path", expr.QuoteIdent(snap.SchemaName(snap.TableByOID(table).Schema))+", public, pg_temp")
		defer r.Settings.Restore(&before)
	}
	return r.RunAs(owner, SecurityRestricted, fn)
}

// setSecurityContext installs c and recomputes everything that depends on the current role.
func (r *Roles) setSecurityContext(c SecurityContext) {
	r.Identity.Security = c
	r.Refresh()
}

// checkRoleChange rejects a change of role or session_authorization within RunAs. Those changes are authorized
// against the session user, not the current role, so code running as another role could otherwise use them to gain
// the caller's privileges.
func (ident *Identity) checkRoleChange(known *settings.Setting) error {
	if !known.Identity || !ident.Security.Active() {
		return nil
	}
	within := "security-definer function"
	if ident.Security.Restricted() {
		within = "security-restricted operation"
	}
	return pgerror.New(pgerror.InsufficientPrivilege, "cannot set parameter \"%s\" within %s", known.Name, within)
}

// CheckRestricted rejects a statement that creates or drops session state within a restricted operation. Temporary
// objects are rejected by sessionobj.Temporary.Prepare.
func (ident *Identity) CheckRestricted(tree ast.Statement) error {
	if !ident.Security.Restricted() {
		return nil
	}
	switch st := tree.(type) {
	case *ast.Prepare:
		return ErrRestricted("execute PREPARE")
	case *ast.Deallocate:
		return ErrRestricted("execute DEALLOCATE")
	case *ast.Discard:
		return ErrRestricted("execute DISCARD")
	case *ast.CloseCursor:
		return ErrRestricted("execute CLOSE")
	case *ast.Channel:
		if st.Verb != "NOTIFY" {
			return ErrRestricted("execute " + st.Verb)
		}
	case *ast.DeclareCursor:
		if st.Hold {
			return ErrRestricted("create a cursor WITH HOLD")
		}
	}
	return nil
}

// ErrRestricted returns the error for an action that a security-restricted operation forbids.
func ErrRestricted(action string) error {
	return pgerror.New(pgerror.InsufficientPrivilege, "cannot %s within security-restricted operation", action)
}

// Refresh recomputes the current role and the search path. A change applies immediately, even within the
// statement that made it.
func (r *Roles) Refresh() {
	r.Identity.refresh()
	r.Names.refresh()
}
