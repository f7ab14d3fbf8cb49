package conflicts

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Validator checks whether the objects and key ranges that a transaction has read are unchanged.
type Validator struct {
	Schema       *schema.Schema
	VisibleState stored.VisibleState
	Evaluator    *compute.Evaluator
	// Ctx cancels the validation. It is nil on the apply goroutine.
	Ctx context.Context
	// Touched returns the index of the last log entry that changed a table.
	Touched   func(object.TableID) (uint64, error)
	ExprCache *compute.ExprCache
	// Objects and Bytes are the remaining scan budget. They are ignored if Ctx is set.
	Objects, Bytes int
	// The fields below are used only if Ctx is set. Changes and Departures describe the partition's recent log
	// entries. LookupBytes limits the memory of an index lookup.
	Changes     *RecentChanges
	Departures  *DepartureTracker
	LookupBytes int
}

// env returns the environment that work is charged to, or nil on the apply goroutine.
func (c *Validator) env() *expr.Env {
	if c.Ctx == nil {
		return nil
	}
	c.Evaluator.Env.Interrupt = c.Ctx
	return &c.Evaluator.Env
}

// Validate checks a transaction's whole read set against one state.
func (c *Validator) Validate(p *command.TransactionPart) (*command.Vote, error) {
	for i := range p.Tables {
		if _, rejection := c.Schema.TableAtVersion(p.Tables[i].Table, p.Tables[i].Schema, catalog.ReadAccess); rejection != nil {
			return &command.Vote{Rejection: rejection}, nil
		}
	}
	rejection, conflict, err := c.validateObjects(p.Effects)
	if err != nil || rejection != nil || conflict != nil {
		return &command.Vote{Rejection: rejection, Conflict: conflict}, err
	}
	conflict, failure, err := c.ValidateRanges(p.Ranges, p.Tables)
	return &command.Vote{Err: failure, Conflict: conflict}, err
}

// ValidateEarlierReads is like Validate, for the reads that a transaction made before the current statement. If a
// table was altered or dropped after it was read, the result is a conflict instead of a rejection. A rejection would
// only replan the current statement, which cannot fix the earlier reads.
func (c *Validator) ValidateEarlierReads(p *command.TransactionPart) (*command.Vote, error) {
	for _, t := range p.Tables {
		if _, rejection := c.Schema.TableAtVersion(t.Table, t.Schema, catalog.ReadAccess); rejection != nil && rejection.Reason == command.SchemaOld {
			return &command.Vote{Conflict: &command.Conflict{Table: t.Table}}, nil
		}
	}
	return c.Validate(p)
}

// ValidateRanges returns a conflict for the first range that has changed. The *pgerror.Error is meant for the
// client, and the last result is a storage error. tables has the versions with which the ranges were read.
func (c *Validator) ValidateRanges(ranges []command.ReadRange, tables []command.TableVersion) (*command.Conflict, *pgerror.Error, error) {
	for i := range ranges {
		r := &ranges[i]
		same, failure, err := c.validateRange(r, tables)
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
func (c *Validator) validateRange(r *command.ReadRange, tables []command.TableVersion) (same bool, failure *pgerror.Error, err error) {
	t := c.Schema.Tables.Get(r.Table)
	if t == nil || t.LacksColocatedKey(&r.Context) {
		return false, nil, nil
	}
	if since := t.Desc.Compatible.Ranges; since != 0 && // the transaction has not read the range in all partitions of the table
		slices.ContainsFunc(tables, func(v command.TableVersion) bool { return v.Table == r.Table && v.Schema < since }) {
		return false, nil, nil
	}
	if r.Home {
		if home, err := c.Schema.HoldsAllObjects(c.env(), c.VisibleState.Reader, t, r.Spans); err != nil || !home {
			return false, nil, err
		}
	} else if r.Fingerprint.Index < c.Schema.Slots.SplitAt { // the transaction has not read the range in the new partition
		return false, nil, nil
	}
	// The shortcuts below detect changes only to stored objects. The transaction may also have read objects from a
	// layer of staged effects or outgoing moves, in addition to those stored by log entries up to
	// r.Fingerprint.Index. The shortcuts therefore apply only if the current state has no such layers.
	if c.VisibleState.HasNoLayers() {
		if c.Ctx != nil && c.Changes.untouched(r.Fingerprint.Index, r.Spans) { // not usable in Apply: replicas' change logs differ
			return true, nil, nil
		}
		if touched, err := c.Touched(r.Table); err != nil || touched <= r.Fingerprint.Index {
			return err == nil, nil, err
		}
	}
	if c.Ctx != nil {
		if left, err := c.departed(r); err != nil || left {
			return false, nil, err
		}
		loan, err := c.ExprCache.Borrow(c.Ctx, r.PushdownExpr)
		if err != nil {
			if failure := pgerror.As(err); failure != nil {
				return false, failure, nil
			}
			return false, nil, err
		}
		defer loan.Return()
	}
	if i := slices.IndexFunc(tables, func(v command.TableVersion) bool { return v.Table == r.Table }); i >= 0 {
		t = t.AsOf(tables[i].Schema)
	}
	prog, failure := c.ExprCache.Get(r.PushdownExpr)
	if failure == nil {
		failure = c.Evaluator.Start(c.ExprCache, &r.Context, t.Width)
	}
	if failure != nil {
		return false, failure, nil
	}
	defer c.Evaluator.Release()
	if c.Ctx == nil {
		c.Evaluator.Env.LimitWork(compute.MaxCommandWork)
	} else {
		if err := indexes.RestrictScan(c.env(), &c.VisibleState.LayeredView, t, r.Lookup, prog.VolatileFilter, indexes.Options{MaxBytes: c.LookupBytes}); err != nil {
			return false, nil, err
		}
		defer c.VisibleState.ClearRestriction()
	}
	of := rangeValidation{r: r, t: t, prog: prog, needed: prog.Needed}
	if r.Lookup != nil && r.Lookup.Exact {
		at := slices.IndexFunc(t.Indexes, func(n *index.Index) bool { return n.OID == r.Lookup.Index })
		if at < 0 {
			return false, nil, nil
		}
		of.exact, of.needed = t.Indexes[at], of.needed.Union(t.Indexes[at].Columns)
	}
	var found Fingerprint
	complete, err := command.AllSpans(c.env(), r.Spans, r.Table, func(s command.Span) (complete bool, err error) {
		complete, failure, err = c.fingerprintSpan(&of, s, &found)
		return complete, err
	})
	return complete && found.Equals(r.Fingerprint), failure, err
}

// rangeValidation holds the state for validating one range.
type rangeValidation struct {
	r      *command.ReadRange
	t      *schema.Table
	prog   *compute.DecodedPushdownExpr
	exact  *index.Index // the index of the range's lookup, if the lookup is Exact
	needed datum.ColumnSet
}

// accepts reports whether an object matches the range's filter and exact index lookup.
func (c *Validator) accepts(of *rangeValidation, id object.ID, r objects.Record) (bool, error) {
	if err := of.t.Decode(c.Evaluator, r, c.Evaluator.Row, of.needed, c.Schema.Partition); err != nil {
		return false, err
	}
	if of.exact != nil && !indexes.MatchesLookup(of.exact, of.r.Lookup, id, &c.Evaluator.Env) {
		return false, nil
	}
	return c.Evaluator.Holds(of.prog.Filter)
}

// fingerprintSpan adds the matching objects of a span to found. complete is false if there are more objects than
// the transaction read, or if the scan budget runs out.
func (c *Validator) fingerprintSpan(of *rangeValidation, s command.Span, found *Fingerprint) (complete bool, failure *pgerror.Error, err error) {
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
		if found.count > of.r.Fingerprint.Count {
			return false, nil, nil
		}
		if c.Ctx == nil {
			c.Objects, c.Bytes = c.Objects-1, c.Bytes-len(w.Record.Row)
			if c.Objects < 0 || c.Bytes < 0 {
				return false, nil, nil
			}
		} else if err := c.Evaluator.Env.Spend(compute.RowWork + int64(len(w.Record.Row))); err != nil {
			return false, nil, err
		}
		if (of.prog.Filter != nil || of.exact != nil) && !of.prog.VolatileFilter {
			accepted, err := c.accepts(of, object.ID(w.ID), w.Record)
			if err != nil && c.Ctx != nil && c.Ctx.Err() != nil {
				return false, nil, c.Ctx.Err()
			}
			if e := pgerror.As(err); e != nil && e.Code == pgerror.ProgramLimitExceeded {
				return false, e, nil
			}
			if !InReadSet(accepted, err) {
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
func (c *Validator) validateObjects(effects []command.Effect) (*command.Rejection, *command.Conflict, error) {
	var rejection *command.Rejection
	var conflict *command.Conflict
	for i := range effects {
		e := &effects[i]
		r, found, err := c.VisibleState.Object(e.ID)
		if err != nil {
			return nil, nil, err
		}
		if !found {
			st, where, err := c.ownership(&e.Target)
			if err != nil {
				return nil, nil, err
			}
			rejection = schema.AddToRejection(rejection, st, e.ID, where)
			if st != schema.Owned {
				continue
			}
		}
		same := found && r.Revision == e.Revision || !found && e.Revision == 0
		if found && !same {
			if same, err = UsedColumnsUnchanged(c.Schema.Tables.Get(e.ID.Table()), c.Evaluator, r.Row, e.Used); err != nil {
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
	if rejection != nil {
		conflict = nil
	}
	return rejection, conflict, nil
}

// ownership decides whether the partition owns an id for which it has no object. Like a Prepare, it does not trust a
// location whose version is below the version floor. The sender's location may be out of date, and the sender does
// not check it with the oracle after a validation.
func (c *Validator) ownership(target *command.Target) (schema.Ownership, object.Location, error) {
	t := c.Schema.Tables.Get(target.ID.Table())
	if t == nil {
		return schema.Owned, object.Location{}, nil
	}
	return c.Schema.ResolveOwnershipForRead(t, &c.VisibleState, target, true)
}

// InReadSet reports whether an object belongs to the read set of a range read, given the result of evaluating the
// filter on it. If the filter raised an SQL error, the object is included, because the client sees that error.
func InReadSet(accepted bool, err error) bool {
	return accepted || err != nil && pgerror.As(err) != nil
}
