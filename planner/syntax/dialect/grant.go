package dialect

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// grant parses GRANT and REVOKE. A statement that contains ON grants privileges; any other grants role membership.
func (p *parser) grant() (ast.Statement, error) {
	if slices.ContainsFunc(p.toks[p.i:], func(t lexer.Token) bool { return t.IsWord("on") }) {
		return p.grantPrivileges()
	}
	return p.grantRole()
}

// grantRole parses GRANT and REVOKE of roles.
func (p *parser) grantRole() (ast.Statement, error) {
	g := &ast.GrantRole{Pos: p.pos(), Revoke: p.atWord("revoke")}
	p.i++
	toward := "to"
	if g.Revoke {
		toward = "from"
		g.Admin = p.atWord("admin") && p.peek(1).IsWord("option")
		if g.Admin {
			p.i += 2
			if err := p.expectWord("for"); err != nil {
				return nil, err
			}
		}
	}
	var err error
	if g.Roles, err = p.roleNames(); err == nil {
		err = p.expectWord(toward)
	}
	if err == nil {
		g.Members, err = p.roleNames()
	}
	if err != nil {
		return nil, err
	}
	if !g.Revoke && p.acceptWord("with") {
		if g.Admin = p.acceptWord("admin"); !g.Admin {
			return nil, p.syntaxError()
		}
		if err := p.expectWord("option"); err != nil {
			return nil, err
		}
	}
	if p.acceptWords("granted", "by") {
		by, err := p.roleName()
		if err != nil {
			return nil, err
		}
		g.By = &by
	}
	if g.Revoke {
		p.dropBehavior()
	}
	return g, nil
}

// grantPrivileges parses GRANT and REVOKE of privileges on an object.
func (p *parser) grantPrivileges() (ast.Statement, error) {
	g := &ast.Grant{Pos: p.pos(), Revoke: p.atWord("revoke")}
	p.i++
	if g.Revoke && p.acceptWords("grant", "option", "for") {
		g.Option = true
	}
	var err error
	if g.Privileges, err = p.privileges(); err != nil {
		return nil, err
	}
	if err := p.expectWord("on"); err != nil {
		return nil, err
	}
	if what, err := p.grantTarget(g); err != nil {
		return nil, err
	} else if what != "" {
		p.i = len(p.toks) - 1
		return &ast.Unsupported{Pos: g.Pos, What: map[bool]string{true: "REVOKE", false: "GRANT"}[g.Revoke] + " ON " + what}, nil
	}
	return g, p.grantees(g)
}

// alterDefaults parses ALTER DEFAULT PRIVILEGES.
func (p *parser) alterDefaults() (ast.Statement, error) {
	a := &ast.AlterDefaults{Pos: p.pos()}
	p.i += 3
	var err error
	for err == nil {
		if p.acceptWords("in", "schema") {
			a.Schemas, err = p.names()
		} else if p.acceptWords("for", "role") || p.acceptWords("for", "user") {
			a.For, err = p.roleNames()
		} else {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	g := &a.Grant
	if g.Pos, g.Revoke = p.pos(), p.atWord("revoke"); !g.Revoke && !p.atWord("grant") {
		return nil, p.syntaxError()
	}
	p.i++
	g.Option = g.Revoke && p.acceptWords("grant", "option", "for")
	if g.Privileges, err = p.privileges(); err != nil {
		return nil, err
	}
	if err := p.expectWord("on"); err != nil {
		return nil, err
	}
	switch t := p.advance(); {
	case t.IsWord("tables"):
	case t.IsWord("schemas"):
		g.On = ast.OnSchema
	case t.IsWord("sequences"):
		g.On = ast.OnSequence
	case t.IsWord("functions"), t.IsWord("routines"):
		g.On = ast.OnRoutinesOfSchema
	case t.IsWord("types"):
		g.On = ast.OnType
	default:
		return nil, p.syntaxErrorAt(t)
	}
	return a, p.grantees(g)
}

// grantees parses the roles after TO or FROM, and the options that follow them.
func (p *parser) grantees(g *ast.Grant) (err error) {
	if err = p.expectWord(map[bool]string{true: "from", false: "to"}[g.Revoke]); err != nil {
		return err
	}
	for more := true; more; more = p.acceptSymbol(",") {
		p.acceptWord("group")
		name, err := p.roleName()
		if err != nil {
			return err
		}
		g.Roles = append(g.Roles, name)
	}
	if !g.Revoke && p.acceptWord("with") {
		g.Option = true
		if err = p.expectWord("grant", "option"); err != nil {
			return err
		}
	}
	if p.acceptWords("granted", "by") {
		by, err := p.roleName()
		if err != nil {
			return err
		}
		g.By = &by
	}
	g.Cascade = g.Revoke && p.dropBehavior()
	return nil
}

// privileges parses a list of privileges. It returns an empty list for ALL without a column list.
func (p *parser) privileges() (list []ast.Privilege, err error) {
	if p.acceptWord("all") {
		p.acceptWord("privileges")
		if !p.atSymbol("(") {
			return nil, nil
		}
		all := ast.Privilege{Pos: p.pos()}
		all.Columns, err = p.colIDs()
		return []ast.Privilege{all}, err
	}
	for {
		t := p.tok()
		if !t.IsColID() && !p.atAnyWord("select", "references", "create") {
			return nil, p.syntaxError()
		}
		p.i++
		one := ast.Privilege{Pos: at(t), Name: t.Text}
		if p.atSymbol("(") {
			if one.Columns, err = p.colIDs(); err != nil {
				return nil, err
			}
		}
		if list = append(list, one); !p.acceptSymbol(",") {
			return list, nil
		}
	}
}

// unsupportedGrantTargets lists the kinds of objects that GRANT accepts in PostgreSQL but not in ssmr.
var unsupportedGrantTargets = [][]string{
	{"language"}, {"large", "object"}, {"parameter"}, {"tablespace"}, {"foreign", "data", "wrapper"}, {"foreign", "server"},
}

// allInSchemaTargets maps the kinds of objects in GRANT ON ALL ... IN SCHEMA to their grant targets.
var allInSchemaTargets = map[string]ast.GrantTarget{
	"tables": ast.OnTablesOfSchema, "sequences": ast.OnSequencesOfSchema,
	"functions": ast.OnRoutinesOfSchema, "procedures": ast.OnRoutinesOfSchema, "routines": ast.OnRoutinesOfSchema,
}

// grantTarget parses the objects after ON. If ssmr does not support that kind of object, it returns the name of the
// kind.
func (p *parser) grantTarget(g *ast.Grant) (what string, err error) {
	names := func() (err error) {
		g.Names, err = p.names()
		return err
	}
	for kind, on := range allInSchemaTargets {
		if p.acceptWords("all", kind, "in", "schema") {
			if g.On = on; on == ast.OnRoutinesOfSchema {
				g.RoutineKind = ast.RoutineKind(strings.TrimSuffix(kind, "s"))
			}
			return "", names()
		}
	}
	next := p.peek(1)
	isTableName := next.IsWord("to") || next.IsWord("from") || next.IsSymbol(",") || next.IsSymbol(".")
	switch kind := p.routineKindAt(0); {
	case kind != "" && kind != ast.AggregateKind && !isTableName:
		p.i++
		g.On, g.RoutineKind = ast.OnRoutine, kind
		g.Routines, err = listOf(p, func() (ast.RoutineName, error) { return p.routineName(kind) })
		return "", err
	case p.atWord("sequence") && !isTableName:
		p.i++
		g.On = ast.OnSequence
		g.Tables, err = p.qualifiedNames()
		return "", err
	case p.atAnyWord("type", "domain") && !isTableName:
		g.On = ast.OnType
		if p.advance().IsWord("domain") {
			g.On = ast.OnDomain
		}
		g.Types, err = p.qualifiedNames()
		return "", err
	case p.atWord("schema") && !p.peek(1).IsSymbol(","):
		p.i++
		g.On = ast.OnSchema
		return "", names()
	case p.atWord("database"):
		p.i++
		g.On = ast.OnDatabase
		return "", names()
	}
	for _, words := range unsupportedGrantTargets {
		if next := p.peek(len(words)); p.atWords(words...) && !next.IsWord("to") && !next.IsWord("from") && !next.IsSymbol(",") && !next.IsSymbol(".") {
			for _, w := range words {
				what += " " + upper(w)
			}
			return what[1:], nil
		}
	}
	p.acceptWord("table")
	g.Tables, err = p.qualifiedNames()
	return "", err
}

// names parses a comma-separated list of names.
func (p *parser) names() ([]ast.Ident, error) { return listOf(p, p.colID) }
