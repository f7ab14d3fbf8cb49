package dialect

import (
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// backupOrRestore parses BACKUP or RESTORE. Its syntax errors do not quote a URL that may hold credentials.
func (p *parser) backupOrRestore() (stmt ast.Statement, err error) {
	if p.isSoftKeyword(p.tok(), "backup") {
		stmt, err = p.backup()
	} else {
		stmt, err = p.restore()
	}
	if err == nil {
		err = p.expectEnd()
	}
	if e := pgerror.As(err); e != nil && lexer.MayHoldCredentials(e.Message) {
		e.Message = "syntax error at or near a backup URL"
	}
	return stmt, err
}

func (p *parser) backup() (_ *ast.Backup, err error) {
	b := &ast.Backup{Pos: at(p.advance())}
	if b.Group, err = p.groupKey(); err == nil && b.Group == nil {
		b.Database, err = p.nameAfter("database")
	}
	if err != nil {
		return nil, err
	}
	if err := p.expectWord("to"); err != nil {
		return nil, err
	}
	b.URL, err = p.stringLiteral()
	return b, err
}

func (p *parser) restore() (_ *ast.Restore, err error) {
	r := &ast.Restore{Pos: at(p.advance())}
	if r.Group, err = p.groupKey(); err != nil {
		return nil, err
	}
	if r.Group == nil || p.acceptWord("of") || p.acceptSoftKeyword("of") {
		if r.Group != nil && !p.atWord("database") {
			return nil, p.syntaxError()
		}
		r.Database, err = p.nameAfter("database")
	}
	if err == nil && (r.Database != "" || r.Group != nil) {
		r.NewName, err = p.nameAfter("as")
	}
	if err != nil {
		return nil, err
	}
	if err := p.expectWord("from"); err != nil {
		return nil, err
	}
	if r.URL, err = p.stringLiteral(); err != nil {
		return nil, err
	}
	if r.Cluster, err = p.idAfter("cluster"); err != nil {
		return nil, err
	}
	r.ID, err = p.idAfter("backup")
	if err == nil && p.acceptWord("as") {
		if !p.acceptWord("of") && !p.acceptSoftKeyword("of") {
			return nil, p.syntaxError()
		}
		r.AsOf = new(string)
		*r.AsOf, err = p.stringLiteral()
	}
	return r, err
}

// idAfter parses an optional clause that consists of a keyword and a string. It returns "" if the clause is absent. It rejects an
// empty string, which an unset variable of a script yields, because the statement would otherwise restore something else.
func (p *parser) idAfter(keyword string) (string, error) {
	if !p.acceptWord(keyword) && !p.acceptSoftKeyword(keyword) {
		return "", nil
	}
	pos := p.pos()
	id, err := p.stringLiteral()
	if err == nil && id == "" {
		return "", pgerror.New(pgerror.InvalidParameterValue, "the ID of a %s cannot be empty", keyword).At(pos.Position())
	}
	return id, err
}

// groupKey parses an optional GROUP or SCHEMA clause. It returns nil if there is none.
func (p *parser) groupKey() (*ast.GroupKey, error) {
	pos := p.pos()
	if schema, err := p.nameAfter("schema"); schema != "" || err != nil {
		return &ast.GroupKey{Name: ast.TableName{Pos: pos, Schema: schema}}, err
	}
	if !p.acceptWord("group") {
		return nil, nil
	}
	name, err := p.qualifiedName()
	if err != nil {
		return nil, err
	}
	if name.Catalog != "" {
		return nil, pgerror.NotSupported("a database in the name of a placement group").At(name.Position())
	}
	if err := p.expectWord("where"); err != nil {
		return nil, err
	}
	where, err := p.expr()
	if err != nil {
		return nil, err
	}
	terms := []ast.Expr{where}
	if and, ok := where.(*ast.And); ok {
		terms = and.Args
	}
	key := &ast.GroupKey{Name: name}
	for _, term := range terms {
		column, value, ok := columnEqualsConstant(term)
		if !ok {
			return nil, pgerror.NotSupported("this condition in BACKUP GROUP or RESTORE GROUP").At(term.Position()).
				WithHint("Compare each column of the placement group with a constant, as in WHERE id = 7.")
		}
		key.Columns = append(key.Columns, column)
		key.Values = append(key.Values, value)
	}
	return key, nil
}

func columnEqualsConstant(x ast.Expr) (column, value string, ok bool) {
	equals, ok := x.(*ast.Binary)
	if !ok || equals.Op.Name != "=" || equals.Op.Schema != "" {
		return "", "", false
	}
	ref, isColumn := equals.L.(*ast.ColumnRef)
	constant, isConstant := equals.R.(*ast.Literal)
	if !isColumn || ref.Star || len(ref.Parts) != 1 || !isConstant {
		return "", "", false
	}
	return ref.Parts[0], constant.Text, constant.Kind != ast.Null && constant.Kind != ast.HexBits
}

// nameAfter parses an optional clause that consists of a keyword and a name. It returns "" if the clause is absent.
func (p *parser) nameAfter(keyword string) (string, error) {
	if !p.acceptWord(keyword) {
		return "", nil
	}
	name, err := p.colID()
	return name.Name, err
}
