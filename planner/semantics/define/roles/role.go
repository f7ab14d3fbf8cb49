package roles

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// microsTo2000 is the number of microseconds from the Unix epoch (1970) to PostgreSQL's epoch (2000).
const microsTo2000 = 946_684_800_000_000

// Changes collects the roles that a statement changes.
type Changes struct {
	B       *core.Binder
	changed []catalog.Role
	notices []plan.Notice
}

// Plan returns the plan that stores the changed roles.
func (r *Changes) Plan(tag string) *plan.Plan {
	return &plan.Plan{Tag: tag, Root: &plan.ChangeRoles{Change: catalog.RoleChange{Set: r.changed}, Notices: r.notices}}
}

// MutableRole returns a modifiable copy of an existing role and includes it in the change.
func (r *Changes) MutableRole(name ast.RoleName) (*catalog.Role, error) {
	text := r.B.RoleName(name)
	if i := slices.IndexFunc(r.changed, func(c catalog.Role) bool { return c.Name == text }); i >= 0 {
		return &r.changed[i], nil
	}
	found := r.B.Config.Catalog.Role(text)
	if found == nil {
		return nil, core.ErrNoRole(text)
	}
	role := *found
	role.MemberOf = slices.Clone(role.MemberOf)
	r.changed = append(r.changed, role)
	return &r.changed[len(r.changed)-1], nil
}

// Create binds CREATE ROLE.
func Create(b *core.Binder, s *ast.CreateRole) (*plan.Plan, error) {
	if err := checkNewRoleName(s.Name); err != nil {
		return nil, err
	}
	if b.Config.Catalog.Role(s.Name.Name) != nil {
		return nil, pgerror.New(pgerror.DuplicateObject, "role \"%s\" already exists", s.Name.Name)
	}
	role := catalog.Role{Name: s.Name.Name, Login: s.Login, ConnectionLimit: -1}
	for i := range s.Options {
		switch o := &s.Options[i]; o.Kind {
		case ast.RoleMembers, ast.RoleAdmins:
			return nil, pgerror.NotSupported("CREATE ROLE ... %s", map[bool]string{true: "ADMIN", false: "ROLE"}[o.Kind == ast.RoleAdmins]).
				WithHint("Use GRANT to add members to the new role.").At(o.Position())
		case ast.RoleIn:
			for _, name := range o.Roles {
				id, err := b.RoleID(name)
				if err != nil {
					return nil, err
				}
				if err := checkMayHaveMembers(id); err != nil {
					return nil, err
				}
				role.MemberOf = append(role.MemberOf, catalog.Membership{Role: id})
			}
		default:
			if err := applyRoleOption(b, &role, o); err != nil {
				return nil, err
			}
		}
	}
	r := &Changes{B: b, changed: []catalog.Role{role}}
	return r.Plan("CREATE ROLE"), nil
}

// CheckRoleName rejects reserved role names.
func CheckRoleName(name string) error { return checkNewRoleName(ast.Ident{Name: name}) }

func checkNewRoleName(name ast.Ident) error {
	for _, prefix := range []string{"pg_", "ssmr_"} {
		if strings.HasPrefix(name.Name, prefix) {
			return pgerror.New(pgerror.ReservedName, "role name \"%s\" is reserved", name.Name).WithDetail("Role names starting with \"%s\" are reserved.", prefix)
		}
	}
	if name.Name == "public" || name.Name == "none" {
		return pgerror.New("42939", "role name \"%s\" is reserved", name.Name).At(name.Position())
	}
	return nil
}

func applyRoleOption(b *core.Binder, r *catalog.Role, o *ast.RoleOption) (err error) {
	switch o.Kind {
	case ast.RoleSuperuser:
		r.Superuser = o.On
	case ast.RoleCreateDB:
		r.CreateDB = o.On
	case ast.RoleCreateRole:
		r.CreateRole = o.On
	case ast.RoleInherit:
		r.NoInherit = !o.On
	case ast.RoleLogin:
		r.Login = o.On
	case ast.RoleReplication:
		r.Replication = o.On
	case ast.RoleBypassRLS:
		r.BypassRLS = o.On
	case ast.RoleConnectionLimit:
		if r.ConnectionLimit = int(o.Limit); o.Limit < -1 {
			return pgerror.New(pgerror.InvalidParameterValue, "invalid connection limit: %d", o.Limit)
		}
	case ast.RolePassword:
		r.Secret, err = passwordSecret(o)
	case ast.RoleValidUntil:
		v, err := datum.ParseText(o.Text, datum.TimestampTZ, b.Config.Format)
		if err != nil {
			return err
		}
		if r.ValidUntil = (time.Time{}); v.Int() != math.MaxInt64 { // infinity is stored as the zero time
			earliest := time.Time{}.UnixMicro() + 1 // an expired password must not get the zero time
			r.ValidUntil = time.UnixMicro(max(v.Int()+microsTo2000, earliest)).UTC()
		}
	default:
		return pgerror.New(pgerror.SyntaxError, "option is not valid for ALTER ROLE").At(o.Position())
	}
	return err
}

// passwordSecret returns the secret to store for a password. Its errors never include the password.
func passwordSecret(o *ast.RoleOption) (string, error) {
	if o.Null || o.Text == "" {
		return "", nil
	}
	if strings.HasPrefix(o.Text, "md5") && len(o.Text) == 35 {
		return "", pgerror.NotSupported("an MD5-hashed password").WithHint("Specify the plain password or its SCRAM-SHA-256 secret.").At(o.Position())
	}
	secret, err := auth.NewSecret(o.Text)
	if err != nil {
		return "", pgerror.New(pgerror.InvalidParameterValue, "could not hash password").At(o.Position())
	}
	return secret, nil
}

// Alter binds ALTER ROLE.
func Alter(b *core.Binder, s *ast.AlterRole) (*plan.Plan, error) {
	r := &Changes{B: b}
	role, err := r.MutableRole(s.Name)
	if err != nil {
		return nil, err
	}
	if role.Predefined() && role.ID != catalog.BootstrapRole {
		return nil, pgerror.New(pgerror.ReservedName, "role name \"%s\" is reserved", role.Name).WithDetail("Cannot alter reserved roles.")
	}
	if s.Rename != nil {
		if err := checkNewRoleName(*s.Rename); err != nil {
			return nil, err
		}
		if b.Config.Catalog.Role(s.Rename.Name) != nil {
			return nil, pgerror.New(pgerror.DuplicateObject, "role \"%s\" already exists", s.Rename.Name)
		}
		role.Name = s.Rename.Name
	}
	for i := range s.Options {
		if err := checkRoleOption(b, role, s.Options[i].Kind); err != nil {
			return nil, err
		}
		if err := applyRoleOption(b, role, &s.Options[i]); err != nil {
			return nil, err
		}
	}
	return r.Plan("ALTER ROLE"), nil
}

// checkRoleOption fails if the current role may not specify the option in ALTER ROLE, even if the option's value
// would not change. The resulting change is checked separately, by catalog.Snapshot.CheckRoleChange.
func checkRoleOption(b *core.Binder, role *catalog.Role, option ast.RoleOptionKind) error {
	message := "permission denied"
	switch by := b.Actor(); {
	case by.Superuser:
		return nil
	case role.Superuser || option == ast.RoleSuperuser:
		message = "must be superuser to alter superuser roles or change superuser attribute"
	case role.Replication || option == ast.RoleReplication:
		message = "must be superuser to alter replication roles or change replication attribute"
	case option == ast.RoleBypassRLS:
		message = "must be superuser to change bypassrls attribute"
	case by.CreateRole, by.ID == role.ID && option == ast.RolePassword:
		return nil
	}
	return pgerror.New(pgerror.InsufficientPrivilege, "%s", message)
}

// AlterSettings binds ALTER ROLE or ALTER DATABASE with SET or RESET, which change the initial settings of new
// sessions.
func AlterSettings(b *core.Binder, s *ast.AlterSettings) (*plan.Plan, error) {
	change := catalog.SettingChange{Setting: catalog.Setting{Database: s.Database}}
	if d := b.Config.Catalog.DatabaseNamed(s.Database); d != nil {
		change.DatabaseOID = d.OID
	} else if !slices.Contains([]string{"", catalog.MaintenanceDatabase, catalog.TemplateDatabase}, s.Database) { // a login creates these two
		if _, err := b.DatabaseNamed(s.Database); err != nil {
			return nil, err
		}
	}
	tag := "ALTER ROLE"
	if s.OfDatabase {
		tag = "ALTER DATABASE"
	}
	if s.Role != nil {
		id, err := b.RoleID(*s.Role)
		if err != nil {
			return nil, err
		}
		change.Role = id
	}
	var err error
	var kept []catalog.SettingChange
	switch {
	case s.Reset != nil && s.Reset.Name == "all":
		if change.Remove = true; !b.Config.Catalog.Actor(b.Config.Role).Superuser {
			change.Keep = catalog.ReplicationSetting
			kept = protectedSettings(b, change)
		}
	case s.Reset != nil:
		change.Name, _, err = b.Config.ParseSetting(&ast.Set{Name: s.Reset.Name})
		change.Remove = true
	default:
		change.Name, change.Value, err = b.Config.ParseSetting(s.Set)
		change.Remove = s.Set.Values == nil
	}
	if err != nil {
		return nil, err
	}
	return &plan.Plan{Tag: tag, Root: &plan.ChangeRoles{Change: catalog.RoleChange{Settings: append([]catalog.SettingChange{change}, kept...)}}}, nil
}

// protectedSettings returns the changes that restore the settings that a RESET ALL removes, but that the current role
// may not reset by name. As in PostgreSQL, a role cannot escape a superuser's log_min_duration_statement that way.
func protectedSettings(b *core.Binder, reset catalog.SettingChange) (restore []catalog.SettingChange) {
	for _, s := range b.Config.Catalog.Settings {
		if s.Role != reset.Role || s.Database != reset.Database || s.Name == reset.Keep || s.Name == catalog.QuotaSetting {
			continue
		}
		_, _, err := b.Config.ParseSetting(&ast.Set{Name: s.Name})
		if pgerror.HasCode(err, pgerror.InsufficientPrivilege) {
			restore = append(restore, catalog.SettingChange{Setting: s, DatabaseOID: reset.DatabaseOID})
		}
	}
	return restore
}

// Drop binds DROP ROLE.
func Drop(b *core.Binder, s *ast.DropRole) (*plan.Plan, error) {
	if by := b.Actor(); !by.Superuser && !by.CreateRole {
		return nil, pgerror.New(pgerror.InsufficientPrivilege, "permission denied to drop role")
	}
	p := &plan.ChangeRoles{}
	for _, name := range s.Names {
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
		r := Changes{B: b}
		role, err := r.MutableRole(name)
		switch {
		case err == nil:
			if err := checkRoleUnused(b, role); err != nil {
				return nil, err
			}
			p.Change.Drop = append(p.Change.Drop, *role)
		case s.IfExists:
			p.Notices = append(p.Notices, plan.Notice{Code: "00000", Message: "role \"" + name.Name + "\" does not exist, skipping"})
		default:
			return nil, err
		}
	}
	return &plan.Plan{Tag: "DROP ROLE", Root: p}, nil
}

// GrantRole binds GRANT and REVOKE of roles.
func GrantRole(b *core.Binder, s *ast.GrantRole) (*plan.Plan, error) {
	if s.By != nil { // the grantor is not recorded, because it has no effect on privileges in PostgreSQL 15
		by, err := b.RoleID(*s.By)
		if err != nil {
			return nil, err
		}
		if !s.Revoke && by != b.Config.Role && !b.Actor().Superuser {
			return nil, pgerror.New(pgerror.InsufficientPrivilege, "must be superuser to set grantor")
		}
	}
	r := &Changes{B: b}
	for _, name := range s.Roles {
		id, err := b.RoleID(name)
		if err != nil {
			return nil, err
		}
		for _, to := range s.Members {
			member, err := r.MutableRole(to)
			if err != nil {
				return nil, err
			}
			if err := checkMayHaveMembers(id); err != nil {
				return nil, err
			}
			if member.ID == catalog.DatabaseOwner {
				return nil, pgerror.New(pgerror.InvalidGrant, "role \"%s\" cannot be a member of any role", member.Name)
			}
			if s.Revoke {
				r.revoke(member, b.RoleName(name), id, s.Admin)
				continue
			}
			if b.Config.Catalog.IsMember(id, member.ID) {
				return nil, pgerror.New("0LP01", "role \"%s\" is a member of role \"%s\"", b.RoleName(name), member.Name)
			}
			r.grant(member, b.RoleName(name), id, s.Admin)
		}
	}
	if s.Revoke {
		return r.Plan("REVOKE ROLE"), nil
	}
	return r.Plan("GRANT ROLE"), nil
}

// checkMayHaveMembers rejects explicit members of pg_database_owner, whose only member is the owner of the
// database.
func checkMayHaveMembers(id object.RoleID) error {
	if id == catalog.DatabaseOwner {
		return pgerror.New(pgerror.InvalidGrant, "role \"pg_database_owner\" cannot have explicit members")
	}
	return nil
}

func (r *Changes) grant(member *catalog.Role, name string, id object.RoleID, admin bool) {
	i := slices.IndexFunc(member.MemberOf, func(m catalog.Membership) bool { return m.Role == id })
	switch {
	case i < 0:
		member.MemberOf = append(member.MemberOf, catalog.Membership{Role: id, Admin: admin})
	case member.MemberOf[i].Admin || !admin:
		r.notices = append(r.notices, plan.Notice{Code: "00000", Message: "role \"" + member.Name + "\" is already a member of role \"" + name + "\""})
	default:
		member.MemberOf[i].Admin = true
	}
}

func (r *Changes) revoke(member *catalog.Role, name string, id object.RoleID, admin bool) {
	i := slices.IndexFunc(member.MemberOf, func(m catalog.Membership) bool { return m.Role == id })
	switch {
	case i < 0:
		r.notices = append(r.notices, plan.Notice{Code: "01000", Message: "role \"" + member.Name + "\" is not a member of role \"" + name + "\""})
	case admin:
		member.MemberOf[i].Admin = false
	default:
		member.MemberOf = slices.Delete(member.MemberOf, i, i+1)
	}
}
