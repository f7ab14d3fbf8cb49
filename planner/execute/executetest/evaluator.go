package executetest

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// evaluator evaluates the pushed-down expressions of one command.
type evaluator struct {
	w    *FakeCluster
	p    *partition
	t    *catalog.Table
	prog *command.PushdownExpr
	env  expr.Env
}

func (w *FakeCluster) newEvaluator(p *partition, t *catalog.Table, program []byte, c *command.EvalContext) (*evaluator, error) {
	prog, err := command.DecodePushdownExpr(program)
	if err != nil {
		return nil, err
	}
	m := &evaluator{w: w, p: p, t: t, prog: prog}
	m.env = expr.Env{Params: c.Params, Env: sqlfn.Env{Rand: sqlfn.NewRand(c.Seed)}}
	m.env.Format, err = datum.ParseFormat(c.Format)
	return m, err
}

// row decodes an object into its columns, followed by the system columns.
func (m *evaluator) row(o storedObject) ([]datum.Datum, error) {
	n := len(m.t.Columns)
	row := make([]datum.Datum, n+len(catalog.SystemColumns))
	missing := make([]datum.Datum, n)
	for i := range m.t.Columns {
		if b := m.t.Columns[i].Missing; b != nil {
			d, _, err := datum.DecodeDatum(b)
			if err != nil {
				return nil, err
			}
			missing[i] = d
		}
	}
	if err := datum.DecodeRow(o.row, row[:n], nil, missing); err != nil {
		return nil, err
	}
	row[n+catalog.PartitionColumn] = datum.NewInt(int64(m.p.id))
	row[n+catalog.LocationColumn] = datum.NewInt(int64(o.version))
	row[n+catalog.RevisionColumn] = datum.NewInt(int64(o.revision))
	return row, nil
}

func (m *evaluator) passes(cond expr.Expr, row []datum.Datum) (bool, error) {
	if cond == nil {
		return true, nil
	}
	m.env.Row = row
	return expr.EvalFilter(cond, &m.env)
}

func (m *evaluator) project(row []datum.Datum) ([]byte, error) {
	m.env.Row = row
	out := make([]datum.Datum, len(m.prog.Project))
	for i, e := range m.prog.Project {
		v, err := e.Eval(&m.env)
		if err != nil {
			return nil, err
		}
		out[i] = v
	}
	return datum.AppendTuple(nil, out), nil
}

// set applies the SET assignments to a copy of row and checks the new row's constraints. The argument over is the
// input row for the assignments' expressions.
func (m *evaluator) set(over, row []datum.Datum) ([]datum.Datum, error) {
	m.env.Row = over
	out := slices.Clone(row)
	for _, s := range m.prog.Set {
		v, err := s.Value.Eval(&m.env)
		if err != nil {
			return nil, err
		}
		out[s.Column] = v
	}
	m.env.Row = out
	if err := command.CheckRowSecurity(m.prog.Checks, false, &m.env, m.t.Name); err != nil {
		return nil, err
	}
	rules, err := command.NewRowConstraints(m.t)
	if err != nil {
		return nil, err
	}
	rules.OmitRoutines()
	if err := rules.Test(&m.env); err != nil {
		return nil, err
	}
	return out, command.CheckViewOptions(m.prog.Checks, &m.env, m.t)
}

func errorResult(err error) *command.Result {
	if e := pgerror.As(err); e != nil {
		return &command.Result{Err: e}
	}
	return &command.Result{Err: pgerror.New(pgerror.InternalError, "%v", err)}
}

// write executes a command atomically.
func (w *FakeCluster) write(p *partition, cmd *command.Write) *command.Result {
	t, rejection := p.checkSchema(cmd.Table, cmd.Schema)
	if rejection == nil {
		rejection = w.checkOwnership(p, t, cmd.Targets)
	}
	if rejection != nil {
		return &command.Result{Rejection: rejection}
	}
	m, err := w.newEvaluator(p, t, cmd.PushdownExpr, &cmd.Context)
	if err != nil {
		return errorResult(err)
	}
	p.applied++
	before, gone := maps.Clone(p.objects), maps.Clone(p.departed)
	result := &command.Result{}
	if err := m.execute(cmd, result); err != nil {
		p.objects, p.departed = before, gone
		return errorResult(err)
	}
	return result
}

func (m *evaluator) execute(cmd *command.Write, result *command.Result) error {
	if cmd.Spans != nil {
		for _, id := range m.p.within(cmd.Spans, false) {
			if err := m.writeObject(cmd, &command.Target{ID: id}, 0, result); err != nil {
				return err
			}
		}
		return nil
	}
	for i := range cmd.Targets {
		if err := m.writeObject(cmd, &cmd.Targets[i], i, result); err != nil {
			return err
		}
	}
	return nil
}

func (p *partition) within(spans []command.Span, reverse bool) []object.ID {
	var ids []object.ID
	for id := range p.objects {
		for _, s := range spans {
			if id >= s.Start && id < s.End {
				ids = append(ids, id)
				break
			}
		}
	}
	slices.Sort(ids)
	if reverse {
		slices.Reverse(ids)
	}
	return ids
}

func (m *evaluator) writeObject(cmd *command.Write, target *command.Target, i int, result *command.Result) error {
	o, exists := m.p.objects[target.ID]
	if cmd.Kind == command.Create {
		return m.create(cmd, target, o, exists, result)
	}
	if !exists {
		result.Absent = append(result.Absent, i)
		return nil
	}
	row, err := m.row(o)
	if err != nil {
		return err
	}
	if ok, err := m.passes(m.prog.Filter, row); err != nil || !ok {
		return err
	}
	if cmd.Kind == command.Delete {
		delete(m.p.objects, target.ID)
		return m.recordAffected(row, result)
	}
	changed, err := m.set(row, row)
	if err != nil {
		return err
	}
	return m.store(target.ID, changed, row, o.version, result)
}

func (m *evaluator) create(cmd *command.Write, target *command.Target, o storedObject, exists bool, result *command.Result) error {
	excluded, err := m.row(storedObject{row: target.Row})
	if err != nil {
		return err
	}
	if !exists {
		m.env.Row = excluded
		if err := command.CheckViewOptions(m.prog.Checks, &m.env, m.t); err != nil {
			return err
		}
		delete(m.p.departed, target.ID)
		version := target.Version
		return m.store(target.ID, excluded, make([]datum.Datum, len(excluded)), version, result)
	}
	switch cmd.Conflict {
	case command.ConflictFails:
		return command.DuplicateKey(m.t, excluded, m.env.Format)
	case command.ConflictSkips:
		return nil
	}
	row, err := m.row(o)
	if err != nil {
		return err
	}
	both := append(slices.Clone(row), excluded...)
	m.env.Row = both
	if err := command.CheckRowSecurity(m.prog.Checks, true, &m.env, m.t.Name); err != nil {
		return err
	}
	if ok, err := m.passes(m.prog.ConflictFilter, both); err != nil || !ok {
		return err
	}
	changed, err := m.set(both, row)
	if err != nil {
		return err
	}
	return m.store(target.ID, changed, row, o.version, result)
}

func (m *evaluator) store(id object.ID, row, old []datum.Datum, version object.LocationVersion, result *command.Result) error {
	n := len(m.t.Columns)
	o := storedObject{row: datum.AppendRow(nil, row[:n]), version: version, revision: object.NewRevision(m.p.id, m.p.applied, false)}
	m.p.objects[id] = o
	row, err := m.row(o)
	if err != nil {
		return err
	}
	return m.recordAffected(append(row, old...), result)
}

func (m *evaluator) recordAffected(row []datum.Datum, result *command.Result) error {
	result.Affected++
	if len(m.prog.Project) == 0 {
		return nil
	}
	b, err := m.project(row)
	result.Rows = append(result.Rows, b)
	return err
}
