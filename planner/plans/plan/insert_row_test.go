package plan

import (
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func param(i int, t datum.Type) expr.Expr { return expr.NewParam(i, t) }

func buildInsert(t *testing.T) *Insert {
	t.Helper()
	table := keyTable()
	cond, err := expr.NewOperator(">", expr.NewColumn(0, datum.Int4, "a"), expr.NewConst(datum.NewInt(0), datum.Int4))
	if err != nil {
		t.Fatal(err)
	}
	table.Checks = []catalog.CheckConstraint{{Name: "t_a_check", Text: "a > 0", Expr: expr.Append(nil, cond)}}
	n := &Insert{Table: table, Rows: [][]expr.Expr{{param(0, datum.Int4), param(1, datum.Text), nil, nil}}}
	if err := n.DecodeRules(&catalog.Snapshot{}); err != nil {
		t.Fatal(err)
	}
	return n
}

func TestBuild(t *testing.T) {
	n := buildInsert(t)
	serial := func(c int) (int64, error) {
		if c != 2 {
			t.Errorf("value of the sequence of column %d", c)
		}
		return 77, nil
	}
	env := &expr.Env{Params: []datum.Datum{datum.NewInt(1), datum.NewText("k")}, Row: []datum.Datum{datum.NewInt(9)}}
	c, err := n.Build(env, 0, nil, nil, serial)
	if err != nil {
		t.Fatal(err)
	}
	if want, _ := KeyOf(n.Table, env.Params); c.ID != want {
		t.Errorf("id %x, want %x", c.ID, want)
	}
	if c.Values[2].Int() != 77 || !c.Values[3].IsNull() {
		t.Errorf("values %v", c.Values)
	}
	if len(env.Row) != 1 {
		t.Error("Build did not restore env.Row")
	}
	into := make([]datum.Datum, 4)
	if err := datum.DecodeRow(c.Row, into, nil, nil); err != nil || into[1].Text() != "k" {
		t.Errorf("row %v, %v", into, err)
	}
}

// TestBuildReportsConstraintViolations checks that constraint violations in an INSERT produce PostgreSQL's error codes and details.
func TestBuildReportsConstraintViolations(t *testing.T) {
	n := buildInsert(t)
	lost := errors.New("no sequence")
	for _, c := range []struct {
		name         string
		a, b         datum.Datum
		serial       int64
		err          error
		code, detail string
	}{
		{"not null", datum.NewInt(1), datum.Null, 1, nil, pgerror.NotNullViolation, "Failing row contains (1, null, 1)."},
		{"check", datum.NewInt(-1), datum.NewText("k"), 1, nil, pgerror.CheckViolation, "Failing row contains (-1, k, 1)."},
		{"not null before check", datum.NewInt(-1), datum.Null, 1, nil, pgerror.NotNullViolation, "Failing row contains (-1, null, 1)."},
		{"sequence", datum.NewInt(1), datum.NewText("k"), 1, lost, "", ""},
	} {
		env := &expr.Env{Params: []datum.Datum{c.a, c.b}}
		_, err := n.Build(env, 0, nil, nil, func(int) (int64, error) { return c.serial, c.err })
		if c.err != nil {
			if !errors.Is(err, c.err) {
				t.Errorf("%s: %v", c.name, err)
			}
			continue
		}
		if e := pgerror.As(err); e == nil || e.Code != c.code || e.Detail != c.detail || e.Table != "t" {
			t.Errorf("%s: %+v", c.name, e)
		}
	}
}

// TestBuildSerialRange checks that a sequence value is rejected if it is out of range for the column's type.
func TestBuildSerialRange(t *testing.T) {
	n := buildInsert(t)
	n.Table.Columns[2].Type = datum.Int2
	env := &expr.Env{Params: []datum.Datum{datum.NewInt(1), datum.NewText("k")}}
	_, err := n.Build(env, 0, nil, nil, func(int) (int64, error) { return 40000, nil })
	if e := pgerror.As(err); e == nil || e.Code != pgerror.NumericValueOutOfRange {
		t.Error(err)
	}
}

// TestLimit checks the validation of LIMIT and OFFSET, and the number of input rows that they require.
func TestLimit(t *testing.T) {
	env := &expr.Env{Params: []datum.Datum{datum.NewInt(3), datum.NewInt(-1), datum.Null}}
	p := func(i int) expr.Expr { return param(i, datum.Int8) }
	for _, c := range []struct {
		l      *Limit
		needed int64
		code   string
	}{
		{nil, -1, ""},
		{&Limit{}, -1, ""},
		{&Limit{Count: p(0)}, 3, ""},
		{&Limit{Count: p(0), Offset: p(0)}, 6, ""},
		{&Limit{Offset: p(0)}, -1, ""},
		{&Limit{Count: p(2), Offset: p(2)}, -1, ""},
		{&Limit{Count: p(1)}, 0, pgerror.InvalidRowCountInLimit},
		{&Limit{Offset: p(1)}, 0, pgerror.InvalidRowCountInOffset},
	} {
		n, err := c.l.RowsNeeded(env)
		if c.code != "" {
			if e := pgerror.As(err); e == nil || e.Code != c.code {
				t.Errorf("%+v: %v", c.l, err)
			}
			continue
		}
		if err != nil || n != c.needed {
			t.Errorf("%+v: %d, %v; want %d", c.l, n, err, c.needed)
		}
	}
}
