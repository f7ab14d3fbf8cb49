package executetest

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// withOverlay returns the partition with a transaction's buffered writes applied on top.
func (p *partition) withOverlay(list []command.OverlayObject) *partition {
	if len(list) == 0 {
		return p
	}
	c := p.clone()
	c.overlayIDs = make(map[object.ID]bool, len(list))
	for _, o := range list {
		c.overlayIDs[o.ID] = true
		if o.Row == nil {
			delete(c.objects, o.ID)
			continue
		}
		c.objects[o.ID] = storedObject{row: o.Row, version: o.Version, revision: p.objects[o.ID].revision}
	}
	return c
}

// clone copies the partition's maps. Immutable values, such as rows and descriptors, are shared.
func (p *partition) clone() *partition {
	c := *p
	c.objects, c.departed, c.arrived = maps.Clone(p.objects), maps.Clone(p.departed), maps.Clone(p.arrived)
	c.tables, c.dropped, c.pastStates = maps.Clone(p.tables), maps.Clone(p.dropped), nil
	return &c
}

// checkRead is like w.check, but validates the transaction's earlier reads, which are sent along with a statement.
// If a table's descriptor has changed since those reads, checkRead returns a conflict, whereas w.check would return
// a rejection.
func (w *FakeCluster) checkRead(p *partition, part *command.TransactionPart) (*command.Rejection, *command.Conflict) {
	for _, t := range part.Tables {
		if _, rejection := p.checkSchema(t.Table, t.Schema); rejection != nil && rejection.Reason == command.SchemaOld {
			return nil, &command.Conflict{Table: t.Table}
		}
	}
	return w.check(p, part)
}

// check validates a transaction's reads against the state of p.
func (w *FakeCluster) check(p *partition, part *command.TransactionPart) (*command.Rejection, *command.Conflict) {
	for _, t := range part.Tables {
		if _, rejection := p.checkSchema(t.Table, t.Schema); rejection != nil {
			return rejection, nil
		}
	}
	var rejection *command.Rejection
	for i := range part.Effects {
		e := &part.Effects[i]
		if r := w.checkOwnership(p, p.tables[e.ID.Table()], []command.Target{e.Target}); r != nil {
			if r.Reason != command.WrongPartition {
				return r, nil
			}
			if rejection == nil {
				rejection = &command.Rejection{Reason: command.WrongPartition}
			}
			rejection.Objects = append(rejection.Objects, r.Objects...)
		}
	}
	if rejection != nil {
		return rejection, nil
	}
	for i := range part.Ranges {
		r := &part.Ranges[i]
		m, err := w.newEvaluator(p, p.tables[r.Table], r.PushdownExpr, &r.Context)
		if err != nil {
			return nil, &command.Conflict{Table: r.Table}
		}
		if r.Home && w.checkHome(p, p.tables[r.Table], r.Spans) != nil {
			return nil, &command.Conflict{Table: r.Table}
		}
		if print := m.fingerprint(r.Spans, false, ""); print.Count != r.Fingerprint.Count || print.Sum != r.Fingerprint.Sum {
			return nil, &command.Conflict{Table: r.Table}
		}
	}
	w.compared += len(part.Effects)
	for i := range part.Effects {
		if e := &part.Effects[i]; !w.unchangedSinceRead(p, p.tables[e.ID.Table()], e) {
			return nil, &command.Conflict{ID: e.ID, Table: e.ID.Table()}
		}
	}
	return nil, nil
}

// Compared returns the number of object validations performed so far.
func (w *FakeCluster) Compared() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.compared
}

// vote validates and applies a transaction's part in p. The caller keeps a copy of p in order to roll back.
func (w *FakeCluster) vote(p *partition, part *command.TransactionPart) *command.Vote {
	rejection, conflict := w.check(p, part)
	for _, cmd := range part.Writes {
		if rejection != nil {
			break
		}
		t, r := p.checkSchema(cmd.Table, cmd.Schema)
		if r == nil {
			r = w.checkOwnership(p, t, cmd.Targets)
		}
		if r == nil && cmd.Home {
			r = w.checkHome(p, t, cmd.Spans)
		}
		if r == nil && w.hasObjectInTransit(p, cmd.Spans) {
			r = &command.Rejection{Reason: command.NotArrived}
		}
		rejection = r
	}
	if rejection != nil {
		return &command.Vote{Rejection: rejection}
	}
	if conflict != nil {
		return &command.Vote{Conflict: conflict}
	}
	p.applied++
	for i := range part.Effects {
		w.apply(p, &part.Effects[i])
	}
	v := &command.Vote{}
	for _, cmd := range part.Writes {
		result := w.write(p, cmd)
		if result.Err != nil {
			return &command.Vote{Err: result.Err}
		}
		v.Results = append(v.Results, result)
	}
	return v
}

// hasObjectInTransit reports whether an object in spans has left p but not yet arrived at its destination. A range
// write would miss that object.
func (w *FakeCluster) hasObjectInTransit(p *partition, spans []command.Span) bool {
	for id, t := range w.transit {
		for _, s := range spans {
			if t.from == p.id && id >= s.Start && id < s.End {
				return true
			}
		}
	}
	return false
}

func (w *FakeCluster) apply(p *partition, e *command.Effect) {
	switch e.Kind {
	case command.EffectDelete:
		delete(p.objects, e.ID)
	case command.EffectPut:
		version := e.Version
		if o, ok := p.objects[e.ID]; ok {
			version = o.version
		}
		delete(p.departed, e.ID)
		p.objects[e.ID] = storedObject{row: e.Row, version: version, revision: object.NewRevision(p.id, p.applied, true)}
	}
}

// Transact executes all parts of a transaction atomically.
func (w *FakeCluster) Transact(ctx context.Context, t *command.Transaction) ([]*command.Vote, error) {
	if err := w.hook("transact", 0); err != nil {
		return nil, err
	}
	if ctx.Err() != nil {
		return nil, pgerror.New(pgerror.SerializationFailure, "not sent")
	}
	if t.BulkLoad != nil {
		var err error
		if t, err = w.withBulkLoad(t); err != nil {
			return nil, err
		}
	}
	var writes []*command.Write
	var ids []object.ID
	for i, s := range t.Parts {
		if s.Grant != (command.LockGrant{}) && w.locks.GrantOf(t.Owner) != s.Grant {
			votes := make([]*command.Vote, len(t.Parts))
			for n := range votes {
				votes[n] = &command.Vote{Rejection: &command.Rejection{Reason: command.Aborted}}
			}
			votes[i].Rejection.Reason = command.LocksLost
			return votes, nil
		}
		writes = append(writes, s.Part.Writes...)
		for i := range s.Part.Effects {
			if s.Part.Effects[i].Kind != command.EffectNone {
				ids = append(ids, s.Part.Effects[i].ID)
			}
		}
	}
	passed, err := w.awaitWriteLocks(ctx, t.Owner, writes, ids)
	if err != nil {
		return nil, err
	}
	defer passed()
	w.mu.Lock()
	votes, yes := make([]*command.Vote, len(t.Parts)), true
	before := make([]*partition, len(t.Parts))
	for i, s := range t.Parts {
		p := w.partition(s.Partition)
		before[i] = p.clone()
		votes[i] = w.vote(p, &s.Part)
		yes = yes && votes[i].Yes()
	}
	for i := len(t.Parts) - 1; i >= 0 && !yes; i-- {
		p := w.partition(t.Parts[i].Partition)
		p.objects, p.departed = before[i].objects, before[i].departed
	}
	w.mu.Unlock()
	if yes {
		w.Unlock(t.Owner)
	}
	if err := w.hook("transacted", 0); err != nil {
		return nil, err
	}
	return votes, nil
}

// withBulkLoad returns a copy of t whose parts also include the objects of its bulk load.
func (w *FakeCluster) withBulkLoad(t *command.Transaction) (*command.Transaction, error) {
	whole := &command.Transaction{Parts: slices.Clone(t.Parts), Owner: t.Owner}
	return whole, t.BulkLoad.Stream(func(parts []command.ParticipantPart) ([]*command.Vote, error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		votes := make([]*command.Vote, len(parts))
		for i, s := range parts {
			votes[i] = &command.Vote{}
			if votes[i].Rejection, votes[i].Conflict = w.check(w.partition(s.Partition), &s.Part); !votes[i].Yes() {
				continue
			}
			to := &whole.Parts[slices.IndexFunc(whole.Parts, func(o command.ParticipantPart) bool { return o.Partition == s.Partition })].Part
			to.Tables, to.Effects = slices.Concat(to.Tables, s.Part.Tables), slices.Concat(to.Effects, s.Part.Effects)
		}
		return votes, nil
	})
}

// AssignAndCreate implements execute.AtomicCreator. Dependencies does not enable it.
func (w *FakeCluster) AssignAndCreate(ctx context.Context, assignments []catalog.LocationAssignment, t *command.Transaction) (object.LocationVersion, []*command.Vote, error) {
	if err := w.hook("found", 0); err != nil {
		return 0, nil, err
	}
	version := w.assignNew(assignments)
	if version == 0 {
		votes := make([]*command.Vote, len(t.Parts))
		for i := range votes {
			votes[i] = &command.Vote{Rejection: &command.Rejection{Reason: command.Aborted}}
		}
		return 0, votes, nil
	}
	for _, s := range t.Parts {
		for i := range s.Part.Writes[0].Targets {
			s.Part.Writes[0].Targets[i].Version = version
		}
	}
	votes, err := w.Transact(ctx, t)
	if err != nil || slices.ContainsFunc(votes, func(v *command.Vote) bool { return !v.Yes() }) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, a := range assignments {
			delete(w.directory, a.ID)
		}
		return 0, votes, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range assignments {
		w.recordPlacement(a.ID, 0, a.Partition, a.Origin)
		w.learn(a.ID, w.directory[a.ID], false)
	}
	return version, votes, nil
}

// assignNew assigns all the locations and returns their version. It assigns none and returns 0 if an id already has
// a location or its partition is not allowed.
func (w *FakeCluster) assignNew(assignments []catalog.LocationAssignment) object.LocationVersion {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range assignments {
		if _, ok := allowed(w.catalog, w.catalog.Tables.Get(a.ID.Table()), a.Partition); !ok || w.directory[a.ID].Partition != 0 {
			return 0
		}
	}
	w.index++
	version := object.LocationVersion(w.index)
	for _, a := range assignments {
		w.directory[a.ID] = object.Location{Partition: a.Partition, Version: version}
	}
	return version
}

// LeadsLocally returns true for partitions with even ids.
func (w *FakeCluster) LeadsLocally(id object.PartitionID) bool { return id%2 == 0 }

// Validate validates a transaction's reads against the current state.
func (w *FakeCluster) Validate(ctx context.Context, id object.PartitionID, v *command.ValidateRequest) (*command.ValidateResult, error) {
	if err := w.hook("validate", id); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	rejection, conflict := w.check(w.partition(id), &v.Part)
	return &command.ValidateResult{
		Vote: command.Vote{Rejection: rejection, Conflict: conflict}, Changes: w.changes(w.partition(id), v.Since),
	}, ctx.Err()
}

// Evaluate computes the effects of a write without applying them.
func (w *FakeCluster) Evaluate(ctx context.Context, id object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	if err := w.hook("evaluate", id); err != nil {
		return nil, err
	}
	locked, err := w.lockTargets(ctx, id, e.View.Lock, e.Write.Targets)
	if err != nil {
		return nil, err
	}
	if locked.Err != nil {
		return &command.EvaluateResult{Err: locked.Err}, nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	out := w.evaluate(w.partition(id), e)
	if e.View.Lock != nil {
		if out.Grant = w.locks.GrantOf(e.View.Lock.Owner); out.Grant == (command.LockGrant{}) {
			out.Grant.Term = 1 // the lock was lost after it was granted
		}
	}
	return out, ctx.Err()
}

func (w *FakeCluster) evaluate(base *partition, e *command.EvaluateRequest) *command.EvaluateResult {
	out := &command.EvaluateResult{}
	if e.View.Checks != nil {
		if out.Rejection, out.Conflict = w.checkRead(base, e.View.Checks); out.Rejection != nil || out.Conflict != nil {
			return out
		}
	}
	out.Changes = w.changes(base, e.View.Since)
	cmd := e.Write
	if cmd.Home {
		if out.Rejection = w.checkHome(base, base.tables[cmd.Table], cmd.Spans); out.Rejection != nil {
			return out
		}
	}
	before := base.withOverlay(e.View.Overlay)
	p := before.clone()
	out.Result = w.write(p, cmd)
	if out.Rejection, out.Err = out.Result.Rejection, out.Result.Err; out.Rejection != nil {
		return out
	}
	ids := before.within(cmd.Spans, false)
	for i := range cmd.Targets {
		ids = append(ids, cmd.Targets[i].ID)
	}
	for _, id := range ids {
		old, existed := before.objects[id]
		now, exists := p.objects[id]
		eff := command.Effect{Target: command.Target{ID: id, Version: max(old.version, now.version)}, Revision: base.objects[id].revision}
		switch {
		case exists && (!existed || string(now.row) != string(old.row) || now.revision != old.revision):
			eff.Kind, eff.Row = command.EffectPut, now.row
		case existed && !exists:
			eff.Kind = command.EffectDelete
		case cmd.Spans != nil:
			continue
		}
		out.Effects = append(out.Effects, eff)
	}
	if cmd.Spans != nil {
		m, err := w.newEvaluator(base, base.tables[cmd.Table], cmd.PushdownExpr, &cmd.Context)
		if err != nil {
			return &command.EvaluateResult{Err: errorResult(err).Err}
		}
		out.Fingerprint = m.fingerprint(cmd.Spans, false, "")
	}
	return out
}
