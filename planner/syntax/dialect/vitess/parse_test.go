package vitess

import (
	"errors"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

func TestBuildSelectReplacesPlaceholders(t *testing.T) {
	item, where := &ast.Literal{Text: "item"}, &ast.Literal{Text: "where"}
	s := Skeleton{
		Text:    []byte("select :i0 where :e0 limit :q0"),
		Items:   [][]ast.SelectItem{{{Expr: item}}},
		Exprs:   []ast.Expr{where},
		Queries: []QueryParts{{WithTies: true}},
	}
	q, err := s.BuildSelect()
	if err != nil || len(q.Items) != 1 || q.Items[0].Expr != item || q.Where != where || !q.WithTies {
		t.Errorf("got %+v, %v", q, err)
	}
}

func TestBuildSelectErrors(t *testing.T) {
	build := func(text string) error {
		_, err := (&Skeleton{Text: []byte(text)}).BuildSelect()
		return err
	}
	if err := build(strings.Repeat(" ", maxSkeleton+1)); !errors.Is(err, ErrTooLong) {
		t.Errorf("long text: %v", err)
	}
	var syntax *SyntaxError
	if err := build("select from from"); !errors.As(err, &syntax) || !syntax.HasOffset {
		t.Errorf("invalid text: %#v", err)
	}
	if e := pgerror.As(build("select :i0 limit :q0")); e == nil || e.Code != pgerror.InternalError {
		t.Errorf("placeholder without a part: %v", e)
	}
}
