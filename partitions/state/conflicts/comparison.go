package conflicts

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/index"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Validator checks whether the objects and key ranges that a transaction has read are unchanged.
type Comparison struct {
	Schema       *schema.Schema
	VisibleState stored.Visible
	Worker       *compute.Worker
	// Ctx cancels the validation. It is nil on the apply goroutine.
	Ctx context.Context
	// Touched returns the index of the last log entry that changed a table.
	Touched  func(object.TableID) (uint64, error)
	Programs *compute.Cache
	// Objects and Bytes are the remaining scan budget. They are ignored if Ctx is set.
	Objects, Bytes int
	// The fields below are used only if Ctx is set. Changes and Departures describe the partition's recent log
	// entries. LookupBytes limits the memory of an index lookup.
	Changes     *ChangeLog
	Departures  *Departures
	LookupBytes int
}

// env returns the environment that work is charged to, or nil on the apply goroutine.
func (c *Comparison) env() *expr.Env {
	if c.Ctx == nil {
		return nil
	}
	c.Worker.Env.Interrupt = c.Ctx
	return &c.Worker.Env
}

// Validate checks a transaction's whole read set against one state.
func (c *Comparison) Compare(p *command.Part) (*command.Vote, error) {
	for i := range p.Tables {
		if _, refusal := c.Schema.Planned(p.Tables[i].Table, p.Tables[i].Schema); refusal != nil {
			return &command.Vote{Refusal: refusal}, nil
		}
	}
	refusal, conflict, err := c.compareEffects(p.Effects)
	if err != nil || refusal != nil || conflict != nil {
		return &command.Vote{Refusal: refusal, Conflict: conflict}, err
	}
	conflict, failure, err := c.CompareRanges(p.Ranges)
	return &command.Vote{Err: failure, Conflict: conflict}, err
}

// ValidateEarlierReads is like Validate, for the reads that a transaction made before the current statement. A
// table that was altered or dropped since is reported as a conflict. A rejection would only cause the statement to
// be replanned, which would not help.
func (c *Comparison) CompareRead(p *command.Part) (*command.Vote, error) {
	for _, t := range p.Tables {
		if _, refusal := c.Schema.Planned(t.Table, t.Schema); refusal != nil && refusal.Reason == command.SchemaOld {
			return &command.Vote{Conflict: &command.Conflict{Table: t.Table}}, nil
		}
	}
	return c.Compare(p)
}

// ValidateRanges returns a conflict for the first range that has changed. The *pgerror.Error is meant for the
// client, and the last result is a storage error.
func (c *Comparison) CompareRanges(ranges []command.Range) (*command.Conflict, *pgerror.Error, error) {
	for i := range ranges {
		r := &ranges[i]
		same, failure, err := c.compareRange(r)
		if failure != nil || err != nil {
			return nil, failure, err
		}
		if !same {
			return &command.Conflict{Table: r.Table}, nil, nil
		}
	}
	return nil, nil, nil
}

// validateRange reports whether a range still contains exactly the objects that the transaction read.
func (c *Comparison) compareRange(r *command.Range) (same bool, failure *pgerror.Error, err error) {
	t := c.Schema.Tables[r.Table]
	if t == nil {
		return false, nil, nil
	}
	if r.Home {
		if home, err := c.Schema.HasAll(c.env(), c.VisibleState.Reader, t, r.Spans); err != nil || !home {
			return false, nil, err
		}
	}
	// Each object that was read was either stored by a log entry up to Print.Index, or came from a staged effect or
	// an outgoing move. The shortcuts below apply only if the current state has no such extra layers.
	if c.VisibleState.Plain() {
		if c.Ctx != nil && c.Changes.untouched(r.Print.Index, r.Spans) { // not usable in Apply: replicas' change logs differ
			return true, nil, nil
		}
		if touched, err := c.Touched(r.Table); err != nil || touched <= r.Print.Index {
			return err == nil, nil, err
		}
	}
	if c.Ctx != nil {
		if left, err := c.departed(r); err != nil || left {
			return false, nil, err
		}
		loan, err := c.Programs.Borrow(c.Ctx, r.Program)
		if err != nil {
			if failure := pgerror.As(err); failure != nil {
				return false, failure, nil
			}
			return false, nil, err
		}
		defer loan.Return()
	}
	prog, failure := c.Programs.Get(r.Program)
	if failure == nil {
		failure = c.Worker.Start(c.Programs, &r.Context, t.Width)
	}
	if failure != nil {
		return false, failure, nil
	}
	defer c.Worker.Release()
	if c.Ctx == nil {
		c.Worker.Env.LimitWork(compute.CommandWork)
	} else {
		if err := indexes.Narrow(c.env(), &c.VisibleState.State, t, r.Lookup, prog, nil, c.LookupBytes); err != nil {
			return false, nil, err
		}
		defer c.VisibleState.Widen()
	}
	of := compared{r: r, t: t, prog: prog, needed: prog.Needed}
	if r.Lookup != nil && r.Lookup.Exact {
		at := slices.IndexFunc(t.Indexes, func(n *index.Index) bool { return n.OID == r.Lookup.Index })
		if at < 0 {
			return false, nil, nil
		}
		of.exact, of.needed = t.Indexes[at], of.needed.Union(t.Indexes[at].Columns)
	}
	var found Fingerprint
	complete, err := command.AllSpans(c.env(), r.Spans, r.Table, func(s command.Span) (complete bool, err error) {
		complete, failure, err = c.compareSpan(&of, s, &found)
		return complete, err
	})
	return complete && found.Equals(r.Print), failure, err
}

// rangeValidation holds the state for validating one range.
type compared struct {
	r      *command.Range
	t      *schema.Table
	prog   *compute.Program
	exact  *index.Index // the index of the range's lookup, if the lookup is Exact
	needed datum.Columns
}

// accepts reports whether an object matches the range's filter and exact index lookup.
func (c *Comparison) accepts(of *compared, id object.ID, r objects.Record) (bool, error) {
	if err := of.t.Decode(c.Worker, r, c.Worker.Row, of.needed, c.Schema.Partition); err != nil {
		return false, err
	}
	if of.exact != nil && !indexes.Entered(of.exact, of.r.Lookup, id, &c.Worker.Env) {
		return false, nil
	}
	return c.Worker.Holds(of.prog.Filter)
}

// fingerprintSpan adds the matching objects of a span to found. complete is false if there are more objects than
// the transaction read, or if the scan budget runs out.
func (c *Comparison) compareSpan(of *compared, s command.Span, found *Fingerprint) (complete bool, failure *pgerror.Error, err error) {
	w, err := c.VisibleState.Walk(s, false)
	if err != nil {
		return false, nil, err
	}
	defer func() {
		if closeErr := w.Close(); err == nil {
			err = closeErr
		}
	}()
	for {
		ok, err := w.Next()
		if err != nil || !ok {
			return err == nil, nil, err
		}
		if found.count > of.r.Print.Count {
			return false, nil, nil
		}
		if c.Ctx == nil {
			c.Objects, c.Bytes = c.Objects-1, c.Bytes-len(w.Record.Row)
			if c.Objects < 0 || c.Bytes < 0 {
				return false, nil, nil
			}
		} else if err := c.Worker.Env.Spend(compute.RowWork + int64(len(w.Record.Row))); err != nil {
			return false, nil, err
		}
		if (of.prog.Filter != nil || of.exact != nil) && !of.prog.Unsteady {
			accepted, err := c.accepts(of, object.ID(w.ID), w.Record)
			if err != nil && c.Ctx != nil && c.Ctx.Err() != nil {
				return false, nil, c.Ctx.Err()
			}
			if e := pgerror.As(err); e != nil && e.Code == pgerror.ProgramLimitExceeded {
				return false, e, nil
			}
			if !Counts(accepted, err) {
				if err != nil {
					return false, nil, nil
				}
				continue
			}
		}
		found.Add(w.ID, w.Record.Revision)
	}
}

// validateObjects checks that objects still have the revisions that the transaction read.
func (c *Comparison) compareEffects(effects []command.Effect) (*command.Refusal, *command.Conflict, error) {
	var refusal *command.Refusal
	var conflict *command.Conflict
	for i := range effects {
		e := &effects[i]
		r, found, err := c.VisibleState.Object(e.ID)
		if err != nil {
			return nil, nil, err
		}
		if !found {
			st, where, err := c.standing(&e.Target)
			if err != nil {
				return nil, nil, err
			}
			refusal = schema.Refuse(refusal, st, e.ID, where)
			if st != schema.Owned {
				continue
			}
		}
		same := found && r.Revision == e.Revision || !found && e.Revision == 0
		if found && !same {
			if same, err = SameUse(c.Schema.Tables[e.ID.Table()], c.Worker, r.Row, e.Used); err != nil {
				return nil, nil, err
			}
		}
		if !same && conflict == nil {
			conflict = &command.Conflict{ID: e.ID, Table: e.ID.Table()}
		}
		if env := c.env(); env != nil {
			if err := env.Spend(compute.RowWork + int64(len(r.Row))); err != nil {
				return nil, nil, err
			}
		}
	}
	if refusal != nil {
		conflict = nil
	}
	return refusal, conflict, nil
}

// ownership decides whether the partition owns an id for which it has no object. The sender does not check with the
// oracle after a validation. As in a Prepare, a location version below the floor is therefore not trusted.
func (c *Comparison) standing(target *command.Target) (schema.Standing, object.Location, error) {
	t := c.Schema.Tables[target.ID.Table()]
	if t == nil {
		return schema.Owned, object.Location{}, nil
	}
	return c.Schema.StandAbsent(t, &c.VisibleState, target, true)
}

// InReadSet reports whether an object belongs to the read set of a range read, given the result of its filter. An
// object on which the filter fails is included, because the client sees the error.
func Counts(accepted bool, err error) bool {
	return accepted || err != nil && pgerror.As(err) != nil
}
