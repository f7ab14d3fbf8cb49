package dialect

import (
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// discard parses DISCARD.
func (p *parser) discard() (ast.Statement, error) {
	d := &ast.Discard{Pos: at(p.advance())}
	switch {
	case p.acceptWord("all"):
	case p.acceptWord("temp"), p.acceptWord("temporary"):
		d.What = ast.DiscardTemp
	case p.acceptWord("plans"):
		d.What = ast.DiscardPlans
	case p.acceptWord("sequences"):
		d.What = ast.DiscardSequences
	default:
		return nil, p.syntaxError()
	}
	return d, nil
}

// vacuum parses VACUUM and ANALYZE. It ignores all options except ANALYZE, because they concern features that ssmr
// does not have.
func (p *parser) vacuum() (ast.Statement, error) {
	t := p.advance()
	v := &ast.Vacuum{Pos: at(t), Analyze: t.Text != "vacuum", Sample: t.Text != "vacuum"}
	if p.atSymbol("(") {
		var ignored ast.Explain
		if err := p.explainOptions(&ignored); err != nil {
			return nil, err
		}
		v.Sample = v.Sample || ignored.Analyze
	} else if v.Analyze {
		p.acceptWord("verbose")
	} else {
		p.acceptWord("full")
		p.acceptWord("freeze")
		p.acceptWord("verbose")
		v.Sample = p.acceptWord("analyze") || p.acceptWord("analyse")
	}
	if p.tok().Kind == lexer.KindEnd {
		return v, nil
	}
	for {
		name, err := p.qualifiedName()
		if err != nil {
			return nil, err
		}
		v.Tables = append(v.Tables, name)
		if p.atSymbol("(") {
			if _, err := p.colIDs(); err != nil {
				return nil, err
			}
		}
		if !p.acceptSymbol(",") {
			return v, nil
		}
	}
}

// reindex parses REINDEX.
func (p *parser) reindex() (ast.Statement, error) {
	r := &ast.Reindex{Pos: at(p.advance())}
	if p.atSymbol("(") {
		var given ast.Explain
		if err := p.explainOptions(&given); err != nil {
			return nil, err
		}
		for _, o := range given.Options {
			if on, _ := booleanOption(o.Value); o.Name == "concurrently" {
				r.Concurrently = on
			}
		}
	}
	if !p.atAnyWord("index", "table", "schema", "database", "system") {
		return nil, p.syntaxError()
	}
	r.Kind = upper(p.advance().Text)
	r.Concurrently = p.acceptWord("concurrently") || r.Concurrently
	var err error
	if r.Kind == "INDEX" || r.Kind == "TABLE" {
		r.Name, err = p.qualifiedName()
		return r, err
	}
	name, err := p.colID()
	r.Name = ast.TableName{Pos: name.Pos, Name: name.Name}
	return r, err
}

// cluster parses CLUSTER.
func (p *parser) cluster() (ast.Statement, error) {
	c := &ast.Cluster{Pos: at(p.advance())}
	if p.atSymbol("(") {
		if err := p.explainOptions(&ast.Explain{}); err != nil {
			return nil, err
		}
	} else {
		p.acceptWord("verbose")
	}
	if p.tok().Kind == lexer.KindEnd {
		return c, nil
	}
	name, err := p.qualifiedName()
	if c.Table = &name; err == nil && p.acceptWord("using") {
		c.Index, err = p.colID()
	}
	return c, err
}

// listenOrNotify parses LISTEN, UNLISTEN and NOTIFY.
func (p *parser) listenOrNotify() (ast.Statement, error) {
	c := &ast.Channel{Pos: p.pos(), Verb: upper(p.tok().Text)}
	p.i++
	if c.Verb == "UNLISTEN" && p.acceptSymbol("*") {
		return c, nil
	}
	name, err := p.colID()
	if c.Name = name.Name; err == nil && c.Verb == "NOTIFY" && p.acceptSymbol(",") {
		c.Payload, err = p.stringLiteral()
	}
	return c, err
}

// unsupportedStatements maps the first keyword of each PostgreSQL statement that ssmr does not support to the
// statement's name.
var unsupportedStatements = map[string]string{
	"import": "IMPORT FOREIGN SCHEMA", "load": "LOAD", "security": "SECURITY LABEL",
}

// unsupportedStatement skips a statement that is listed in unsupportedStatements. Any other statement is a syntax
// error.
func (p *parser) unsupportedStatement() (ast.Statement, error) {
	t := p.tok()
	what, ok := unsupportedStatements[t.Text]
	if !ok {
		return nil, p.syntaxError()
	}
	p.i = len(p.toks) - 1
	return &ast.Unsupported{Pos: at(t), What: what}, nil
}

// unsupportedObjectKinds lists the kinds of PostgreSQL objects for which ssmr does not support some or all of
// CREATE, ALTER and DROP. PARTITION is specific to ssmr.
var unsupportedObjectKinds = [][]string{
	{"access", "method"}, {"cast"}, {"conversion"}, {"database"},
	{"event", "trigger"}, {"extension"}, {"foreign", "data", "wrapper"},
	{"foreign", "table"}, {"index"}, {"language"}, {"large", "object"},
	{"operator", "class"}, {"operator", "family"},
	{"partition"}, {"policy"}, {"rule"},
	{"sequence"}, {"server"}, {"subscription"}, {"system"}, {"tablespace"},
	{"text", "search", "configuration"}, {"text", "search", "dictionary"}, {"text", "search", "parser"}, {"text", "search", "template"},
	{"transform"}, {"type"}, {"user", "mapping"},
}

// unsupportedObject skips a CREATE, ALTER or DROP of a kind of object that ssmr does not support.
func (p *parser) unsupportedObject(verb string) (ast.Statement, error) {
	u := &ast.Unsupported{Pos: p.pos()}
	p.i++
	p.acceptWords("or", "replace")
	for p.atAnyWord("global", "local", "temp", "temporary", "unlogged", "recursive", "unique", "trusted", "procedural", "constraint") {
		p.i++
	}
	for _, words := range unsupportedObjectKinds {
		if p.atWords(words...) {
			u.What = verb
			for _, w := range words {
				u.What += " " + upper(w)
			}
			p.i += len(words)
			absent := verb == "DROP" && words[0] != "partition" && p.ifExists() && p.tok().Kind != lexer.KindEnd
			p.i = len(p.toks) - 1
			if absent {
				return &ast.DropAbsent{Pos: u.Pos, Kind: u.What[len("DROP "):]}, nil
			}
			return u, nil
		}
	}
	return nil, p.syntaxError()
}

// unsupportedAlter skips an unsupported ALTER action on a supported kind of object. The action is described by its
// first one or two words.
func (p *parser) unsupportedAlter(start ast.Pos, kind string) (ast.Statement, error) {
	if p.tok().Kind == lexer.KindEnd {
		return nil, p.syntaxError()
	}
	u := &ast.Unsupported{Pos: start, What: "ALTER " + kind + " ... " + upper(p.advance().Text)}
	if p.tok().Kind == lexer.KindKeyword {
		u.What += " " + upper(p.tok().Text)
	}
	p.i = len(p.toks) - 1
	return u, nil
}
