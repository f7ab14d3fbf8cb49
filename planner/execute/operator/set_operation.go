package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// unionRows returns the rows of each input in turn.
type unionRows struct {
	inputs []Rows
}

// Concat returns a stream of the rows of each input in turn. The stream closes its inputs.
func Concat(inputs ...Rows) Rows { return &unionRows{inputs: inputs} }

// Next implements Rows.
func (r *unionRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for len(r.inputs) > 0 {
		row, ok, err := r.inputs[0].Next(ctx)
		if ok || err != nil {
			return row, ok, err
		}
		r.inputs[0].Close()
		r.inputs = r.inputs[1:]
	}
	return nil, false, nil
}

// Close implements Rows.
func (r *unionRows) Close() {
	for _, input := range r.inputs {
		input.Close()
	}
	r.inputs = nil
}

func (r *Runtime) openSetOperation(s *plan.SetOperation) (Rows, error) {
	left, err := r.Open(s.Left)
	if err != nil {
		return nil, err
	}
	right, err := r.openWhenRead(s.Right)
	if err != nil {
		left.Close()
		return nil, err
	}
	if s.Op != plan.Union {
		e := &setOpRows{run: r, plan: s, left: left, right: right, memory: r.Memory(s.Op.String()), spiller: hashSpiller{run: r}}
		e.known = hashTable{run: r, memory: &e.memory, keys: s.Width()}
		return e, nil
	}
	if s.Order != nil && !s.Sequential {
		return r.Merge([]Rows{left, right}, s.Order), nil
	}
	both := Concat(left, right)
	if s.All {
		return both, nil
	}
	return r.distinct(both, s.Width(), "UNION"), nil
}
