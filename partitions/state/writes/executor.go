package writes

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Executor executes one Write at a time.
type Executor struct {
	buffer  Store
	Schema  *schema.Schema
	Command uint64 // number with which the store tags the objects that this Write changes
	// Revision is the revision given to written objects.
	Revision  object.Revision
	Table     *schema.Table
	Write     *command.Write
	Prog      *compute.DecodedPushdownExpr
	Evaluator *compute.Evaluator
	Result    *command.Result
	Targets   []*BufferedObject // the buffered object for each of Write.Targets
	// Versions holds, for each target, the location version that a create gives the object.
	Versions []object.LocationVersion
	Usage    *ResourceUsage
	ownUsage ResourceUsage // backs Usage unless several Writes share their limits
}

// Begin prepares the executor to run w on the given Store. If it returns a rejection or an error, the Write cannot
// be executed. Otherwise the executor keeps using the evaluator wk, which the caller must release after the Write.
// An Executor may be reused.
func (o *Executor) Begin(w *command.Write, on Store, v *schema.Schema, c *compute.ExprCache, wk *compute.Evaluator) (*command.Rejection, *pgerror.Error) {
	t, rejection := v.TableAtVersion(w.Table, w.Schema, catalog.WriteAccess)
	if rejection == nil {
		rejection = v.CheckCoverage(t, w.Schema, w.Layout, &w.Context)
	}
	if rejection != nil {
		return rejection, nil
	}
	prog, failure := c.Get(w.PushdownExpr)
	if failure == nil {
		failure = Check(w, t, prog)
	}
	if failure == nil {
		failure = wk.Start(c, &w.Context, t.Width)
	}
	if failure != nil {
		return nil, failure
	}
	wk.Env.LimitWork(compute.MaxCommandWork)
	*o = Executor{buffer: on, Schema: v, Table: t, Write: w, Prog: prog, Evaluator: wk, Result: &command.Result{}, Targets: o.Targets[:0]}
	o.Usage = &o.ownUsage
	return nil, nil
}

// Check rejects malformed Writes, which no correct planner sends.
func Check(w *command.Write, t *schema.Table, prog *compute.DecodedPushdownExpr) *pgerror.Error {
	malformed := func(what string) *pgerror.Error {
		return pgerror.New(pgerror.InternalError, "malformed write: %s", what)
	}
	if len(w.Spans) > 0 && (w.Kind == command.Create || len(w.Targets) > 0) {
		return malformed("spans combined with targets or a create")
	}
	for i := range w.Targets {
		if w.Targets[i].ID.Table() != w.Table {
			return malformed("object of another table")
		}
		if w.Kind == command.Create && w.Targets[i].Row == nil {
			return malformed("object without a row")
		}
	}
	for _, s := range prog.Set {
		if s.Column < 0 || s.Column >= t.Columns {
			return malformed("assignment to a column that does not exist")
		}
	}
	return nil
}

// LeavesIndexesUnchanged reports whether the Write is an update of columns that no local index reads.
func (o *Executor) LeavesIndexesUnchanged() bool {
	return o.Write.Kind == command.Update && len(o.Table.Indexes) > 0 &&
		!slices.ContainsFunc(o.Prog.Set, func(s command.Assignment) bool { return o.Table.Indexed.Has(s.Column) })
}

// Run executes the Write on its store. If it returns an error, which may be a StorageFailure, the caller must roll
// back the changes to the store. If the result holds a rejection, nothing was changed.
func (o *Executor) Run() error {
	if len(o.Write.Spans) > 0 {
		return o.runSpans()
	}
	rejection, err := o.checkOwnership()
	if err != nil {
		return StorageError(err)
	}
	if rejection != nil {
		o.Result.Rejection = rejection
		return nil
	}
	for i, c := range o.Targets {
		if err := o.runTarget(i, c); err != nil {
			return err
		}
	}
	return nil
}

// checkOwnership looks up all targets, and rejects the command if the partition does not own one of them.
func (o *Executor) checkOwnership() (*command.Rejection, error) {
	o.Targets = slices.Grow(o.Targets[:0], len(o.Write.Targets))[:len(o.Write.Targets)]
	creating := o.Write.Kind == command.Create
	if creating {
		o.Versions = make([]object.LocationVersion, len(o.Write.Targets))
	}
	var rejection *command.Rejection
	for i := range o.Write.Targets {
		target := &o.Write.Targets[i]
		c, err := o.buffer.Object(target.ID)
		if err != nil {
			return nil, err
		}
		o.Targets[i] = c
		if c.Present {
			continue
		}
		st, where, version, err := o.Schema.ResolveOwnership(o.Table, o.buffer, target, creating)
		if err == nil {
			st, err = o.Table.ConfirmOwnership(st, o.buffer, target)
		}
		if err != nil {
			return nil, err
		}
		if creating {
			o.Versions[i] = version
		}
		rejection = schema.AddToRejection(rejection, st, target.ID, where)
	}
	return rejection, nil
}

func (o *Executor) runTarget(i int, c *BufferedObject) error {
	if o.Write.Kind == command.Create {
		return o.create(i, c)
	}
	if !c.Present {
		if c.Command != o.Command { // otherwise a duplicate target that this command has deleted
			o.Result.Absent = append(o.Result.Absent, i)
		}
		return nil
	}
	if c.Command == o.Command {
		return nil // duplicate target: a statement changes an object only once
	}
	return o.updateOrDelete(c)
}

// updateOrDelete updates or deletes an existing object if it passes the filter.
func (o *Executor) updateOrDelete(c *BufferedObject) error {
	w := o.Evaluator
	w.Env.Row = w.Row
	if o.Write.Kind == command.Update {
		if err := o.buffer.Load(c); err != nil {
			return StorageError(err)
		}
		if err := o.decode(c.Record); err != nil {
			return err
		}
	} else if err := o.decodeNeeded(c); err != nil {
		return err
	}
	ok, err := w.Holds(o.Prog.Filter)
	if err != nil || !ok {
		return err
	}
	if o.Write.Kind == command.Update {
		return o.update(c)
	}
	if err := o.evalReturning(); err != nil {
		return err
	}
	o.countChange(c.ID, c.Record.RowBytes(), 0)
	version := c.Record.Version
	o.buffer.Remove(c)
	if version > 0 && !o.Table.Desc.Grouped() && !o.Schema.IsHome(o.Table, c.ID) {
		return StorageError(o.buffer.Mark(c.ID, stored.Marker{Kind: stored.Vacant, Version: version}))
	}
	return nil
}

// decodeNeeded decodes the columns that the expressions read from an object that is being deleted. It loads the
// complete row only if those columns are not in the loaded prefix.
func (o *Executor) decodeNeeded(c *BufferedObject) error {
	row, needed := o.Evaluator.Row, o.Prog.Needed
	err := o.Table.Decode(o.Evaluator, c.Record, row, needed, o.Schema.Partition)
	if err == nil || c.Record.OmittedBytes == 0 {
		return err
	}
	if err := o.buffer.Load(c); err != nil {
		return StorageError(err)
	}
	return o.Table.Decode(o.Evaluator, c.Record, row, needed, o.Schema.Partition)
}

// update evaluates the SET expressions on Env.Row and writes the new row. Env.Row holds the object's row, followed
// by EXCLUDED for ON CONFLICT DO UPDATE.
func (o *Executor) update(c *BufferedObject) error {
	w := o.Evaluator
	w.Values = w.Values[:0]
	for i := range o.Prog.Set {
		v, err := o.Prog.Set[i].Value.Eval(&w.Env)
		if err != nil {
			return err
		}
		w.Values = append(w.Values, v)
	}
	for i := range o.Prog.Set {
		column := o.Prog.Set[i].Column
		if !o.Table.IsKey(column) || w.Values[i].IsNull() && o.Table.Desc.Columns[column].NotNull {
			continue // a NULL in a key column is reported by the NOT NULL constraint
		}
		if w.Values[i].IsNull() || !datum.Equal(w.Values[i], w.Env.Row[column]) {
			return pgerror.NotSupported("an update of the primary key")
		}
	}
	w.Env.Row = w.Env.Row[:o.Table.Width]
	if o.returnsOld() {
		w.Env.Row = w.WithOld(w.Env.Row, w.Env.Row)
	}
	for i := range o.Prog.Set {
		w.Env.Row[o.Prog.Set[i].Column] = w.Values[i]
	}
	return o.writeUpdatedRow(c, c.Record.Version)
}

// returnsOld reports whether RETURNING refers to the old row.
func (o *Executor) returnsOld() bool { return o.Prog.MaxProjectedColumn >= o.Table.Width }

// writeUpdatedRow checks the constraints on Env.Row, writes it as the object's new row, and evaluates RETURNING.
func (o *Executor) writeUpdatedRow(c *BufferedObject, version object.LocationVersion) error {
	w := o.Evaluator
	if err := command.CheckRowSecurity(o.Prog.Checks, false, &w.Env, o.Table.Desc.Name); err != nil {
		return err
	}
	if err := o.checkConstraints(c.Record, o.Prog.Checks); err != nil {
		return err
	}
	into := w.Out[:0]
	large := c.Present && len(c.Record.Row) >= storage.LargeValue
	if large {
		into = make([]byte, 0, len(c.Record.Row)+rowGrowth) // encode into the final buffer to avoid copying a large row
	}
	row, err := command.AppendRow(w.Env.Interrupt, into, w.Env.Row[:o.Table.Columns])
	if err != nil {
		return err
	}
	if len(row) > command.MaxRowBytes {
		return command.RowTooBig(len(row))
	}
	if err := o.buffer.Reserve(len(row)); err != nil {
		return err
	}
	if !large {
		w.Out = row
		row = o.buffer.Clone(row)
	}
	return o.putRow(c, objects.Record{Version: version, Revision: o.Revision, Row: row})
}

const (
	// minPartialDecodeBytes is the minimum size of a row that is decoded partially. In such a row, only the columns
	// that the Write's expressions and the table's constraints read are decoded.
	minPartialDecodeBytes = 16 << 10
	// rowGrowth is the spare capacity allocated for a large row, which covers the growth from a typical update.
	rowGrowth = 4 << 10
)

// decodesPartially reports whether only some columns of r are decoded.
func (o *Executor) decodesPartially(r objects.Record) bool {
	return len(r.Row) >= minPartialDecodeBytes && o.Write.Conflict != command.ConflictUpdates && !o.returnsOld()
}

// decode decodes the record r into the evaluator's Row, in preparation for writing the object. A large row may be
// decoded only partially; see decodesPartially.
func (o *Executor) decode(r objects.Record) error {
	row := o.Evaluator.Row
	if !o.decodesPartially(r) {
		return o.Table.Decode(o.Evaluator, r, row, nil, o.Schema.Partition)
	}
	read := slices.Clone(o.Prog.Read)
	for i, columns := range o.Table.Checked {
		if i == len(read) {
			read = append(read, 0)
		}
		read[i] |= columns
	}
	if err := datum.DecodeRowForUpdate(o.Evaluator, r.Row, row[:o.Table.Columns], read, o.Table.Missing); err != nil {
		return err
	}
	o.Table.SetSystemColumns(row, r, o.Schema.Partition)
	return nil
}

// checkConstraints checks Env.Row against the table's constraints and the view check options in checks. If the
// check fails on a partly decoded row, it is repeated on the full row so that the error shows every column.
func (o *Executor) checkConstraints(of objects.Record, checks []command.RowCheck) error {
	env := &o.Evaluator.Env
	test := func() error {
		if err := o.Table.Rules.Test(env); err != nil {
			return err
		}
		return command.CheckViewOptions(checks, env, o.Table.Desc)
	}
	err := test()
	if err == nil || !o.decodesPartially(of) {
		return err
	}
	whole := make([]datum.Datum, o.Table.Columns)
	if row, big := command.AppendRow(env.Interrupt, nil, env.Row[:o.Table.Columns]); big == nil && datum.DecodeRowWith(o.Evaluator, row, whole, nil, nil) == nil {
		copy(env.Row, whole)
		err = test()
	}
	return err
}

// putRow writes an object whose row, in Env.Row, has passed its checks. It then evaluates RETURNING.
func (o *Executor) putRow(c *BufferedObject, r objects.Record) error {
	if len(r.Row) > command.MaxRowBytes {
		return command.RowTooBig(len(r.Row))
	}
	if o.Write.NoGrowth && (!c.Present || len(r.Row) > c.Record.RowBytes()) {
		return command.GroupFull(o.Table.Desc.Name)
	}
	o.countChange(c.ID, len(r.Row), c.Record.RowBytes())
	o.buffer.Put(c, r)
	o.Table.SetSystemColumns(o.Evaluator.Env.Row, r, o.Schema.Partition)
	return o.evalReturning()
}

func errReturningTooLarge() error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "RETURNING output exceeds %d bytes in one partition", maxReturned)
}

// evalReturning evaluates RETURNING on Env.Row and appends the output to the result.
func (o *Executor) evalReturning() error {
	if len(o.Prog.Project) == 0 {
		return nil
	}
	bytes, err := o.Evaluator.Evaluate(o.Prog.Project)
	if err != nil {
		return err
	}
	if bytes > 2*maxReturned {
		return errReturningTooLarge()
	}
	row, err := o.Evaluator.Encode(bytes)
	if err != nil {
		return err
	}
	if err := o.buffer.Reserve(len(row)); err != nil {
		return err
	}
	o.Usage.returned += len(row)
	if o.Usage.returned > maxReturned {
		return errReturningTooLarge()
	}
	o.Result.Rows = append(o.Result.Rows, slices.Clone(row))
	return nil
}
