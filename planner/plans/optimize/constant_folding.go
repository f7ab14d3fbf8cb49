package optimize

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// fold performs constant folding on the part of the plan that the coordinator executes.
func (b *Builder) fold(p *plan.Plan) error {
	f := &planFolder{&b.Folder}
	for i := range p.Subqueries {
		if err := cmp.Or(f.one(&p.Subqueries[i].Test), f.stage(p.Subqueries[i].Stage)); err != nil {
			return err
		}
	}
	for _, s := range p.Shared {
		if err := f.stage(s); err != nil {
			return err
		}
	}
	return f.root(p.Root)
}

type planFolder struct{ *expr.ConstantFolder }

// root folds the expressions of a plan's root node and of its input stages.
func (f *planFolder) root(root plan.Root) error {
	switch r := root.(type) {
	case *plan.Query:
		return f.stage(r.Stage)
	case *plan.Insert:
		for _, row := range r.Rows {
			if err := f.list(row); err != nil {
				return err
			}
		}
		if u := r.Updates; u != nil {
			for i := range u.Assign {
				if err := f.one(&u.Assign[i].Value); err != nil {
					return err
				}
			}
			if err := f.one(&u.Where); err != nil {
				return err
			}
		}
		return cmp.Or(f.list(r.AfterRow), f.stage(r.Source))
	case *plan.ModifyRows:
		return cmp.Or(f.list(r.Returning), f.stage(r.Source))
	case *plan.Move:
		return f.one(&r.Partition)
	}
	return nil
}

// stage folds the expressions of a stage and of its inputs.
func (f *planFolder) stage(s plan.Stage) (err error) {
	switch s := s.(type) {
	case *plan.Values:
		for _, row := range s.Rows {
			if err := f.list(row); err != nil {
				return err
			}
		}
	case *plan.ModifyingCTE:
		return f.root(s.Root)
	case *plan.Series:
		err = f.list(s.Args)
	case *plan.RowsFrom:
		for _, series := range s.Series {
			err = cmp.Or(err, f.list(series.Args))
		}
	case *plan.Filter:
		err = f.one(&s.Cond)
	case *plan.Project:
		err = f.list(s.Exprs)
	case *plan.Limit:
		err = cmp.Or(f.one(&s.Count), f.one(&s.Offset))
	case *plan.Join:
		err = cmp.Or(f.list(s.LeftKeys), f.list(s.RightKeys), f.one(&s.Cond))
		if s.Fallback != nil {
			err = cmp.Or(err, f.stage(s.Fallback.Stage))
		}
	case *plan.Apply:
		if err = f.one(&s.Cond); s.Fallback != nil {
			err = cmp.Or(err, f.stage(s.Fallback.Stage))
		}
	case *plan.Colocated:
		err = f.stage(s.Separate)
	case *plan.Window:
		err = f.one(&s.While)
		for i := range s.Functions {
			frame := &s.Functions[i].Frame
			err = cmp.Or(err, f.one(&frame.Start.Offset), f.one(&frame.End.Offset))
		}
	}
	if err != nil {
		return err
	}
	for _, input := range plan.Inputs(s) {
		if err := f.stage(input); err != nil {
			return err
		}
	}
	return nil
}

func (f *planFolder) list(list []expr.Expr) error {
	for i := range list {
		if err := f.one(&list[i]); err != nil {
			return err
		}
	}
	return nil
}

func (f *planFolder) one(x *expr.Expr) error {
	if *x == nil {
		return nil
	}
	out, err := f.Fold(*x)
	if err == nil {
		*x = out
	}
	return err
}
