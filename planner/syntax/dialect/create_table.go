package dialect

import (
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// create parses CREATE.
func (p *parser) create() (ast.Statement, error) {
	if p.atPolicy() {
		return p.createPolicy()
	}
	if p.atCreateTrigger() {
		return p.createTrigger()
	}
	if p.atRole() {
		return p.createRole()
	}
	if p.peek(1).IsWord("schema") {
		return p.createSchema()
	}
	if p.peek(1).IsWord("database") {
		return p.createDatabase()
	}
	if p.peek(1).IsWord("extension") {
		return p.createExtension()
	}
	if p.peek(1).IsWord("collation") {
		return p.createCollation()
	}
	if p.peek(1).IsWord("statistics") {
		return p.createStatistics()
	}
	if p.peek(1).IsWord("publication") {
		return p.createPublication()
	}
	if p.peek(1).IsWord("type") {
		return p.createType()
	}
	if p.atCreateRoutine() {
		return p.createRoutine()
	}
	if p.atOperatorAfter(1) {
		return p.createOperator()
	}
	if p.peek(1).IsWord("domain") {
		return p.createDomain()
	}
	if p.peek(1).IsWord("index") || p.peek(1).IsWord("unique") && p.peek(2).IsWord("index") {
		return p.createIndex()
	}
	if p.atCreateView() {
		return p.createView()
	}
	if p.peek(1).IsWord("materialized") && p.peek(2).IsWord("view") {
		return p.createMaterializedView()
	}
	c := &ast.CreateTable{Pos: p.pos()}
	start := p.i
	p.i++
	switch {
	case p.acceptWord("unlogged"):
		c.Persistence = ast.Unlogged
	case p.atAnyWord("temp", "temporary", "global", "local"):
		if !p.acceptWord("global") {
			p.acceptWord("local")
		}
		if !p.acceptWord("temp") && !p.acceptWord("temporary") {
			return nil, p.syntaxError()
		}
		c.Persistence = ast.Temporary
	}
	if p.acceptWord("sequence") {
		return p.createSequence(c.Pos, c.Persistence)
	}
	if !p.acceptWord("table") {
		p.i = start
		return p.unsupportedObject("CREATE")
	}
	var err error
	if c.IfNotExists, err = p.ifNotExists(); err != nil {
		return nil, err
	}
	if c.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	switch {
	case p.atWord("of"):
		return nil, p.unsupported(p.pos(), "CREATE TABLE ... OF")
	case p.acceptWords("partition", "of"):
		return c, p.partitionOf(c)
	case p.atCreateTableAs():
		return p.createTableAs(c)
	}
	if err := p.tableElements(c); err != nil {
		return nil, err
	}
	return c, p.tableTail(c)
}

// atCreateTableAs reports whether CREATE TABLE name is followed by AS, possibly after column names and other
// clauses.
func (p *parser) atCreateTableAs() bool {
	n := 0
	if p.atSymbol("(") {
		if t := p.peek(2); !t.IsSymbol(",") && !t.IsSymbol(")") || p.tok().Match < 0 {
			return false
		}
		n = int(p.tok().Match) - p.i + 1
	}
	for ; p.peek(n).Kind != lexer.KindEnd; n++ {
		if p.peek(n).IsWord("as") {
			return true
		}
		if p.peek(n).IsSymbol("(") && p.peek(n).Match > 0 {
			if n == 0 {
				return false
			}
			n = int(p.peek(n).Match) - p.i
		}
	}
	return false
}

// tableElements parses the columns and constraints of a table.
func (p *parser) tableElements(c *ast.CreateTable) error {
	if err := p.expectSymbol("("); err != nil {
		return err
	}
	if p.acceptSymbol(")") {
		return nil
	}
	for {
		switch {
		case p.atNotNullElement():
			constraint, err := p.notNullElement()
			if err != nil {
				return err
			}
			c.Constraints = append(c.Constraints, constraint)
		case c.Bound != nil && !p.atTableConstraint():
			def, err := p.columnOptions()
			if err != nil {
				return err
			}
			c.Columns = append(c.Columns, def)
		case p.atWord("like"):
			like, err := p.likeTable(len(c.Columns))
			if err != nil {
				return err
			}
			c.Likes = append(c.Likes, like)
		case p.atTableConstraint():
			constraint, err := p.tableConstraint()
			if err != nil {
				return err
			}
			c.Constraints = append(c.Constraints, constraint)
		default:
			def, err := p.columnDef()
			if err != nil {
				return err
			}
			c.Columns = append(c.Columns, def)
		}
		if !p.acceptSymbol(",") {
			return p.expectSymbol(")")
		}
	}
}

// likeTable parses LIKE table { INCLUDING | EXCLUDING } ...
func (p *parser) likeTable(before int) (ast.LikeTable, error) {
	l := ast.LikeTable{Pos: at(p.advance()), Before: before}
	var err error
	if l.Name, err = p.qualifiedName(); err != nil {
		return l, err
	}
	for p.atAnyWord("including", "excluding") {
		on := p.advance().IsWord("including")
		switch option := p.advance(); option.Text {
		case "defaults":
			l.Defaults = on
		case "identity":
			l.Identity = on
		case "generated":
			l.Generated = on
		case "constraints":
			l.Constraints = on
		case "indexes":
			l.Indexes = on
		case "comments":
			l.Comments = on
		case "compression", "statistics", "storage": // these have no effect in ssmr
		case "all":
			l.Defaults, l.Identity, l.Generated, l.Constraints, l.Indexes, l.Comments = on, on, on, on, on, on
		default:
			p.i--
			return l, p.syntaxError()
		}
	}
	return l, nil
}

// tableTail parses the clauses after the column list of CREATE TABLE.
func (p *parser) tableTail(c *ast.CreateTable) error {
	for {
		position := p.pos()
		switch {
		case p.atWords("with", "("), p.atWord("with") && p.peek(1).IsSymbol("("):
			p.i++
			options, err := p.options()
			if err != nil {
				return err
			}
			c.Options = append(c.Options, options...)
		case p.acceptWords("without", "oids"), p.acceptWordAndName("using", "heap"), p.acceptWordAndName("tablespace", defaultTablespace):
		case c.Parent == nil && p.acceptWord("inherits"):
			if err := p.inherits(c); err != nil {
				return err
			}
		case c.PartitionBy == nil && p.acceptWords("partition", "by"):
			if err := readInto(&c.PartitionBy, p.partitionBy); err != nil {
				return err
			}
		case p.atWord("using"):
			return p.unsupported(position, "an access method of a table")
		case p.acceptWords("on", "commit"):
			if c.Persistence != ast.Temporary && c.Name.Schema != "pg_temp" {
				return pgerror.New(pgerror.InvalidTableDefinition, "ON COMMIT can only be used on temporary tables")
			}
			switch {
			case p.acceptWord("drop"):
				c.OnCommit = ast.DropAtCommit
			case p.acceptWords("delete", "rows"):
				c.OnCommit = ast.DeleteRows
			case !p.acceptWords("preserve", "rows"):
				return p.syntaxError()
			}
		case p.atWord("tablespace"):
			return p.unsupported(position, "TABLESPACE")
		default:
			return nil
		}
	}
}

// defaultTablespace is the only tablespace that statements may name. Tools put it in the scripts that they
// generate.
const defaultTablespace = "pg_default"

// acceptWordAndName consumes the given keyword and name if both come next, and reports whether they did.
func (p *parser) acceptWordAndName(word, name string) bool {
	if next := p.peek(1); !p.atWord(word) || !next.IsLabel() || next.Text != name {
		return false
	}
	p.i += 2
	return true
}

// columnDef parses the definition of a column.
func (p *parser) columnDef() (ast.ColumnDef, error) {
	name, err := p.colID()
	def := ast.ColumnDef{Pos: name.Pos, Name: name.Name}
	if err != nil {
		return def, err
	}
	if def.Type, err = p.typeName(); err != nil {
		return def, err
	}
	return p.columnClauses(def)
}

// columnClauses parses what follows the type of a column.
func (p *parser) columnClauses(def ast.ColumnDef) (ast.ColumnDef, error) {
	for {
		switch {
		case p.acceptWord("collate"):
			collation, err := p.qualifiedName()
			if err != nil {
				return def, err
			}
			if def.Collation != nil {
				return def, p.errorf(collation.Pos, "multiple COLLATE clauses not allowed")
			}
			def.Collation = &collation
			continue
		case p.acceptWordAndName("compression", "pglz"), p.acceptWordAndName("compression", "lz4"), p.acceptWords("compression", "default"):
			continue
		case p.atAnyWord("compression", "storage", "options"):
			return def, p.unsupported(p.pos(), "%s of a column", upper(p.tok().Text))
		}
		if p.constraintAttributes(def.Constraints) {
			continue
		}
		c, ok, err := p.columnConstraint()
		if err != nil {
			return def, err
		}
		if !ok {
			return def, nil
		}
		def.Constraints = append(def.Constraints, c)
	}
}

// options parses (name [= value], ...). A name may be written as a string, so 'placement.columns' is the same as
// placement.columns.
func (p *parser) options() ([]ast.Option, error) {
	if err := p.expectSymbol("("); err != nil {
		return nil, err
	}
	var list []ast.Option
	for {
		o, err := p.optionName()
		if err != nil {
			return nil, err
		}
		if p.acceptSymbol("=") {
			if o.Value, err = p.optionValue(); err != nil {
				return nil, err
			}
		}
		list = append(list, o)
		if !p.acceptSymbol(",") {
			return list, p.expectSymbol(")")
		}
	}
}

func (p *parser) optionName() (ast.Option, error) {
	if t := p.tok(); t.Kind == lexer.KindString && t.Text != "" {
		p.i++
		return ast.Option{Pos: at(t), Name: t.Text}, nil
	}
	name, err := p.label()
	if err != nil {
		return ast.Option{}, err
	}
	o := ast.Option{Pos: name.Pos, Name: name.Name}
	if p.acceptSymbol(".") {
		second, err := p.label()
		if err != nil {
			return o, err
		}
		o.Name += "." + second.Name
	}
	return o, nil
}

// optionValue parses a number, a string or a word.
func (p *parser) optionValue() (ast.Expr, error) {
	t := p.tok()
	switch {
	case t.IsSymbol("+"), t.IsSymbol("-"), t.Kind == lexer.KindInteger, t.Kind == lexer.KindNumeric:
		return p.signedNumber()
	case t.Kind == lexer.KindString, t.IsLabel():
		p.i++
		return &ast.Literal{Pos: at(t), Kind: ast.String, Text: t.Text}, nil
	}
	return nil, p.syntaxError()
}

// signedNumber parses a number that may have a sign.
func (p *parser) signedNumber() (ast.Expr, error) {
	first := p.tok()
	negative := p.acceptSymbol("-")
	if !negative {
		p.acceptSymbol("+")
	}
	t := p.tok()
	kind := ast.Integer
	switch t.Kind {
	case lexer.KindInteger:
	case lexer.KindNumeric:
		kind = ast.Numeric
	default:
		return nil, p.syntaxError()
	}
	p.i++
	text := t.Text
	if negative {
		text = "-" + text
	}
	return &ast.Literal{Pos: at(first), Kind: kind, Text: text}, nil
}
