package program

import (
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// isCompiled reports whether a step computes a stage, and not an operator.
func isCompiled(s plan.Stage) bool {
	switch s := s.(type) {
	case *plan.Colocated, *plan.TrimColumns, *plan.Filter, *plan.Project, *plan.Sort:
		return true
	case *plan.Scan:
		return s.Batch == nil
	case *plan.Limit:
		return !s.WithTies
	case *plan.Aggregate:
		return s.GroupCount == 0 && s.Sets == nil
	case *plan.Join:
		return s.Kind != plan.FullJoin && s.LookupValues == nil && !s.OneByOne
	}
	return false
}

// compile returns a step that passes the rows of s to out.
func (p *Program) compile(s plan.Stage, out sink) step {
	if !isCompiled(s) {
		return p.pull(s, out)
	}
	return p.compileOwn(s, out)
}

// compileOwn is compile for a stage that no operator computes.
func (p *Program) compileOwn(s plan.Stage, out sink) step {
	switch s := s.(type) {
	case *plan.Scan:
		return p.scan(s, out)
	case *plan.Colocated: // the plan that the tables would have without placement
		return p.compile(s.Separate, out)
	case *plan.TrimColumns:
		return p.compile(s.Input, func(row []datum.Datum) error { return out(row[:s.Columns]) })
	case *plan.Filter:
		return p.filter(s, out)
	case *plan.Project:
		return p.compile(s.Input, p.project(s.Exprs, out))
	case *plan.Sort:
		return p.sort(p.stage(s.Input), s.Width(), s.Order, s.Presorted, out)
	case *plan.Limit:
		return p.limit(p.stage(s.Input), func() (int64, int64, error) { return s.Rows(p.env) }, out)
	case *plan.Aggregate:
		return p.aggregate(p.stage(s.Input), s, false, out)
	case *plan.Join:
		return p.join(s, out)
	}
	return func() error { return command.ErrDeclined }
}

// A source compiles a step for the given sink.
type source func(out sink) step

func (p *Program) stage(s plan.Stage) source {
	return func(out sink) step { return p.compile(s, out) }
}

func (p *Program) filter(s *plan.Filter, out sink) step {
	if s.OneTime {
		input := p.compile(s.Input, out)
		return func() error {
			if ok, err := p.holds(s.Cond, nil); !ok || err != nil {
				return err
			}
			return input()
		}
	}
	return p.compile(s.Input, func(row []datum.Datum) error {
		if ok, err := p.holds(s.Cond, row); !ok || err != nil {
			return err
		}
		return out(row)
	})
}

func (p *Program) project(list []expr.Expr, out sink) sink {
	values := make([]datum.Datum, 0, len(list))
	return func(row []datum.Datum) (err error) {
		if values, err = p.eval(values, list, row); err != nil {
			return err
		}
		return out(values)
	}
}

// limit skips and counts the rows of its input. bounds is like plan.Limit.Rows.
func (p *Program) limit(in source, bounds func() (offset, count int64, _ error), out sink) step {
	var skip, left int64
	enough := errors.New("program: the limit is reached") // each limit has its own, because one may end the input of another
	input := in(func(row []datum.Datum) error {
		if skip > 0 {
			skip--
			return nil
		}
		if err := out(row); err != nil {
			return err
		}
		if left--; left == 0 {
			return enough
		}
		return nil
	})
	return func() (err error) {
		if skip, left, err = bounds(); err != nil || left == 0 {
			return err
		}
		if err := input(); !errors.Is(err, enough) {
			return err
		}
		return nil
	}
}

// sort sorts the rows of its input stably. presorted is as in plan.Sort.
func (p *Program) sort(in source, width int, order []command.SortKey, presorted int, out sink) step {
	rows, positions := buffer{width: width}, []int32(nil)
	compare := func(a, b int32) int { return p.run.Compare(rows.row(int(a)), rows.row(int(b)), order) }
	flush := func() error {
		positions = positions[:0]
		for i := range int32(rows.rows) {
			positions = append(positions, i)
		}
		slices.SortStableFunc(positions, compare)
		for _, i := range positions {
			if err := out(rows.row(int(i))); err != nil {
				return err
			}
		}
		rows.reset()
		return nil
	}
	input := in(func(row []datum.Datum) error {
		if presorted > 0 && rows.rows > 0 && p.run.Compare(rows.row(0), row, order[:presorted]) != 0 {
			if err := flush(); err != nil {
				return err
			}
		}
		return p.add(&rows, nil, row)
	})
	return func() error {
		defer rows.reset()
		if err := input(); err != nil {
			return err
		}
		return flush()
	}
}
