package dialect

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// createIndex parses CREATE [UNIQUE] INDEX.
func (p *parser) createIndex() (ast.Statement, error) {
	c := &ast.CreateIndex{Pos: at(p.advance())}
	c.Unique = p.acceptWord("unique")
	p.i++
	c.Concurrently = p.acceptWord("concurrently")
	var err error
	if c.IfNotExists, err = p.ifNotExists(); err != nil {
		return nil, err
	}
	if !p.atWord("on") {
		name, err := p.colID()
		if err != nil {
			return nil, err
		}
		c.Name = name.Name
	} else if c.IfNotExists {
		return nil, p.syntaxError()
	}
	if err := p.expectWord("on"); err != nil {
		return nil, err
	}
	c.Only = p.acceptWord("only")
	if c.Table, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	if p.acceptWord("using") {
		method, err := p.colID()
		if err != nil {
			return nil, err
		}
		c.Method = method.Name
	}
	if err := p.expectSymbol("("); err != nil {
		return nil, err
	}
	if c.Keys, err = listOf(p, p.indexKey); err != nil {
		return nil, err
	}
	if err := p.expectSymbol(")"); err != nil {
		return nil, err
	}
	return c, p.indexTail(c)
}

// indexKey parses a column of an index with its options.
func (p *parser) indexKey() (k ast.IndexKey, err error) {
	k.Pos = p.pos()
	switch start := p.i; {
	case p.atSymbol("("):
		p.i++
		if k.Expr, err = p.expr(); err == nil {
			k.Text = p.textSince(start + 1)
			err = p.expectSymbol(")")
		}
	case p.peek(1).IsSymbol("("), p.peek(1).IsSymbol("."):
		k.Expr, err = p.basicExpr()
		k.Text = p.textSince(start)
	default:
		var name ast.Ident
		name, err = p.colID()
		k.Column = name.Name
	}
	if err != nil {
		return k, err
	}
	if p.acceptWord("collate") {
		if err := readInto(&k.Collation, p.qualifiedName); err != nil {
			return k, err
		}
	}
	if !p.atAnyWord("asc", "desc", "nulls", "with") && !p.atSymbol(",") && !p.atSymbol(")") {
		class, err := p.qualifiedName()
		if err != nil {
			return k, err
		}
		if k.Operators = class.Name; p.atSymbol("(") {
			if err := p.classOptions(); err != nil {
				return k, err
			}
		}
	}
	if !p.acceptWord("asc") {
		k.Desc = p.acceptWord("desc")
	}
	switch {
	case p.acceptWords("nulls", "first"):
		k.Nulls = ast.NullsFirst
	case p.acceptWords("nulls", "last"):
		k.Nulls = ast.NullsLast
	case p.atWord("nulls"):
		return k, p.syntaxError()
	}
	return k, nil
}

// classOptions parses the parameters of an operator class. It accepts only siglen, which tunes the storage of a gist index.
func (p *parser) classOptions() error {
	options, err := p.options()
	for _, o := range options {
		if err == nil && o.Name != "siglen" {
			err = p.unsupported(o.Pos, "parameter \"%s\" of an operator class", o.Name)
		}
	}
	return err
}

// indexTail parses the clauses after the column list of CREATE INDEX.
func (p *parser) indexTail(c *ast.CreateIndex) (err error) {
	if p.acceptWord("include") {
		if c.Include, err = p.colIDs(); err != nil {
			return err
		}
	}
	if err := p.nullsDistinct(&c.NullsNotDistinct); err != nil {
		return err
	}
	if p.acceptWord("with") {
		options, err := p.options()
		if err != nil {
			return err
		}
		if !ast.IsBuiltinMethod(c.Method) {
			c.Options, options = options, nil
		}
		if err := p.checkIndexOptions(options); err != nil {
			return err
		}
		for _, o := range options {
			if o.Name != "scope" {
				c.Options = append(c.Options, o)
				continue
			}
			scope, _ := o.Value.(*ast.Literal)
			switch {
			case scope != nil && scope.Text == "global":
				c.Scope = scope.Text
			case scope == nil || scope.Text != "local":
				return pgerror.New(pgerror.InvalidParameterValue, "invalid value for enum option \"scope\"").At(o.Position()).
					WithDetail("Valid values are \"local\" and \"global\".")
			case c.Unique:
				return p.unsupported(o.Pos, "a local unique index")
			}
		}
	}
	if !p.acceptWordAndName("tablespace", defaultTablespace) && p.atWord("tablespace") {
		return p.unsupported(p.pos(), "TABLESPACE")
	}
	if !p.acceptWord("where") {
		return nil
	}
	start := p.i
	c.Where, err = p.expr()
	c.WhereText = p.textSince(start)
	return err
}

// checkIndexOptions accepts scope, and PostgreSQL's parameters that only tune the storage of an index. Ignoring another
// option, such as require, would promise something that the index does not do.
func (p *parser) checkIndexOptions(options []ast.Option) error {
	for _, o := range options {
		switch o.Name {
		case "scope", "autosummarize", "buffering", "deduplicate_items", "fastupdate", "fillfactor", "gin_pending_list_limit",
			"pages_per_range", "vacuum_cleanup_index_scale_factor":
		default:
			return p.unsupported(o.Pos, "index parameter \"%s\"", o.Name)
		}
	}
	return nil
}

// dropIndex parses DROP INDEX.
func (p *parser) dropIndex() (ast.Statement, error) {
	d := &ast.DropIndex{Pos: p.pos()}
	p.i += 2
	d.Concurrently = p.acceptWord("concurrently")
	var err error
	d.IfExists, d.Names, d.Cascade, err = parseDropList(p, p.qualifiedName)
	return d, err
}

// alterIndex parses ALTER INDEX.
func (p *parser) alterIndex() (ast.Statement, error) {
	r := &ast.AlterIndex{Pos: p.pos()}
	p.i += 2
	if p.atWord("all") {
		return p.unsupportedAlter(r.Pos, "INDEX")
	}
	r.IfExists = p.ifExists()
	var err error
	if r.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	switch {
	case p.acceptWords("attach", "partition"):
		return r, readInto(&r.Attach, p.qualifiedName)
	case p.acceptWords("rename", "to"):
		r.To, err = p.colID()
		return r, err
	case p.atAnyWord("set", "reset") && p.peek(1).IsSymbol("("):
		r.Reset, r.Options, err = p.setOrReset()
		for _, o := range r.Options {
			if o.Name == "scope" {
				return nil, p.unsupported(o.Pos, "changing the scope of an index")
			}
		}
		return r, cmp.Or(err, p.checkIndexOptions(r.Options))
	case p.atWords("set", "tablespace") && p.peek(2).Text == defaultTablespace:
		p.i += 3
		return r, nil
	case p.acceptWord("alter"): // the statistics target of an expression column
		if p.acceptWord("column"); p.tok().Kind != lexer.KindInteger {
			return nil, p.syntaxError()
		}
		if p.i++; !p.acceptWords("set", "statistics") {
			return nil, p.syntaxError()
		}
		_, err = p.signedNumber()
		return r, err
	}
	return p.unsupportedAlter(r.Pos, "INDEX")
}
