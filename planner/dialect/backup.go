package dialect

import (
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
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
	if b.Database, err = p.nameAfter("database"); err != nil {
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
	if r.Database, err = p.nameAfter("database"); err == nil && r.Database != "" {
		r.NewName, err = p.nameAfter("as")
	}
	if err != nil {
		return nil, err
	}
	if err := p.expectWord("from"); err != nil {
		return nil, err
	}
	if r.URL, err = p.stringLiteral(); err == nil && p.acceptSoftKeyword("backup") {
		r.ID, err = p.stringLiteral()
	}
	if err == nil && p.acceptWord("as") {
		if !p.acceptWord("of") && !p.acceptSoftKeyword("of") {
			return nil, p.syntaxError()
		}
		r.AsOf = new(string)
		*r.AsOf, err = p.stringLiteral()
	}
	return r, err
}

// nameAfter parses an optional clause that consists of a keyword and a name. It returns "" if the clause is absent.
func (p *parser) nameAfter(keyword string) (string, error) {
	if !p.acceptWord(keyword) {
		return "", nil
	}
	name, err := p.colID()
	return name.Name, err
}
