package program

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// aggregate compiles aggregates without GROUP BY. If keepsStates is true, the row has their partial states instead of their values.
func (p *Program) aggregate(in source, s *plan.Aggregate, keepsStates bool, out sink) step {
	accs := make([]aggfn.Accumulator, len(s.Aggregates))
	var args, result []datum.Datum
	var charged int
	add := func(row []datum.Datum) (err error) {
		if s.Partial {
			return operator.MergeStates(s.Aggregates, accs, row)
		}
		p.env.Row = row
		for i := 0; i < len(accs) && err == nil; i++ {
			args, err = s.Aggregates[i].Step(accs[i], p.env, args)
		}
		return err
	}
	input := in(func(row []datum.Datum) error {
		if err := add(row); err != nil {
			return err
		}
		before, size := charged, 0
		for _, acc := range accs {
			size += acc.Size()
		}
		charged = max(charged, size)
		return p.hold(int64(charged - before))
	})
	return func() error {
		defer clear(accs)
		for i, a := range s.Aggregates {
			accs[i] = a.New(p.env)
		}
		charged, result = 0, result[:0]
		err := input()
		for i := 0; i < len(accs) && err == nil; i++ {
			if keepsStates {
				result, err = accs[i].AppendPartial(result)
			} else {
				result = append(result, datum.Null)
				result[i], err = accs[i].Final()
			}
		}
		if err != nil {
			return err
		}
		return out(result)
	}
}

// partialGroups compiles the GROUP BY that a scan has pushed down. The rows of in have the given width.
func (p *Program) partialGroups(in source, width int, s *plan.Aggregate, out sink) step {
	rows := buffer{width: width}
	input := in(p.into(&rows))
	return func() error {
		defer rows.reset()
		if err := input(); err != nil {
			return err
		}
		return p.drain(p.run.PartialAggregate(&bufferRows{buffer: rows}, s), out)
	}
}
