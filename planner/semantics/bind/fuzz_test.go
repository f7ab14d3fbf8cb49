package bind_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
)

// FuzzStatement binds every input that parses. Binding must not panic or return an internal error, and the plan's
// pushed-down expressions must survive encoding and decoding.
func FuzzStatement(f *testing.F) {
	files, err := filepath.Glob("testdata/statements/*")
	if err != nil {
		f.Fatal(err)
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		for _, line := range strings.Split(string(text), "\n") {
			if sql, ok := strings.CutPrefix(line, "> "); ok {
				f.Add(sql)
			}
		}
	}
	c := bindtest.NewCatalog()
	for _, sql := range []string{
		"create table t (id bigint primary key, n int not null default 5, name text, price numeric(10,2), ok boolean, at timestamptz default now(), tags text[], j jsonb, v varchar(10), check (n > 0))",
		"create table p (a int, b text, c int, x int, primary key (a, b, c))",
		"create table s (id serial primary key, x text)",
	} {
		if _, err := c.Run(sql, nil); err != nil {
			f.Fatal(err)
		}
	}
	f.Fuzz(func(t *testing.T, sql string) {
		p, err := c.Bind(sql, nil)
		if err != nil {
			if pgerror.As(err) == nil {
				t.Errorf("not a client's error: %v", err)
			}
			return
		}
		(&plan.Explain{Plan: p, Verbose: true}).Text(nil)
		for _, prog := range programs(p.Root) {
			decoded, err := command.DecodePushdownExpr(prog.Encoded)
			if err != nil {
				t.Fatalf("program does not decode: %v", err)
			}
			if again := command.EncodePushdownExpr(decoded); string(again) != string(prog.Encoded) {
				t.Errorf("program does not round-trip")
			}
		}
		if n, ok := p.Root.(*plan.Modify); ok {
			env := &expr.Env{Params: make([]datum.Datum, len(p.Params))}
			if _, err := n.Access.Resolve(env); err != nil && pgerror.As(err) == nil {
				t.Errorf("not a client's error: %v", err)
			}
		}
	})
}

// programs returns the pushed-down expressions of a plan.
func programs(r plan.Root) []*plan.PushdownExpr {
	switch r := r.(type) {
	case *plan.Query:
		if s := leaf(r.Stage); s != nil {
			return []*plan.PushdownExpr{&s.Program}
		}
	case *plan.Insert:
		return []*plan.PushdownExpr{&r.Program}
	case *plan.Modify:
		return []*plan.PushdownExpr{&r.Program}
	case *plan.Move:
		return []*plan.PushdownExpr{&r.Program}
	case *plan.Explain:
		return programs(r.Plan.Root)
	}
	return nil
}

// leaf returns the first scan below a stage, or nil if there is none.
func leaf(s plan.Stage) *plan.Scan {
	scan, _ := plan.FirstScan(s)
	return scan
}
