package roles

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/define/drop"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// allEntries returns the catalog entries of all objects in OID order.
func allEntries(b *core.Binder) []*catalog.Entry {
	snap := b.Config.Catalog
	all := maps.Collect(snap.Entries.All())
	add := func(id object.OID, c catalog.ObjectClass) {
		if all[id] == nil && id != 0 && !catalog.IsSystemSchema(id) { // their privileges are in the entries of the databases
			all[id] = snap.Entry(id, c)
		}
	}
	for t := range snap.Tables.Values() {
		add(t.OID, catalog.TableClass)
	}
	for id, d := range snap.Definitions.All() {
		add(id, d.Class)
	}
	for schema := range snap.Schemas.All() {
		add(schema.ID, catalog.SchemaClass)
	}
	add(catalog.Database, catalog.DatabaseClass)
	for i := range snap.Policies {
		add(snap.Policies[i].OID, catalog.PlacementPolicyClass)
	}
	return slices.SortedFunc(maps.Values(all), func(a, b *catalog.Entry) int { return int(int64(a.OID) - int64(b.OID)) })
}

// databaseEntries returns the catalog entries of the objects in the current database and of the objects that all
// databases share.
func databaseEntries(b *core.Binder) []*catalog.Entry {
	snap := b.Config.Catalog
	return slices.DeleteFunc(allEntries(b), func(e *catalog.Entry) bool {
		return e.Class != catalog.DatabaseClass && e.Class != catalog.PlacementPolicyClass && snap.SchemaByID(snap.SchemaOf(e)) == nil &&
			!snap.HasPublication(snap.Definitions.Get(e.OID))
	})
}

// describeEntry returns a description of an entry's object for messages, such as "table t".
func describeEntry(b *core.Binder, e *catalog.Entry) string {
	if e.Class == catalog.TableClass {
		if t := b.Config.Catalog.TableByOID(e.OID); t != nil {
			return "table " + b.Names.DisplayTableName(t)
		}
	}
	if d := b.Config.Catalog.Definitions.Get(e.OID); d != nil {
		return depend.DescribeDefinition(b, d)
	}
	if e.Class == catalog.DatabaseClass {
		return "database " + b.Config.InitialDatabase
	}
	return e.Class.String() + " " + b.Config.Catalog.NameOf(e)
}

// describeDefaultPrivileges returns a description of default privileges for messages.
func describeDefaultPrivileges(b *core.Binder, of *catalog.Role, d *catalog.DefaultPrivileges) string {
	on := map[catalog.ObjectClass]string{
		catalog.TableClass: "relations", catalog.SequenceClass: "sequences", catalog.SchemaClass: "schemas", catalog.RoutineClass: "functions",
		catalog.TypeClass: "types",
	}
	text := "default privileges on new " + on[d.Class] + " belonging to role " + of.Name
	if d.Schema != 0 {
		text += " in schema " + b.Names.SchemaName(d.Schema)
	}
	return text
}

// checkRoleUnused fails if r owns an object or appears in an access control list, a default privilege or a row
// security policy.
func checkRoleUnused(b *core.Binder, r *catalog.Role) error {
	if self := b.Config.Catalog.Actor(b.Config.Role); r.ID == catalog.BootstrapRole || !self.Superuser && !self.CreateRole {
		return nil // the drop is rejected elsewhere anyway
	}
	snap := b.Config.Catalog
	var lines []string
	elsewhere := make(map[object.OID]int) // objects in other databases are only counted, not named
	add := func(database object.OID, line string) {
		if database == snap.Database {
			lines = append(lines, line)
		} else {
			elsewhere[database]++
		}
	}
	for _, e := range allEntries(b) {
		switch {
		case snap.IsShadow(e):
		case e.Owner == r.ID:
			add(snap.DatabaseOfEntry(e), "owner of "+describeEntry(b, e))
		case e.MentionsRole(r.ID):
			add(snap.DatabaseOf(snap.SchemaOf(e)), "privileges for "+describeEntry(b, e))
		}
	}
	for i := range snap.Roles {
		of := &snap.Roles[i]
		for j := range of.DefaultPrivileges {
			switch d := &of.DefaultPrivileges[j]; {
			case of.ID == r.ID:
				add(d.Database, "owner of "+describeDefaultPrivileges(b, of, d))
			case d.ACL.Mentions(r.ID):
				add(d.Database, "privileges for "+describeDefaultPrivileges(b, of, d))
			}
		}
	}
	eachPolicyOf(b, r.ID, func(t *catalog.Table, p *catalog.RowSecurityPolicy) {
		add(snap.DatabaseOf(t.Schema), "target of policy "+p.Name+" on table "+b.Names.DisplayTableName(t))
	})
	for _, database := range slices.Sorted(maps.Keys(elsewhere)) {
		what := "objects"
		if elsewhere[database] == 1 {
			what = "object"
		}
		in := describeEntry(b, &catalog.Entry{OID: database, Class: catalog.DatabaseClass})
		lines = append(lines, fmt.Sprintf("%d %s in %s", elsewhere[database], what, in))
	}
	if len(lines) == 0 {
		return nil
	}
	return pgerror.New(pgerror.DependentObjectsStillExist, "role \"%s\" cannot be dropped because some objects depend on it", r.Name).
		WithDetail("%s", depend.JoinDetailLines(lines))
}

// eachPolicyOf calls fn for each row security policy that names the role, in table OID order.
func eachPolicyOf(b *core.Binder, role object.RoleID, fn func(*catalog.Table, *catalog.RowSecurityPolicy)) {
	tables := slices.SortedFunc(b.Config.Catalog.Tables.Values(), func(a, b *catalog.Table) int { return int(int64(a.OID) - int64(b.OID)) })
	for _, t := range tables {
		for i := range t.Security.Policies {
			if p := &t.Security.Policies[i]; slices.Contains(p.Roles, role) {
				fn(t, p)
			}
		}
	}
}

// resolveOwnerRoles resolves the roles of REASSIGN OWNED or DROP OWNED. It rejects the bootstrap role, because the
// system needs that role's objects.
func resolveOwnerRoles(b *core.Binder, names []ast.RoleName, verb string) (roles []object.RoleID, err error) {
	for _, name := range names {
		id, err := b.RoleID(name)
		if err != nil {
			return nil, err
		}
		if id == catalog.BootstrapRole {
			return nil, pgerror.New(pgerror.DependentObjectsStillExist, "cannot %s objects owned by role %s because they are required by the database system", verb, b.RoleName(name))
		}
		b.Privileges.RequireRole(id)
		roles = append(roles, id)
	}
	return roles, nil
}

// ReassignOwned binds REASSIGN OWNED.
func ReassignOwned(b *core.Binder, s *ast.ReassignOwned) (*plan.Plan, error) {
	roles, err := resolveOwnerRoles(b, s.Roles, "reassign ownership of")
	if err != nil {
		return nil, err
	}
	to, err := b.RoleID(s.To)
	if err != nil {
		return nil, err
	}
	b.Privileges.RequireRole(to)
	out := &plan.ChangePrivileges{}
	for _, e := range databaseEntries(b) {
		if slices.Contains(roles, e.Owner) && e.Owner != to {
			next := *e
			next.ChangeOwner(to)
			out.Change.Set = append(out.Change.Set, next)
			if e.Class == catalog.SchemaClass {
				b.Privileges.RequireCreateSchema()
			}
		}
	}
	return &plan.Plan{Tag: "REASSIGN OWNED", Root: out}, nil
}

// DropOwned binds DROP OWNED, which drops the objects that the roles own and revokes their privileges on other
// objects.
func DropOwned(b *core.Binder, s *ast.DropOwned) (*plan.Plan, error) {
	roles, err := resolveOwnerRoles(b, s.Roles, "drop")
	if err != nil {
		return nil, err
	}
	d, actor := drop.Builder{Binder: b}, b.Config.Catalog.Actor(b.Config.Role)
	dropDefaultPrivileges(&d, roles)
	for _, e := range databaseEntries(b) {
		if !slices.Contains(roles, e.Owner) || e.Class == catalog.DatabaseClass { // databases stay, as in PostgreSQL
			others := slices.DeleteFunc(slices.Clone(roles), func(r object.RoleID) bool { return r == e.Owner })
			if slices.ContainsFunc(others, e.MentionsRole) {
				if err := revokeAll(&d, actor, e, others); err != nil {
					return nil, d.Privileges.ErrorOr(err)
				}
			}
			continue
		}
		switch e.Class {
		case catalog.TableClass:
			if t := b.Config.Catalog.TableByOID(e.OID); t != nil {
				b.Names.DependOnTable(t)
				d.AddTable(t)
			}
		case catalog.SequenceClass, catalog.TypeClass, catalog.CollationClass, catalog.ExtensionClass, catalog.RoutineClass, catalog.OperatorClass,
			catalog.PublicationClass, catalog.StatisticsClass:
			if x := b.Config.Catalog.Definitions.Get(e.OID); x != nil && (x.Sequence == nil || x.Sequence.Owner.Table == 0) {
				d.AddDefinition(x)
			}
		case catalog.SchemaClass:
			d.AddSchema(b.Config.Catalog.SchemaByID(e.OID))
		default:
			return nil, pgerror.NotSupported("DROP OWNED BY a role that owns a placement policy").WithHint("Use DROP PLACEMENT POLICY to drop the policy first.")
		}
	}
	p, err := d.Plan("DROP OWNED", s.Cascade)
	if err == nil {
		root := p.Root.(*plan.Drop)
		removeRolesFromPolicies(&d, actor, roles, root)
	}
	return p, err
}

// revokeAll revokes the privileges that roles have on an object. If the actor does not own the object, revokeAll
// revokes only the privileges that the actor could revoke with REVOKE ALL.
func revokeAll(d *drop.Builder, actor *catalog.Actor, e *catalog.Entry, roles []object.RoleID) error {
	if actor.Owns(e) {
		next := *e
		for _, r := range roles {
			next.RevokeAll(r)
		}
		if e.Class == catalog.DatabaseClass && e.OID != d.Config.Catalog.DatabaseOID() {
			next.Columns = e.Columns // the system schemas of another database
		}
		d.Spec.Entries = append(d.Spec.Entries, next)
		return nil
	}
	snap := d.Config.Catalog
	next, warnings, err := actor.Grant(e, &catalog.Grant{Revoke: true, Name: snap.NameOf(e), Roles: roles,
		Rights: e.Class.AllPrivileges(), All: true, Table: snap.TableByOID(e.OID), Cascade: true})
	if err != nil {
		return err
	}
	for _, w := range warnings {
		d.Notices = append(d.Notices, plan.Notice{Code: w.Code, Message: w.Message})
	}
	d.Spec.Entries = append(d.Spec.Entries, next)
	return nil
}

// removeRolesFromPolicies removes roles from the row security policies of all tables that the statement does not
// drop. A policy that is left without roles is dropped. If the actor does not own a table, its policies stay
// unchanged and a warning is issued, because a role must not be able to free itself from a restrictive policy.
func removeRolesFromPolicies(d *drop.Builder, actor *catalog.Actor, roles []object.RoleID, root *plan.Drop) {
	ours := func(r object.RoleID) bool { return slices.Contains(roles, r) }
	reduced := root.Reduced
	for _, t := range slices.SortedFunc(d.Config.Catalog.Tables.Values(), func(a, b *catalog.Table) int { return cmp.Compare(a.ID, b.ID) }) {
		if !slices.ContainsFunc(roles, t.Security.Mentions) || d.Config.Catalog.SchemaByID(t.Schema) == nil ||
			slices.ContainsFunc(d.Spec.Tables, func(r catalog.TableRef) bool { return r.ID == t.ID }) {
			continue
		}
		if !actor.Owns(d.Config.Catalog.Entry(t.OID, catalog.TableClass)) {
			root.Notices = append(root.Notices, policyRoleWarnings(d, t, roles)...)
			continue
		}
		next := tables.CloneTable(t)
		if at := slices.IndexFunc(reduced, func(a *plan.AlterTable) bool { return a.Spec.Base.ID == t.ID && !a.NoOp }); at >= 0 {
			next = reduced[at].Spec.Table
		} else {
			d.Names.DependOnTable(t)
			root.Altered = append(root.Altered, catalog.TableChange{Base: core.TableRefOf(t), Table: next})
		}
		for i := range next.Security.Policies {
			p := &next.Security.Policies[i]
			p.Roles = slices.DeleteFunc(slices.Clone(p.Roles), ours)
		}
		next.Security.Policies = slices.DeleteFunc(next.Security.Policies, func(p catalog.RowSecurityPolicy) bool { return len(p.Roles) == 0 })
	}
}

// policyRoleWarnings returns a warning for each of the roles that remains in a row security policy of t.
func policyRoleWarnings(d *drop.Builder, t *catalog.Table, roles []object.RoleID) (warnings []plan.Notice) {
	for _, r := range roles {
		for i := range t.Security.Policies {
			if p := &t.Security.Policies[i]; slices.Contains(p.Roles, r) {
				warnings = append(warnings, plan.Notice{Code: pgerror.PrivilegeNotRevoked, Message: fmt.Sprintf(
					`role "%s" could not be removed from policy "%s" for table "%s"`, d.Config.Catalog.RoleByID(r).Name, p.Name, t.Name)})
			}
		}
	}
	return warnings
}

// dropDefaultPrivileges drops the default privileges that roles have defined in the current database, and revokes
// the default privileges that other roles have granted to them.
func dropDefaultPrivileges(d *drop.Builder, roles []object.RoleID) {
	database := d.Config.Catalog.Database
	for _, of := range d.Config.Catalog.Roles {
		if !slices.ContainsFunc(roles, of.DefaultsMention) {
			continue
		}
		for _, r := range roles {
			of.RevokeDefaults(r, database)
		}
		if slices.Contains(roles, of.ID) {
			of.DefaultPrivileges = slices.DeleteFunc(slices.Clone(of.DefaultPrivileges), func(x catalog.DefaultPrivileges) bool { return x.Database == database })
		}
		d.Spec.Roles = append(d.Spec.Roles, of)
	}
}
