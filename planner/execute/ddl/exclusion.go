package ddl

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
)

// validateExclusion fails if two rows violate x, if that is an exclusion constraint. Writers already enforce it, so one snapshot of
// the table suffices, and no locks are needed.
//
// It sorts the rows by their equality keys and then by a range, and compares each row with the earlier ones that it can still meet.
// That needs no index, which the partitions build only afterwards.
func (dx *executor) validateExclusion(ctx context.Context, t *catalog.Table, x *catalog.Index) error {
	if !x.IsExclusion() {
		return nil
	}
	e, err := globalindex.NewExclusion(t, x)
	if err != nil {
		return err
	}
	sub := dx.step(ctx, stmt.Spec{Settings: dx.Settings, Tx: dx.Tx, Stats: dx.Stats})
	defer sub.Close()
	source, err := sub.scanner.OpenScan(scans.ScanOfColumns(t, x.Reads))
	if err != nil {
		return err
	}
	s := newSweep(x)
	rows := sub.Run.Sort(&exclusionKeys{source, e, sub}, s.order, -1)
	defer rows.Close()
	held := memory.Reservation{Account: dx.Settings.Memory}
	defer held.Release()
	var active [][]datum.Datum
	for {
		row, ok, err := rows.Next(ctx)
		if !ok {
			return err
		}
		active = slices.DeleteFunc(active, func(earlier []datum.Datum) bool { return s.hasPassed(earlier, row) })
		bytes := operator.RowBytes(row)
		for i, earlier := range active {
			conflict, err := e.Conflict(&sub.Env, earlier, row)
			if err := cmp.Or(err, interrupt.Poll(ctx, i)); err != nil {
				return err
			}
			if bytes += operator.RowBytes(earlier); conflict {
				return dx.NoteError(t, e.BuildFailure(earlier, row, sub.Env.Format))
			}
		}
		if len(active) == 0 || !slices.EqualFunc(active[len(active)-1], row, datum.Equal) {
			active = append(active, operator.Clone(row))
		}
		if err := held.Set(ctx, bytes); err != nil {
			return err
		}
	}
}

// sweep is the order in which validateExclusion reads the keys.
type sweep struct {
	order []command.SortKey
	equal int // the number of leading elements of order that are compared for equality
}

func newSweep(x *catalog.Index) (s sweep) {
	rank := func(k command.SortKey) int {
		switch key := &x.Keys[k.Column]; {
		case key.Excludes == "=":
			return 0
		case key.Type.Kind() == datum.KindRange:
			return 1
		}
		return 2
	}
	for i := range x.Keys {
		if s.order = append(s.order, command.SortKey{Column: i}); rank(s.order[i]) == 0 {
			s.equal++
		}
	}
	slices.SortStableFunc(s.order, func(a, b command.SortKey) int { return rank(a) - rank(b) })
	return s
}

// hasPassed reports whether an earlier row can conflict neither with row nor with any later one.
func (s *sweep) hasPassed(earlier, row []datum.Datum) bool {
	for _, k := range s.order[:s.equal] {
		if !datum.Equal(earlier[k.Column], row[k.Column]) {
			return true
		}
	}
	if s.equal == len(s.order) || row[s.order[s.equal].Column].Kind() != datum.KindRange {
		return false
	}
	a, hasValues := earlier[s.order[s.equal].Column].Hull() // empty ranges come first, and neither overlap nor touch any
	b, _ := row[s.order[s.equal].Column].Hull()
	return !hasValues || a.Before(b) && !a.Touches(b)
}

// exclusionKeys turns scanned rows into their keys, and omits the rows to which the constraint does not apply.
type exclusionKeys struct {
	operator.Rows
	e  *globalindex.Exclusion
	dx *executor
}

func (r *exclusionKeys) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		row, ok, err := r.Rows.Next(ctx)
		if !ok {
			return nil, false, err
		}
		r.dx.Settings.Values.Release()
		guard, values, err := r.e.Entry(&r.dx.Env, projection.Expand(r.e.Table, r.e.Def.Reads, row))
		if err != nil {
			return nil, false, err
		}
		if guard != "" {
			return values[:len(r.e.Def.Keys)], true, nil
		}
	}
}
