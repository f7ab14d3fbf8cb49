package dialect

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// Parse parses one statement. It returns nil and no error if the text contains only white space, comments and
// semicolons.
//
// Errors in the text are of type *pgerror.Error and carry a position in text. The code is 42601 if PostgreSQL's
// grammar rejects the statement, 0A000 if it uses a PostgreSQL feature that ssmr does not support, or one of the
// lexer's codes. If ctx is canceled, Parse soon returns the context's cause.
func Parse(ctx context.Context, text string) (ast.Statement, error) {
	p, err := newParser(ctx, text)
	if err != nil {
		return nil, err
	}
	if len(p.toks) == 1 {
		return nil, nil
	}
	stmt, err := p.statement()
	if err = cmp.Or(p.canceler.err, err); err != nil {
		return nil, err
	}
	if err := p.expectEnd(); err != nil {
		return nil, err
	}
	return stmt, nil
}

// atQueryStatement reports whether a query, INSERT, UPDATE, DELETE or MERGE comes next.
func (p *parser) atQueryStatement() bool {
	return p.atSelect() || p.atAnyWord("insert", "update", "delete", "merge")
}

// statement parses any statement.
func (p *parser) statement() (ast.Statement, error) {
	if p.atQueryStatement() {
		p.intoTable.allowed = true
		stmt, err := p.queryStatement()
		if q, ok := stmt.(*ast.Select); ok && p.intoTable.present && err == nil {
			return selectInto(q, &p.intoTable), nil
		}
		return stmt, err
	}
	if p.isSoftKeyword(p.tok(), "backup") || p.isSoftKeyword(p.tok(), "restore") {
		return p.backupOrRestore()
	}
	if p.isSoftKeyword(p.tok(), "cancel") {
		return p.cancelJob()
	}
	if p.isSoftKeyword(p.tok(), "apply") {
		return p.applyPlacementAdvice()
	}
	t := p.tok()
	if t.Kind != lexer.KindKeyword {
		return nil, p.syntaxError()
	}
	switch t.Text {
	case "create":
		return p.create()
	case "drop":
		return p.drop()
	case "alter":
		return p.alter()
	case "truncate":
		return p.truncate()
	case "move":
		return p.anyMove()
	case "limit":
		return p.limitGroups()
	case "explain":
		return p.explain()
	case "set", "show", "reset":
		return p.setting()
	case "begin", "start", "commit", "end", "rollback", "abort", "savepoint", "release":
		return p.transaction()
	case "prepare", "execute", "deallocate":
		return p.prepared()
	case "declare", "fetch", "close":
		return p.cursor()
	case "copy":
		return p.copy()
	case "comment":
		return p.comment()
	case "security":
		return p.securityLabel()
	case "discard":
		return p.discard()
	case "vacuum", "analyze", "analyse":
		return p.vacuum()
	case "reindex":
		return p.reindex()
	case "cluster":
		return p.cluster()
	case "checkpoint":
		return &ast.Checkpoint{Pos: at(p.advance())}, nil
	case "refresh":
		return p.refreshView()
	case "do":
		return p.do()
	case "call":
		return p.callStatement()
	case "lock":
		return p.lockTable()
	case "listen", "unlisten", "notify":
		return p.listenOrNotify()
	case "reassign":
		return p.reassignOwned()
	case "grant", "revoke":
		return p.grant()
	}
	return p.unsupportedStatement()
}
