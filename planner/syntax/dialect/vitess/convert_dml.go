package vitess

import (
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"vitess.io/vitess/go/vt/sqlparser"
)

// BuildInsert parses the skeleton of an INSERT with Vitess and fills in the statement's columns and source.
func (s *Skeleton) BuildInsert(in *ast.Insert) error {
	stmt, err := s.parse()
	if err != nil {
		return err
	}
	l := treeConverter{s: s}
	insert, ok := stmt.(*sqlparser.Insert)
	if !ok {
		return internalError("%T in place of an INSERT", stmt)
	}
	for _, c := range insert.Columns {
		if n := l.placeholderIndex(c.String(), 'c', len(s.Columns)); n >= 0 {
			in.Columns = append(in.Columns, s.Columns[n])
		}
	}
	if s.ColumnSubscripts != nil {
		in.Parts = append(s.ColumnSubscripts, make([][]ast.Index, len(s.Columns)-len(s.ColumnSubscripts))...)
	}
	switch rows := insert.Rows.(type) {
	case sqlparser.Values: // DEFAULT VALUES; any other source is written as a query
		if len(rows) != 1 || len(rows[0]) != 0 {
			l.fail("rows in place of DEFAULT VALUES")
		}
	case sqlparser.TableStatement:
		in.Source = l.query(rows)
	default:
		l.fail("%T in place of rows", rows)
	}
	return l.err
}

// BuildUpdate parses the skeleton of an UPDATE with Vitess and fills in the statement's FROM, SET and WHERE.
func (s *Skeleton) BuildUpdate(up *ast.Update) error {
	stmt, err := s.parse()
	if err != nil {
		return err
	}
	l := treeConverter{s: s}
	update, ok := stmt.(*sqlparser.Update)
	if !ok || len(update.TableExprs) == 0 {
		return internalError("%T in place of an UPDATE", stmt)
	}
	if len(update.TableExprs) > 1 {
		up.From = l.tables(update.TableExprs[1:])
	}
	for _, e := range update.Exprs {
		if n := l.placeholder(e.Expr, 'a', len(s.Assignments)); n >= 0 {
			up.Set = append(up.Set, s.Assignments[n])
		}
	}
	up.Where = l.where(update.Where)
	return l.err
}

// BuildDelete parses the skeleton of a DELETE with Vitess and fills in the statement's USING and WHERE.
func (s *Skeleton) BuildDelete(del *ast.Delete) error {
	stmt, err := s.parse()
	if err != nil {
		return err
	}
	l := treeConverter{s: s}
	d, ok := stmt.(*sqlparser.Delete)
	if !ok || len(d.TableExprs) == 0 {
		return internalError("%T in place of a DELETE", stmt)
	}
	if len(d.TableExprs) > 1 {
		del.Using = l.tables(d.TableExprs[1:])
	}
	del.Where = l.where(d.Where)
	return l.err
}
