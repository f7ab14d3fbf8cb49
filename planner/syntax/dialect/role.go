package dialect

import (
	"strings"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// atRole reports whether the current CREATE, ALTER or DROP applies to a role.
func (p *parser) atRole() bool {
	next := p.peek(1)
	return next.IsWord("role") || next.IsWord("group") || next.IsWord("user") && !p.peek(2).IsWord("mapping")
}

// createRole parses CREATE ROLE, USER or GROUP.
func (p *parser) createRole() (ast.Statement, error) {
	c := &ast.CreateRole{Pos: p.pos(), Login: p.peek(1).IsWord("user")}
	p.i += 2
	var err error
	if c.Name, err = p.colID(); err != nil {
		return nil, err
	}
	c.Options, err = p.roleOptions()
	return c, err
}

// alterRole parses ALTER ROLE or USER.
func (p *parser) alterRole() (ast.Statement, error) {
	a := &ast.AlterRole{Pos: p.pos()}
	group := p.peek(1).IsWord("group")
	p.i += 2
	if p.acceptWord("all") {
		return p.alterSettings(&ast.AlterSettings{Pos: a.Pos})
	}
	var err error
	if a.Name, err = p.roleName(); err != nil {
		return nil, err
	}
	switch {
	case p.acceptWords("rename", "to"):
		return a, readInto(&a.Rename, p.colID)
	case p.atWord("set"), p.atWord("reset"), p.atWord("in"):
		return p.alterSettings(&ast.AlterSettings{Pos: a.Pos, Role: &a.Name})
	case group:
		return nil, p.unsupported(a.Pos, "ALTER GROUP ... ADD USER")
	}
	a.Options, err = p.roleOptions()
	return a, err
}

// alterSettings parses [IN DATABASE name] SET ... or RESET ...
func (p *parser) alterSettings(a *ast.AlterSettings) (ast.Statement, error) {
	if p.acceptWord("in") {
		if err := p.expectWord("database"); err != nil {
			return nil, err
		}
		name, err := p.colID()
		if err != nil {
			return nil, err
		}
		a.Database = name.Name
	}
	if !p.atWord("set") && !p.atWord("reset") {
		return nil, p.syntaxError()
	}
	if p.peek(1).IsWord("local") {
		return nil, p.syntaxErrorAt(p.peek(2))
	}
	setting, err := p.setting()
	if err != nil {
		return nil, err
	}
	switch s := setting.(type) {
	case *ast.Set:
		a.Set = s
	case *ast.Reset:
		a.Reset = s
	default:
		return nil, p.unsupported(a.Pos, "this form of SET for a role or database")
	}
	return a, nil
}

// alterDatabase parses ALTER DATABASE with SET, RESET, OWNER TO, RENAME TO, or options. Other actions are not supported.
func (p *parser) alterDatabase() (ast.Statement, error) {
	a := &ast.AlterSettings{Pos: p.pos(), OfDatabase: true}
	p.i += 2
	name, err := p.colID()
	if err != nil {
		return nil, err
	}
	if a.Database = name.Name; p.atWord("reset") || p.atWord("set") && !p.peek(1).IsWord("tablespace") {
		return p.alterSettings(a)
	}
	if p.acceptWords("owner", "to") {
		owner, err := p.roleName()
		return &ast.AlterDatabase{Pos: a.Pos, Name: name, Owner: owner}, err
	}
	if p.acceptWords("rename", "to") {
		to, err := p.colID()
		return &ast.AlterDatabase{Pos: a.Pos, Name: name, Rename: &to}, err
	}
	p.acceptWord("with")
	if !p.atAlterableOption() {
		return p.unsupportedAlter(a.Pos, "DATABASE")
	}
	options := new(ast.DatabaseOptions)
	for p.atAlterableOption() {
		if err := p.databaseOption("ALTER", options); err != nil {
			return nil, err
		}
	}
	return &ast.AlterDatabase{Pos: a.Pos, Name: name, Options: options}, nil
}

// dropRole parses DROP ROLE, USER or GROUP.
func (p *parser) dropRole() (ast.Statement, error) {
	d := &ast.DropRole{Pos: p.pos()}
	p.i += 2
	d.IfExists = p.ifExists()
	var err error
	d.Names, err = p.roleNames()
	return d, err
}

// roleName parses a reference to an existing role. CURRENT_USER, CURRENT_ROLE and SESSION_USER yield an empty name,
// which is unambiguous because a quoted identifier cannot be empty.
func (p *parser) roleName() (ast.RoleName, error) {
	if t := p.tok(); t.IsWord("current_user") || t.IsWord("current_role") || t.IsWord("session_user") {
		p.i++
		return ast.RoleName{Ident: ast.Ident{Pos: at(t)}, Session: t.IsWord("session_user")}, nil
	}
	name, err := p.colID()
	return ast.RoleName{Ident: name}, err
}

func (p *parser) roleNames() ([]ast.RoleName, error) { return listOf(p, p.roleName) }

// booleanRoleOptions lists the role options that a NO prefix turns off, such as LOGIN and NOLOGIN.
var booleanRoleOptions = map[string]ast.RoleOptionKind{
	"superuser": ast.RoleSuperuser, "createdb": ast.RoleCreateDB, "createrole": ast.RoleCreateRole, "inherit": ast.RoleInherit,
	"login": ast.RoleLogin, "replication": ast.RoleReplication, "bypassrls": ast.RoleBypassRLS,
}

func (p *parser) roleOptions() (list []ast.RoleOption, err error) {
	p.acceptWord("with")
	seen := make(map[ast.RoleOptionKind]bool)
	for p.tok().Kind != lexer.KindEnd {
		o, err := p.roleOption()
		if err != nil {
			return nil, err
		}
		if seen[o.Kind] {
			return nil, p.errorf(o.Pos, "conflicting or redundant options")
		}
		seen[o.Kind] = true
		list = append(list, o)
	}
	return list, nil
}

func (p *parser) roleOption() (o ast.RoleOption, err error) {
	t := p.tok()
	o.Pos = at(t)
	word := strings.ToLower(p.src[t.Start:t.End])
	off, no := strings.CutPrefix(word, "no")
	if kind, known := booleanRoleOptions[off]; known {
		p.i++
		o.Kind, o.On = kind, !no
		return o, nil
	}
	p.i++
	switch word {
	case "connection":
		o.Kind = ast.RoleConnectionLimit
		if err = p.expectWord("limit"); err == nil {
			negative := p.acceptSymbol("-")
			if o.Limit, err = p.integer(); negative {
				o.Limit = -o.Limit
			}
		}
	case "encrypted", "password":
		if o.Kind = ast.RolePassword; word == "encrypted" {
			if err = p.expectWord("password"); err != nil {
				return o, err
			}
		}
		if o.Null = p.acceptWord("null"); !o.Null {
			o.Text, err = p.stringLiteral()
		}
	case "valid":
		o.Kind = ast.RoleValidUntil
		if !p.acceptWord("until") {
			return o, p.syntaxError()
		}
		o.Text, err = p.stringLiteral()
	case "in":
		o.Kind = ast.RoleIn
		if !p.acceptWord("role") && !p.acceptWord("group") {
			return o, p.syntaxError()
		}
		o.Roles, err = p.roleNames()
	case "role", "user":
		o.Kind = ast.RoleMembers
		o.Roles, err = p.roleNames()
	case "admin":
		o.Kind = ast.RoleAdmins
		o.Roles, err = p.roleNames()
	default:
		if p.i--; t.Kind != lexer.KindIdent {
			return o, p.syntaxError()
		}
		return o, p.errorf(o.Pos, "unrecognized role option \"%s\"", t.Text)
	}
	return o, err
}
