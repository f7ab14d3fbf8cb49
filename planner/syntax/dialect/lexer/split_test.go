package lexer

import (
	"context"
	"reflect"
	"strings"
	"testing"
	"unsafe"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
)

func TestSplit(t *testing.T) {
	for query, want := range map[string][]session.StatementText{
		"":                     nil,
		" \n ":                 nil,
		";":                    nil,
		";; /* a; b */ ; -- c": nil,
		"-- ping":              nil,
		"create function f() begin atomic select case when true then 1 end; end;end": {
			{SQL: "create function f() begin atomic select case when true then 1 end; end;"}, {SQL: "end", Offset: 71},
		},
		"create function f(begin atomic);x": {{SQL: "create function f(begin atomic);"}, {SQL: "x", Offset: 32}},
		"begin atomic;x":                    {{SQL: "begin atomic;"}, {SQL: "x", Offset: 13}},
		"select 1":                          {{SQL: "select 1"}},
		"  select 1 ":                       {{SQL: "select 1 ", Offset: 2}},
		"/*;*/select 1;":                    {{SQL: "select 1;", Offset: 5}},
		"select 1; select 2":                {{SQL: "select 1;"}, {SQL: "select 2", Offset: 10}},
		"select 'ä;' ; ;b ;c; ": {{SQL: "select 'ä;' ;"}, {SQL: "b ;", Offset: 15},
			{SQL: "c;", Offset: 18}},
		`a $x$;$$;$x$ "b;" E'\';' /* /* ; */ ; */ ; d`: {{SQL: `a $x$;$$;$x$ "b;" E'\';' /* /* ; */ ; */ ;`},
			{SQL: "d", Offset: 43}},
		"ö; ü ;": {{SQL: "ö;"}, {SQL: "ü ;", Offset: 3}},
	} {
		got, err := Split(context.Background(), query)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %#v, %v", query, got, err)
		}
	}
}

func TestSplitErrors(t *testing.T) {
	for query, want := range map[string]struct {
		code     string
		position int
	}{
		"select 'ä; select 1":         {pgerror.SyntaxError, 8},
		"ä; select \"b; c":            {pgerror.SyntaxError, 11},
		"select 1; /* /* */ select 2": {pgerror.SyntaxError, 11},
		"select $a$; $b$":             {pgerror.SyntaxError, 8},
		"select \xff":                 {pgerror.CharacterNotInRepertoire, 0},
		"select 1\x00; select 2":      {pgerror.CharacterNotInRepertoire, 0},
	} {
		_, err := Split(context.Background(), query)
		if e := pgerror.As(err); e == nil || e.Code != want.code || e.Position != want.position {
			t.Errorf("%q: %#v", query, e)
		}
	}
}

// A small statement does not keep the large query that contained it in memory.
func TestSplitDoesNotRetainQuery(t *testing.T) {
	comment := "/*" + strings.Repeat("x", 1<<20) + "*/"
	for _, query := range []string{comment + "select 1", comment + "; select 1;", "select 1;" + comment} {
		texts, err := Split(context.Background(), query)
		if err != nil || len(texts) != 1 {
			t.Fatal(texts, err)
		}
		begin, at := uintptr(unsafe.Pointer(unsafe.StringData(query))), uintptr(unsafe.Pointer(unsafe.StringData(texts[0].SQL)))
		if at >= begin && at < begin+uintptr(len(query)) {
			t.Errorf("%.20s..: the statement shares memory with the query", query)
		}
	}
}
