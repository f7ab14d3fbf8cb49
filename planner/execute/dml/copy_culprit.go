package dml

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// FindCopyCulprit blames the input row of a COPY FROM that an index has rejected with err. It does nothing for other statements
// and errors, or if the row is known.
//
// Indexes are maintained in batches, in key order and on other nodes. Carrying a line number along would slow every load, so
// this function reads the input again and looks for the key that the error shows. If two rows have that key, it blames the
// second one, which is invalid even if the table did not have the key.
func (wr *Writer) FindCopyCulprit(ctx context.Context, err error) {
	input := wr.Settings.Input
	if input == nil || input.HasCulprit() || input.Position() == 0 {
		return
	}
	n, isInsert := wr.Plan.Root.(*plan.Insert)
	failed := pgerror.As(err)
	if !isInsert || failed == nil || failed.Where != "" || !isKeyConflict(failed) && !isDataException(failed) {
		return
	}
	// The statement has ended, so no routine may run.
	routine, tableExpr, row := wr.Env.Routine, wr.Env.TableExpr, wr.Env.Row
	defer func() { wr.Env.Routine, wr.Env.TableExpr, wr.Env.Row = routine, tableExpr, row }()
	wr.Env.Routine, wr.Env.TableExpr = nil, nil

	search := &culpritSearch{wr: wr, n: n, failed: failed, targets: make(map[*catalog.Table]*searchedTable)}
	input.Blame(search.run(ctx, input))
}

func isKeyConflict(e *pgerror.Error) bool {
	return e.Code == pgerror.UniqueViolation || e.Code == pgerror.ExclusionViolation
}

// isDataException reports whether e has the class of the errors that an index expression can raise.
func isDataException(e *pgerror.Error) bool { return strings.HasPrefix(e.Code, "22") }

// culpritSearch finds the row of a COPY FROM that has caused an error.
type culpritSearch struct {
	wr      *Writer
	n       *plan.Insert
	failed  *pgerror.Error
	targets map[*catalog.Table]*searchedTable
}

// searchedTable is the table that the statement names, or one of its subtables.
type searchedTable struct {
	n    *plan.Insert
	keys []searchedKey // those that can have caused the error
}

// searchedKey is a primary key or an index.
type searchedKey struct {
	values []expr.Expr
	where  expr.Expr // nil unless the index is partial
}

// run returns the position of the row, or stmt.UnknownRow.
func (s *culpritSearch) run(ctx context.Context, input stmt.CopyInput) int64 {
	var cond expr.Expr
	if filter, ok := s.n.Source.(*plan.Filter); ok {
		if cond = filter.Cond; !plan.IsRepeatable(cond) {
			return stmt.UnknownRow
		}
	}
	rows := input.Reread()
	defer rows.Close()
	first := int64(stmt.UnknownRow)
	for position := int64(1); ; position++ {
		row, ok, err := rows.Next(ctx)
		if err != nil || ctx.Err() != nil {
			return stmt.UnknownRow
		}
		if !ok {
			return first
		}
		s.wr.Settings.Values.Release()
		if kept, _ := s.holds(cond, row); !kept || !s.matches(row) {
			continue
		}
		if first != stmt.UnknownRow || !isKeyConflict(s.failed) {
			return position
		}
		first = position
	}
}

// holds reports whether row satisfies cond, which may be nil.
func (s *culpritSearch) holds(cond expr.Expr, row []datum.Datum) (bool, error) {
	if cond == nil {
		return true, nil
	}
	s.wr.Env.Row = row
	ok, _, err := expr.EvalBool(cond, &s.wr.Env)
	return ok, err
}

// matches reports whether an input row has the key that the error shows, or a key that fails with the error.
func (s *culpritSearch) matches(input []datum.Datum) bool {
	t, row := s.n.Table, s.n.Preview(&s.wr.Env, input)
	if s.n.Tree != nil {
		var err error
		if t, _, err = s.wr.routeRow(s.n.Tree, row); err != nil {
			return false
		}
	}
	to, known := s.targets[t]
	if !known {
		to = s.target(t)
		s.targets[t] = to
	}
	if to == nil {
		return false
	}
	if s.n.Tree != nil {
		row = to.n.Preview(&s.wr.Env, row)
	}
	return slices.ContainsFunc(to.keys, func(k searchedKey) bool {
		values, err := s.evaluate(k, row)
		if e := pgerror.As(err); e != nil {
			return e.Code == s.failed.Code && e.Message == s.failed.Message
		}
		// Some errors show the key in the session's format, and others in the default format.
		return values != nil && (s.shows(k, values, s.wr.Env.Format) || s.shows(k, values, nil))
	})
}

// evaluate returns the values of a row's key, or nil if the index omits the row.
func (s *culpritSearch) evaluate(k searchedKey, row []datum.Datum) (values []datum.Datum, _ error) {
	if ok, err := s.holds(k.where, row); !ok || err != nil {
		return nil, err
	}
	s.wr.Env.Row = row
	for _, x := range k.values {
		v, err := x.Eval(&s.wr.Env)
		if err != nil {
			return nil, err
		}
		values = append(values, v)
	}
	return values, nil
}

// shows reports whether the error's detail has the given key. An exclusion violation shows two keys.
func (s *culpritSearch) shows(k searchedKey, values []datum.Datum, f *datum.Format) bool {
	texts := make([]string, len(values))
	for i, v := range values {
		if texts[i] = "null"; !v.IsNull() {
			texts[i] = datum.TextOf(v, k.values[i].Type(), f)
		}
	}
	key, detail := ")=("+strings.Join(texts, ", ")+")", s.failed.Detail
	if s.failed.Code == pgerror.UniqueViolation {
		return strings.HasSuffix(detail, key+" already exists.")
	}
	return strings.Contains(detail, key+" conflicts with ") || strings.HasSuffix(detail, key+".")
}

// target returns the keys of t that the error may concern, or nil if there are none.
func (s *culpritSearch) target(t *catalog.Table) *searchedTable {
	conflict := isKeyConflict(s.failed)
	if conflict && t.Name != s.failed.Table {
		return nil
	}
	to := &searchedTable{n: s.n}
	if s.n.Tree != nil {
		var err error
		if to.n, err = s.n.ForSubtable(s.wr.Catalog(), t); err != nil {
			return nil
		}
	}
	if conflict && t.KeyName == s.failed.Constraint && t.PrimaryKeyIndex() == nil {
		var k searchedKey
		for _, c := range t.PrimaryKey {
			k.values = append(k.values, expr.NewColumn(c, t.Columns[c].Type, t.Columns[c].Name))
		}
		to.keys = append(to.keys, k)
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if conflict && (x.Name != s.failed.Constraint || x.Deferrable) { // PostgreSQL names no line for a deferrable constraint
			continue
		}
		if k, err := searchedKeyOf(t, x); err == nil {
			to.keys = append(to.keys, k)
		}
	}
	if to.keys == nil {
		return nil
	}
	return to
}

func searchedKeyOf(t *catalog.Table, x *catalog.Index) (k searchedKey, err error) {
	k.values = make([]expr.Expr, len(x.Keys))
	for i, key := range x.Keys {
		if c := key.Column; c >= 0 {
			k.values[i] = expr.NewColumn(c, t.Columns[c].Type, t.Columns[c].Name)
		} else if k.values[i], err = expr.Decode(key.Value.Expr); err != nil {
			return k, err
		}
	}
	if x.Where != nil {
		k.where, err = expr.Decode(x.Where.Expr)
	}
	return k, err
}
