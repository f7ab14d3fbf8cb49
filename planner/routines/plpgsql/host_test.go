package plpgsql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

var (
	errConflict = pgerror.New(pgerror.SerializationFailure, "conflict")
	errSteps    = pgerror.New(pgerror.QueryCanceled, "too many steps")
)

// fakeHost evaluates expressions of the form "a" or "a op b", and runs a few made-up statements.
type fakeHost struct {
	notices  []string
	steps    int
	reserved int64
	open     int // results that are not closed
	cursors  map[string]*routine.Result
	recurse  func(ctx context.Context) error
}

func (h *fakeHost) Evaluate(_ context.Context, s *routine.Statement, vars routine.Variables) (routine.Value, error) {
	words := strings.Fields(s.SQL)
	if strings.HasPrefix(s.SQL, "'") {
		words = []string{s.SQL}
	}
	if len(words) != 1 && len(words) != 3 {
		return routine.Value{}, pgerror.NotSupported("%s", s.SQL)
	}
	a, err := operand(words[0], vars)
	if err != nil || len(words) == 1 {
		return a, err
	}
	b, err := operand(words[2], vars)
	switch x, y := a.Datum.Int(), b.Datum.Int(); words[1] {
	case "+":
		return routine.ValueOf(datum.NewInt(x+y), datum.Int4), err
	case "=":
		return routine.ValueOf(datum.NewBool(x == y), datum.Bool), err
	case "||":
		return textValue(a.Datum.Text() + b.Datum.Text()), err
	}
	return a, pgerror.New(pgerror.DivisionByZero, "division by zero")
}

func (h *fakeHost) EvaluateSuffix(ctx context.Context, s *routine.Statement, vars routine.Variables, _ int) (routine.Value, bool, error) {
	v, err := h.Evaluate(ctx, s, vars)
	return v, false, err
}

func operand(word string, vars routine.Variables) (routine.Value, error) {
	if n, err := strconv.Atoi(word); err == nil {
		return routine.ValueOf(datum.NewInt(int64(n)), datum.Int4), nil
	}
	if word[0] == '\'' {
		return textValue(strings.Trim(word, "'")), nil
	}
	name := strings.Split(strings.ToLower(word), ".")
	if slot, used, ok := vars.Lookup(name); ok && used == len(name) {
		return vars.Value(slot), nil
	}
	return routine.Value{}, pgerror.New(pgerror.UndefinedColumn, "column %q does not exist", word).At(1)
}

// Execute knows "count n", which returns the numbers from 1 to n, "conflict" and "recurse".
func (h *fakeHost) Execute(ctx context.Context, s *routine.Statement, vars routine.Variables) (*routine.Result, error) {
	switch command, arg, _ := strings.Cut(s.SQL, " "); {
	case command == "conflict":
		return nil, errConflict
	case command == "recurse" && h.recurse != nil:
		return &routine.Result{}, h.recurse(ctx)
	case command == "count" && arg != "":
		n, err := operand(arg, vars)
		if err != nil {
			return nil, err
		}
		h.open++
		columns := &datum.RowType{Names: []string{"n"}, Types: []datum.Type{datum.Int4}}
		return &routine.Result{Rows: &counter{h: h, last: n.Datum.Int()}, Columns: columns, Tag: "SELECT", RowCount: n.Datum.Int()}, nil
	}
	return nil, pgerror.NotSupported("%s", s.SQL)
}

// counter reuses its row, as a real result may.
type counter struct {
	h       *fakeHost
	n, last int64
	row     [1]datum.Datum
}

func (c *counter) Next(context.Context) ([]datum.Datum, bool, error) {
	if c.n++; c.n > c.last {
		return nil, false, nil
	}
	c.row[0] = datum.NewInt(c.n)
	return c.row[:], true, nil
}

func (c *counter) Close() { c.h.open-- }

func (h *fakeHost) OpenCursor(_ context.Context, c routine.Cursor, rows *routine.Result) (string, error) {
	rows.Close() // the host owns the rows now, and a counter still works
	if h.cursors == nil {
		h.cursors = map[string]*routine.Result{}
	}
	name := cmp.Or(c.Name, "unnamed")
	h.cursors[name] = rows
	return name, nil
}

// Fetch always advances by one row.
func (h *fakeHost) Fetch(_ context.Context, f *ast.Fetch) (*routine.Result, error) {
	if rows := h.cursors[f.Cursor]; rows != nil {
		return rows, nil
	}
	return nil, pgerror.New(pgerror.InvalidCursorName, "cursor %q does not exist", f.Cursor)
}

func (h *fakeHost) CloseCursor(name string) error {
	delete(h.cursors, name)
	return nil
}

func (h *fakeHost) EndTransaction(_ context.Context, commit, chain bool) error {
	h.notices = append(h.notices, fmt.Sprintf("commit=%t chain=%t", commit, chain))
	return nil
}

func (h *fakeHost) ResolveType(_ context.Context, name string) (routine.Type, error) {
	t, ok := map[string]datum.Type{"int": datum.Int4, "text": datum.Text, "int[]": datum.Int4Array}[name]
	if !ok {
		return routine.Type{}, pgerror.New(pgerror.UndefinedObject, "type %q does not exist", name)
	}
	return typeOf(t), nil
}

func (h *fakeHost) Fields(datum.Type) *datum.RowType { return nil }

func (h *fakeHost) FieldDomain(datum.Type, string) *catalog.ColumnDomain { return nil }

func (h *fakeHost) Assign(_ context.Context, v routine.Value, to routine.Type) (datum.Datum, error) {
	if !v.Type.Type.IsInteger() || !to.Type.IsInteger() {
		return datum.Datum{}, pgerror.New(pgerror.CannotCoerce, "cannot cast %s to %s", v.Type.Type, to.Type)
	}
	return v.Datum, nil
}

func (h *fakeHost) Text(v routine.Value) (string, error) {
	return string(datum.AppendTextMetered(nil, &v.Datum, v.Type.Type, nil, nil)), nil
}

func (h *fakeHost) Protect(_ context.Context, body func() error) (*pgerror.Error, error) {
	err := body()
	if err == nil || errors.Is(err, errConflict) || errors.Is(err, errSteps) {
		return nil, err
	}
	return pgerror.As(err), nil
}

func (h *fakeHost) Notice(_ string, notice pgerror.Error) {
	h.notices = append(h.notices, notice.Message)
}

func (h *fakeHost) Setting(string) string { return "" }

func (h *fakeHost) Reserve(_ context.Context, bytes int64) error {
	if h.reserved+bytes > 1<<20 {
		return pgerror.New(pgerror.OutOfMemory, "out of memory")
	}
	h.reserved += bytes
	return nil
}

func (h *fakeHost) Step(context.Context) error {
	if h.steps++; h.steps > 50_000 {
		return errSteps
	}
	return nil
}

// do runs a block, and returns its notices followed by the SQLSTATE and message of its error.
func (h *fakeHost) do(ctx context.Context, source string) (string, error) {
	p, err := ParseBlock(ctx, source)
	if err == nil {
		err = p.Run(ctx, h)
	}
	if e := pgerror.As(err); e != nil {
		h.notices = append(h.notices, fmt.Sprint(e.Code, " ", e.Message))
	}
	return strings.Join(h.notices, "; "), err
}
