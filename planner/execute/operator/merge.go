package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// mergeRows merges sorted streams. Equal rows are returned in the order of their streams.
type mergeRows struct {
	run       *Runtime
	order     []command.SortKey
	remaining int64       // rows still to return; negative means all
	heads     []mergeHead // a min-heap by row, once begun is set
	begun     bool
	compare   func(a, b datum.Datum) int
}

// Merge merges sorted streams. Equal rows are returned in the order of their streams.
func (r *Runtime) Merge(inputs []Rows, order []command.SortKey) Rows {
	return r.merge(inputs, order, -1)
}

func (r *Runtime) merge(inputs []Rows, order []command.SortKey, limit int64) *mergeRows {
	m := &mergeRows{run: r, order: order, remaining: limit}
	for i, rows := range inputs {
		m.heads = append(m.heads, mergeHead{rows: rows, place: i})
	}
	return m
}

// mergeHead is a stream with its next row.
type mergeHead struct {
	rows  Rows
	place int
	row   []datum.Datum
}

// Next implements Rows.
func (m *mergeRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if m.remaining == 0 {
		return nil, false, nil
	}
	if err := m.run.Env.Spend(RowWork); err != nil {
		return nil, false, err
	}
	if !m.begun {
		if err := m.begin(ctx); err != nil {
			return nil, false, err
		}
	} else if len(m.heads) > 0 { // the previous call returned the top row
		if err := m.advance(ctx, 0); err != nil {
			return nil, false, err
		}
		m.down(0)
	}
	if len(m.heads) == 0 {
		return nil, false, nil
	}
	m.remaining--
	return m.heads[0].row, true, nil
}

func (m *mergeRows) begin(ctx context.Context) error {
	m.begun, m.compare = true, m.run.Env.Compare
	for i := len(m.heads) - 1; i >= 0; i-- {
		if err := m.advance(ctx, i); err != nil {
			return err
		}
	}
	for i := len(m.heads)/2 - 1; i >= 0; i-- {
		m.down(i)
	}
	return nil
}

// advance reads the next row of stream i. If the stream has ended, it is closed and removed.
func (m *mergeRows) advance(ctx context.Context, i int) error {
	h := &m.heads[i]
	row, ok, err := h.rows.Next(ctx)
	if ok {
		h.row = row
		return nil
	}
	h.rows.Close()
	last := len(m.heads) - 1
	m.heads[i] = m.heads[last]
	m.heads = m.heads[:last]
	return err
}

func (m *mergeRows) less(a, b int) bool {
	c := compareBy(m.compare, m.heads[a].row, m.heads[b].row, m.order)
	return c < 0 || c == 0 && m.heads[a].place < m.heads[b].place
}

func (m *mergeRows) down(i int) {
	for {
		smallest := i
		for c := 2*i + 1; c <= 2*i+2 && c < len(m.heads); c++ {
			if m.less(c, smallest) {
				smallest = c
			}
		}
		if smallest == i {
			return
		}
		m.heads[i], m.heads[smallest] = m.heads[smallest], m.heads[i]
		i = smallest
	}
}

// Close implements Rows.
func (m *mergeRows) Close() {
	for i := range m.heads {
		m.heads[i].rows.Close()
	}
	m.heads = nil
}
