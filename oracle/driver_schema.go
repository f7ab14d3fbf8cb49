package oracle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

const (
	// adoptAtOnce is the number of objects that are given entries in one log entry.
	adoptAtOnce = 1024
	// cleanAtOnce is the number of entries that one log entry removes.
	cleanAtOnce = 1024
	// cleanTables is the number of tables that one log entry looks at for them: a transaction can
	// drop thousands.
	cleanTables = 16
	// tablesAtOnce is the number of tables that a partition is told of at once.
	tablesAtOnce = 32
)

// job does what the job's phase needs and takes it to the next one. Whatever it
// does, another driver may have done before.
func (d *driver) job(j *job) {
	var failure *pgerror.Error
	ok := false
	switch j.Phase {
	case phaseFence:
		ok = d.fence(j)
	case phaseAdopt:
		ok = d.adoptAll(j)
	case phaseVerify:
		failure, ok = d.verify(j)
	case phaseInstall:
		ok = d.install(j)
	case phaseClean:
		ok = d.cleanUp(j)
	}
	if !ok {
		return
	}
	d.retry(fmt.Sprintf("schema change %d", j.ID), d.liveJob(j), func() error {
		_, err := d.propose(d.ctx, &advance{Job: j.ID, From: j.Phase, Err: failure})
		return err
	})
}

// liveJob says whether a job is still in its phase: a task may begin late.
func (d *driver) liveJob(j *job) func() bool {
	return func() bool {
		d.machine.mu.RLock()
		defer d.machine.mu.RUnlock()
		now := d.machine.st.jobs[j.ID]
		return now != nil && now.Phase == j.Phase
	}
}

// fence has all partitions refuse what was planned against older descriptors, and
// waits until no object of a table that will have entries is on its way.
func (d *driver) fence(j *job) bool {
	tables := j.Tables
	if j.Kind == jobAlter {
		tables = []*catalog.Table{d.machine.table(j.Base.ID)}
	}
	if !d.tell("fence", j, slices.Concat(tables, j.Parents), nil) {
		return false
	}
	for j.Adopt {
		changed := d.machine.changed.wait()
		if !d.machine.underWay(j.Base.ID) {
			break
		}
		select {
		case <-changed:
		case <-d.ctx.Done():
			return false
		}
	}
	return true
}

// underWay reports whether objects of a table are being moved or released.
func (m *Machine) underWay(table object.TableID) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, b := range m.st.batches {
		if b.table == table && !b.done {
			return true
		}
	}
	return false
}

// tell gives all partitions descriptors, and has them drop tables. Those of the entries of indexes are among them: a query
// that has given out rows cannot start over for a partition that lacks one.
func (d *driver) tell(what string, j *job, tables, dropped []*catalog.Table) bool {
	return d.everywhere(what, d.liveJob(j), func(p object.PartitionID) error {
		if err := someAtOnce(tables, func(t *catalog.Table) error {
			if t == nil || d.overtaken(t) {
				return nil
			}
			return someAtOnce(append(t.EntryTables(nil), t), func(one *catalog.Table) error {
				_, err := d.execute(p, t.ID, &command.InstallTable{Table: one})
				return err
			})
		}); err != nil {
			return err
		}
		return someAtOnce(dropped, func(t *catalog.Table) error {
			_, err := d.execute(p, 0, &command.DropTable{Table: t.ID})
			return err
		})
	})
}

// someAtOnce calls each for all tables, for some of them side by side: their commands share an entry of the log.
func someAtOnce(tables []*catalog.Table, each func(*catalog.Table) error) error {
	for some := range slices.Chunk(tables, tablesAtOnce) {
		errs := make([]error, len(some))
		var wg sync.WaitGroup
		for i, t := range some {
			wg.Go(func() { errs[i] = each(t) })
		}
		wg.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}

// overtaken reports whether a table has a newer descriptor, or was dropped: then
// partitions need not, or must not, hear of this one.
func (d *driver) overtaken(t *catalog.Table) bool {
	now := d.machine.table(t.ID)
	return now == nil || now.Version > t.Version
}

// install tells all partitions the outcome of a job.
func (d *driver) install(j *job) bool {
	switch j.Kind {
	case jobSlots:
		return d.installSlots(j)
	case jobDrop, jobTruncate:
		return d.tell("drop", j, j.New, j.Tables)
	}
	if j.Kind == jobHold {
		return d.tell("hold", j, j.New, nil)
	}
	return d.tell("install", j, append([]*catalog.Table{j.Table}, j.Parents...), j.Tables)
}

func (d *driver) installSlots(j *job) bool {
	slots := d.machine.slots()
	return d.everywhere("slots", d.liveJob(j), func(p object.PartitionID) error {
		c := &command.InstallSlots{}
		for i, l := range slots {
			c.Version = max(c.Version, l.Version)
			if l.Partition == p {
				c.Slots = append(c.Slots, object.Slot(i))
			}
		}
		_, err := d.execute(p, 0, c)
		return err
	})
}

func (m *Machine) slots() []object.Location {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.slots
}

// cleanUp removes the directory's entries of dropped tables.
func (d *driver) cleanUp(j *job) bool {
	for at := 0; at != allClean; {
		if !d.retry(fmt.Sprintf("clean up after job %d", j.ID), d.liveJob(j), func() error {
			result, err := d.propose(d.ctx, &clean{job: j.ID, limit: cleanAtOnce, from: at, tables: cleanTables})
			if err == nil {
				at = result.(int)
			}
			return err
		}) {
			return false
		}
	}
	return true
}

// whole is the range of all objects of a table.
func whole(t object.TableID) []command.Span {
	return []command.Span{{Start: object.NewID(t, nil), End: object.NewID(t+1, nil)}}
}

// scan reads all objects of a fenced table in one partition, as far as program
// wants them; rows are handed over until it returns false.
func (d *driver) scan(ctx context.Context, p object.PartitionID, t *catalog.Table, program *command.Program, limit int64, rows func(rows [][]byte) (bool, error)) error {
	read := &command.Read{Table: t.ID, Schema: t.Version, Spans: whole(t.ID), Program: command.EncodeProgram(program), Limit: limit}
	chunk, err := d.partitions.Read(ctx, p, read)
	for {
		switch {
		case err != nil:
			return err
		case chunk.Refusal != nil && chunk.Refusal.Reason == command.SchemaNew:
			if _, err = d.execute(p, t.ID, &command.InstallTable{Table: t}); err != nil {
				return err
			}
			return &refused{p, chunk.Refusal}
		case chunk.Refusal != nil:
			return &refused{p, chunk.Refusal}
		case chunk.Err != nil:
			return chunk.Err
		}
		more, err := rows(chunk.Rows)
		if err != nil || !more || chunk.Cursor.IsZero() {
			if !chunk.Cursor.IsZero() {
				d.partitions.CloseCursor(p, chunk.Cursor)
			}
			return err
		}
		chunk, err = d.partitions.Next(ctx, p, chunk.Cursor)
		if err != nil {
			return err
		}
	}
}

// adoptAll gives all objects of a table that was static entries.
func (d *driver) adoptAll(j *job) bool {
	t := d.machine.table(j.Base.ID)
	if t == nil {
		return false
	}
	program := &command.Program{}
	types := t.KeyTypes()
	for i, c := range t.PrimaryKey {
		program.Project = append(program.Project, expr.NewColumn(c, types[i], t.Columns[c].Name))
	}
	return d.everywhere("adopt", d.liveJob(j), func(p object.PartitionID) error {
		c := &adopt{job: j.ID, partition: p}
		flush := func() error {
			if len(c.ids) == 0 {
				return nil
			}
			_, err := d.propose(d.ctx, c)
			c.ids = c.ids[:0]
			return err
		}
		err := d.scan(d.ctx, p, t, program, -1, func(rows [][]byte) (bool, error) {
			for _, row := range rows {
				id, err := idOfRow(t.ID, row, types)
				if err != nil {
					return false, err
				}
				if c.ids = append(c.ids, id); len(c.ids) >= adoptAtOnce {
					if err := flush(); err != nil {
						return false, err
					}
				}
			}
			return true, nil
		})
		if err != nil {
			return err
		}
		return flush()
	})
}

// idOfRow makes an object id of a row that holds its key.
func idOfRow(table object.TableID, row []byte, types []datum.Type) (object.ID, error) {
	values, err := datum.DecodeTuple(row, nil)
	if err != nil {
		return "", err
	}
	if len(values) != len(types) {
		return "", errors.New("oracle: a row of a scan has another width")
	}
	var key []byte
	for i, v := range values {
		if key, err = datum.AppendKey(key, v, types[i]); err != nil {
			return "", err
		}
	}
	return object.NewID(table, key), nil
}

func asPostgres(err error) *pgerror.Error {
	if e := pgerror.As(err); e != nil {
		return e
	}
	return pgerror.New(pgerror.InternalError, "%v", err)
}

// verify looks for objects that the new descriptor does not allow. Its failure is
// the change's. What a constraint computes may take for ever, so this ends with its sender.
func (d *driver) verify(j *job) (failure *pgerror.Error, ok bool) {
	t := d.machine.table(j.Base.ID)
	if t == nil {
		return nil, false
	}
	list, err := command.Violations(t, j.Change)
	if err != nil {
		return asPostgres(err), true
	}
	ctx, stop := d.senders.wait(d.ctx, j.Request)
	defer stop()
	for _, v := range list {
		program := &command.Program{Filter: v.Filter}
		for _, p := range d.machine.partitionIDs() {
			if !d.retry("verify", d.liveJob(j), func() error {
				failure = nil
				err := d.scan(ctx, p, t, program, 1, func(rows [][]byte) (bool, error) {
					if len(rows) > 0 {
						failure = v.Err
						return false, nil
					}
					return true, nil
				})
				if e := pgerror.As(err); e != nil && isDataError(e) {
					failure, err = e, nil
				}
				if errors.Is(context.Cause(ctx), errSenderGone) {
					failure, err = errSenderGone, nil
				}
				return err
			}) {
				return nil, false
			}
			if failure != nil {
				return failure, true
			}
		}
	}
	return nil, true
}

// isDataError reports whether an error came from evaluating an expression over a
// row, so that it would come again: classes 22 and 42, and what limits a program.
func isDataError(e *pgerror.Error) bool {
	switch e.Code[:min(2, len(e.Code))] {
	case "22", "23", "42", "53", "54", "0A":
		return true
	}
	return false
}

// unfence has tables be used again that are fenced for nobody.
func (d *driver) unfence() error {
	found := false
	err := d.group.Read(d.ctx, func() error {
		d.machine.mu.RLock()
		defer d.machine.mu.RUnlock()
		found = len(d.machine.st.forsaken()) > 0
		return nil
	})
	if err == nil && found {
		_, err = d.propose(d.ctx, &unfence{})
	}
	return err
}
