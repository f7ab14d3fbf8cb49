package dialect

import (
	"strings"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

func upper(s string) string { return strings.ToUpper(s) }

// drop parses DROP.
func (p *parser) drop() (ast.Statement, error) {
	switch next := p.peek(1); {
	case p.atPolicy():
		return p.dropPolicy()
	case next.IsWord("trigger"):
		return p.dropTrigger()
	case p.atRole():
		return p.dropRole()
	case next.IsWord("schema"):
		return p.dropSchema()
	case next.IsWord("database"):
		return p.dropDatabase()
	case next.IsWord("owned"):
		return p.dropOwned()
	case p.routineKindAt(1) != "":
		return p.dropRoutine()
	case p.atOperatorAfter(1):
		return p.dropOperator()
	case next.IsWord("index"):
		return p.dropIndex()
	case next.IsWord("sequence"):
		return p.dropSequence()
	case next.IsWord("type"), next.IsWord("domain"):
		return p.dropType()
	case next.IsWord("collation"):
		return p.dropCollation()
	case next.IsWord("statistics"):
		return p.dropStatistics()
	case next.IsWord("publication"):
		return p.dropPublication()
	case next.IsWord("extension"):
		return p.dropExtension()
	}
	d := &ast.DropTable{Pos: p.pos()}
	var ok bool
	if d.Kind, ok = p.relationKind(); !ok {
		return p.unsupportedObject("DROP")
	}
	var err error
	d.IfExists, d.Names, d.Cascade, err = parseDropList(p, p.qualifiedName)
	return d, err
}

// truncate parses TRUNCATE.
func (p *parser) truncate() (ast.Statement, error) {
	t := &ast.Truncate{Pos: at(p.advance())}
	p.acceptWord("table")
	for {
		table, err := p.relation()
		if err != nil {
			return nil, err
		}
		t.Tables = append(t.Tables, *table)
		if !p.acceptSymbol(",") {
			break
		}
	}
	if !p.acceptWords("continue", "identity") {
		t.RestartIdentity = p.acceptWords("restart", "identity")
	}
	t.Cascade = p.dropBehavior()
	return t, nil
}

// alter parses ALTER.
func (p *parser) alter() (ast.Statement, error) {
	switch next := p.peek(1); {
	case p.atPolicy():
		return p.alterPolicy()
	case next.IsWord("trigger"):
		return p.alterTrigger()
	case p.isSoftKeyword(next, "placement") && p.peek(2).IsWord("group"):
		return p.alterPlacementGroup()
	case p.atRole():
		return p.alterRole()
	case next.IsWord("default") && p.peek(2).IsWord("privileges"):
		return p.alterDefaults()
	case next.IsWord("database"):
		return p.alterDatabase()
	case next.IsWord("schema"):
		return p.alterSchema()
	case next.IsWord("extension"):
		return p.alterExtension()
	case next.IsWord("partition"):
		return p.alterPartition()
	case next.IsWord("cluster"):
		return p.alterCluster()
	case p.isSoftKeyword(next, "node"):
		return p.alterNode()
	case next.IsWord("sequence"):
		return p.alterSequence()
	case next.IsWord("type"):
		return p.alterType()
	case next.IsWord("collation"):
		return p.alterCollation()
	case next.IsWord("statistics"):
		return p.alterStatistics()
	case next.IsWord("publication"):
		return p.alterPublication()
	case next.IsWord("domain"):
		return p.alterDomain()
	case p.routineKindAt(1) != "":
		return p.alterRoutine()
	case p.atOperatorAfter(1):
		return p.alterOperator()
	case next.IsWord("index"):
		return p.alterIndex()
	}
	a := &ast.AlterTable{Pos: p.pos()}
	var ok bool
	if a.Kind, ok = p.relationKind(); !ok {
		return p.unsupportedObject("ALTER")
	}
	if p.atWord("all") {
		p.i = len(p.toks) - 1
		return &ast.Unsupported{Pos: a.Pos, What: "ALTER TABLE ALL"}, nil
	}
	a.IfExists = p.ifExists()
	table, err := p.relation()
	if err != nil {
		return nil, err
	}
	a.Table = *table
	if p.atWords("attach", "partition") || p.atWords("detach", "partition") {
		action, err := p.attachPartition()
		a.Actions = []ast.AlterAction{action}
		return a, err
	}
	if p.atWord("rename") {
		action, err := p.rename()
		a.Actions = []ast.AlterAction{action}
		return a, err
	}
	for {
		action, err := p.alterAction()
		if err != nil {
			return nil, err
		}
		a.Actions = append(a.Actions, action)
		if !p.acceptSymbol(",") {
			return a, nil
		}
	}
}

// rename parses RENAME of a table, a column or a constraint.
func (p *parser) rename() (ast.AlterAction, error) {
	t := p.advance()
	var from, to ast.Ident
	var err error
	switch {
	case p.acceptWord("to"):
		to, err = p.colID()
		return &ast.RenameTable{Pos: at(t), To: to}, err
	case p.acceptWord("constraint"):
		if from, to, err = p.fromTo(); err != nil {
			return nil, err
		}
		return &ast.RenameConstraint{Pos: at(t), From: from, To: to}, nil
	}
	p.acceptWord("column")
	if from, to, err = p.fromTo(); err != nil {
		return nil, err
	}
	return &ast.RenameColumn{Pos: at(t), From: from, To: to}, nil
}

// fromTo parses name TO name.
func (p *parser) fromTo() (from, to ast.Ident, err error) {
	if from, err = p.colID(); err != nil {
		return from, to, err
	}
	if err = p.expectWord("to"); err != nil {
		return from, to, err
	}
	to, err = p.colID()
	return from, to, err
}

// alterAction parses one action of ALTER TABLE.
func (p *parser) alterAction() (ast.AlterAction, error) {
	if a := p.rowSecurity(); a != nil {
		return a, nil
	}
	t := p.tok()
	next := p.peek(1)
	switch {
	case t.IsWord("add"):
		return p.alterAdd()
	case t.IsWord("drop") && !next.IsWord("expression"):
		return p.alterDrop()
	case p.acceptWords("alter", "constraint"):
		name, err := p.colID()
		c := ast.Constraint{}
		for p.deferrable(&c) {
		}
		return &ast.AlterConstraint{Pos: at(t), Name: name, Deferrable: c.Deferrable, Deferred: c.Deferred}, err
	case t.IsWord("alter"):
		return p.alterColumn()
	case (t.IsWord("set") || t.IsWord("reset")) && next.IsSymbol("("):
		reset, options, err := p.setOrReset()
		return &ast.SetOptions{Pos: at(t), Reset: reset, Options: options}, err
	case p.acceptWords("set", "schema"):
		name, err := p.colID()
		return &ast.SetSchema{Pos: at(t), Schema: name}, err
	case p.atWords("replica", "identity"):
		return p.replicaIdentity()
	case p.acceptWords("cluster", "on"):
		name, err := p.colID()
		return &ast.SetStorage{Pos: at(t), Index: name}, err
	case p.acceptWords("set", "logged"):
		return &ast.SetStorage{Pos: at(t), Logged: true}, nil
	case p.acceptWords("set", "unlogged"):
		return &ast.SetStorage{Pos: at(t), Unlogged: true}, nil
	case p.acceptWords("set", "without", "cluster"), p.acceptWords("set", "without", "oids"):
		return &ast.SetStorage{Pos: at(t)}, nil
	case t.IsWord("set") && next.IsWord("tablespace") && p.peek(2).Text == defaultTablespace:
		p.i += 3
		return &ast.SetStorage{Pos: at(t)}, nil
	case p.acceptWord("inherit"), p.acceptWords("no", "inherit"):
		name, err := p.qualifiedName()
		return &ast.SetInherit{Pos: at(t), Parent: name, No: t.IsWord("no")}, err
	case p.atSetTriggers():
		return p.setTriggers()
	case p.acceptWords("owner", "to"):
		name, err := p.roleName()
		return &ast.SetOwner{Pos: at(t), Owner: name}, err
	case p.acceptWords("validate", "constraint"):
		name, err := p.colID()
		return &ast.ValidateConstraint{Pos: at(t), Name: name}, err
	case p.atAnyWord("alter", "drop", "set", "disable", "enable", "cluster", "owner", "force", "no",
		"of", "not", "replica", "options", "rename"):
		return p.unsupportedAction(2)
	}
	return nil, p.syntaxError()
}

// unsupportedAction skips an ALTER TABLE action that ssmr does not support. The returned node describes the action
// by its leading keywords. The argument is the maximum number of keywords in that description.
func (p *parser) unsupportedAction(words int) (ast.AlterAction, error) {
	a := &ast.UnsupportedAction{Pos: p.pos(), What: "ALTER TABLE ..."}
	for n := 0; n < words && p.tok().Kind == lexer.KindKeyword; n++ {
		a.What += " " + upper(p.advance().Text)
	}
	for p.tok().Kind != lexer.KindEnd && !p.atSymbol(",") {
		if t := p.tok(); t.IsSymbol("(") && t.Match > 0 {
			p.i = int(t.Match)
		}
		p.i++
	}
	return a, nil
}

// alterAdd parses ADD of a column or a constraint.
func (p *parser) alterAdd() (ast.AlterAction, error) {
	t := p.advance()
	if p.atTableConstraint() {
		c, err := p.tableConstraint()
		return &ast.AddConstraint{Pos: at(t), Constraint: c}, err
	}
	a := &ast.AddColumn{Pos: at(t)}
	p.acceptWord("column")
	var err error
	if a.IfNotExists, err = p.ifNotExists(); err != nil {
		return nil, err
	}
	a.Column, err = p.columnDef()
	return a, err
}

// alterDrop parses DROP of a column or a constraint.
func (p *parser) alterDrop() (ast.AlterAction, error) {
	t := p.advance()
	if p.acceptWord("constraint") {
		d := &ast.DropConstraint{Pos: at(t), IfExists: p.ifExists()}
		var err error
		d.Name, err = p.colID()
		d.Cascade = p.dropBehavior()
		return d, err
	}
	p.acceptWord("column")
	d := &ast.DropColumn{Pos: at(t), IfExists: p.ifExists()}
	var err error
	d.Name, err = p.colID()
	d.Cascade = p.dropBehavior()
	return d, err
}

// alterColumn parses ALTER [COLUMN].
func (p *parser) alterColumn() (ast.AlterAction, error) {
	start := p.i
	a := &ast.AlterColumn{Pos: at(p.advance())}
	p.acceptWord("column")
	var err error
	if p.tok().Kind == lexer.KindInteger { // an index column, referenced by number
		p.i = start
		return p.unsupportedAction(1)
	}
	if a.Name, err = p.colID(); err != nil {
		return nil, err
	}
	if ok, err := p.alterDefaultOrNotNull(a); ok || err != nil {
		return a, err
	}
	switch {
	case p.acceptWords("set", "statistics"):
		a.Change = ast.SetColumnStorage
		p.acceptSymbol("-")
		if p.tok().Kind != lexer.KindInteger {
			return nil, p.syntaxError()
		}
		p.i++
	case p.acceptWords("set", "storage"), p.acceptWords("set", "compression"):
		a.Change = ast.SetColumnStorage
		_, err = p.label()
	case p.atAnyWord("set", "reset") && p.peek(1).IsSymbol("("): // column options, such as n_distinct
		a.Change = ast.SetColumnStorage
		_, _, err = p.setOrReset()
	case p.acceptWord("type"), p.acceptWords("set", "data", "type"):
		a.Change = ast.SetType
		err = p.alterColumnType(a)
	default:
		if ok, err := p.alterIdentity(a); ok || err != nil {
			return a, err
		}
		if p.atAnyWord("set", "drop", "add", "reset") {
			return p.unsupportedAction(2)
		}
		return nil, p.syntaxError()
	}
	return a, err
}

// alterDefaultOrNotNull parses SET or DROP of DEFAULT or NOT NULL. It returns false if none of them comes next.
func (p *parser) alterDefaultOrNotNull(a *ast.AlterColumn) (ok bool, err error) {
	switch {
	case p.acceptWords("set", "default"):
		a.Change = ast.SetDefault
		from := p.i
		a.Expr, err = p.expr()
		a.Text = p.textSince(from)
	case p.acceptWords("drop", "default"):
		a.Change = ast.DropDefault
	case p.acceptWords("set", "not", "null"):
		a.Change = ast.SetNotNull
	case p.acceptWords("drop", "not", "null"):
		a.Change = ast.DropNotNull
	default:
		return false, nil
	}
	return true, err
}

// alterColumnType parses the rest of ALTER COLUMN ... TYPE.
func (p *parser) alterColumnType(a *ast.AlterColumn) error {
	var err error
	if a.Type, err = p.typeName(); err != nil {
		return err
	}
	if p.acceptWord("collate") {
		collation, err := p.qualifiedName()
		if err != nil {
			return err
		}
		a.Collation = &collation
	}
	if p.acceptWord("using") {
		from := p.i
		a.Expr, err = p.expr()
		a.Text = p.textSince(from)
	}
	return err
}
