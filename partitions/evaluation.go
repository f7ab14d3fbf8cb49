package partitions

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

const (
	// What is computed beside the log is one command up to so many changes and bytes. What is more is
	// staged, and carried out, in commands of stagedChanges at most: each takes a few milliseconds, and
	// others' go between.
	entryChanges  = 4096
	entryBytes    = 1 << 20
	stagedChanges = 256
	// evaluatedBytes bounds what an evaluation keeps before it stages that.
	evaluatedBytes = 16 << 20
	// optimisticRounds is how often a command is evaluated anew because something has changed
	// before who would change more has to wait.
	optimisticRounds = 3
	// hastyWait is for how long one that must not wait for locks waits for what was let in before
	// it, and abortTime how long it may take to give up what was staged.
	hastyWait = 100 * time.Millisecond
	abortTime = 5 * time.Second
	// lockedSpans bounds the ranges of one table that a command locks in the log, where each is compared with all that
	// others want of the table. More are locked with what is between them.
	lockedSpans = 16
	// manyCompared are the objects of a part from which on it pays that the leader compares them for all replicas.
	manyCompared = 64
)

// evaluation is a command whose cost has no known bound: the partition's leader evaluates it beside the
// log, where it can be cancelled and holds nobody up, and proposes what it changes. That is let into the
// log if nothing has changed that it rests on; else what has changed is evaluated again.
type evaluation struct {
	r     *replica
	body  command.Body
	write *command.Write // of body; nil: it has Ranges only
	part  command.Part   // of body; of a Write: empty
	// compared are those of its effects that the leader compares for all replicas; see comparesMany.
	compared []command.Effect
	reads    *readSet
	locks    []command.Range // that its commands lock
	seed     uint64
	room     int           // how many changes it may have; 0: it is staged
	wait     time.Duration // for how long it may wait for others; 0: as long as its sender does

	changes []change // ascending by id, where the Write is over spans
	bytes   int
	left    []command.Span // not evaluated yet, for want of room
	result  command.Result // without the rows of changes
	rows    [][]byte       // of changes that are staged
	staged  bool

	held     memory.Hold // for what is evaluated
	returned int64       // bytes of rows
}

// change is what is done to an object, and the row of RETURNING for it.
type change struct {
	effect command.Effect
	row    []byte
	bytes  int // that it counts for, entries of indexes included
}

// comparesMany reports whether one of so many commands of an entry has many objects that the leader can compare for all replicas. Its
// transaction has to end in that entry, as it locks nothing that has left the command.
func comparesMany(body command.Body, commands int) bool {
	b, ok := body.(*command.Prepare)
	if !ok || len(b.Part.Effects) < manyCompared || len(b.Participants) != commands || b.More || b.Continues || b.Placed || len(b.Part.Writes)+len(b.Loaded) > 0 {
		return false
	}
	n := 0
	for i := range b.Part.Effects {
		if onlyCompared(&b.Part.Effects[i]) {
			n++
		}
	}
	return n >= manyCompared
}

// onlyCompared reports whether a replica would look an effect's object up for nothing but to compare it.
func onlyCompared(e *command.Effect) bool { return e.Kind == command.EffectNone || e.Revision == 0 }

// takeCompared makes compared. What exists and is not written leaves the part; of absent objects the log still decides whose they are.
func (v *evaluation) takeCompared() (ids []object.ID) {
	all := v.part.Effects
	v.compared, v.part.Effects, ids = make([]command.Effect, 0, len(all)), nil, make([]object.ID, 0, len(all))
	for i := range all {
		e := &all[i]
		if onlyCompared(e) {
			v.compared, ids = append(v.compared, command.Effect{Target: e.Target, Revision: e.Revision, Used: e.Used}), append(ids, e.ID)
		}
		if e.Kind != command.EffectNone || e.Revision == 0 {
			v.part.Effects = append(v.part.Effects, *e)
		}
	}
	return ids
}

// newEvaluation begins that of one of so many commands of an entry.
func newEvaluation(ctx context.Context, r *replica, body command.Body, commands int) (*evaluation, error) {
	v := &evaluation{r: r, body: body, held: r.cfg.hold()}
	switch b := body.(type) {
	case *command.Write:
		v.write = b
	case *command.Prepare:
		v.part = b.Part
		if len(b.Part.Writes) > 0 {
			v.write = b.Part.Writes[0]
		}
		if len(b.Part.Writes) > 1 || v.write != nil && len(b.Part.Effects) > 0 {
			return nil, pgerror.New(pgerror.InternalError, "several writes of one command that have to be evaluated")
		}
		if !b.Wait {
			v.wait = hastyWait
		} else if b.Participants[0] != r.id || b.Continues { // it holds locks
			v.wait = orderedTime
		}
	}
	if b, ok := body.(*command.Prepare); !ok || commands > 1 || len(b.Participants) == 1 && !b.More && !b.Continues {
		v.room = v.atOnce(commands)
	}
	var objects []object.ID
	if comparesMany(body, commands) {
		objects = v.takeCompared()
	}
	ranges := v.part.Ranges
	if v.write != nil {
		v.seed = v.write.Context.Seed
		ranges = append(slices.Clip(ranges), command.Range{Table: v.write.Table, Spans: v.write.Spans})
		for i := range v.write.Targets {
			objects = append(objects, v.write.Targets[i].ID)
		}
	}
	set, err := command.SpansOf(ctx, ranges)
	if err != nil {
		return nil, err
	}
	r.inheritQueue()
	v.reads, v.locks = r.admission.read(r.id, objects, set), rangeLocks(set)
	return v, nil
}

// rangeLocks are few ranges for each table that have all of a set.
func rangeLocks(set command.SpanSet) (ranges []command.Range) {
	for len(set) > 0 {
		table, n := set[0].Start.Table(), 1
		for n < len(set) && set[n].Start.Table() == table {
			n++
		}
		ranges, set = append(ranges, command.Range{Table: table, Spans: set[:n].Cover(lockedSpans)}), set[n:]
	}
	return ranges
}

// atOnce is how many changes the evaluation of one of several commands of an entry may have.
func (v *evaluation) atOnce(commands int) int {
	n := entryChanges
	if v.write != nil {
		n = min(n, v.r.machine.AtOnce(v.write.Table))
	}
	return max(n/commands, 1)
}

func (v *evaluation) close() {
	v.reads.close()
	release(&v.held)
}

func (v *evaluation) hasty() bool { return v.wait == hastyWait }

// run evaluates what has changed since the last time; with all everything. A vote that is not
// yes is the answer to the command.
func (v *evaluation) run(ctx context.Context, all bool) (*command.Vote, error) {
	waiting, cancel := ctx, context.CancelFunc(func() {})
	if v.wait > 0 {
		waiting, cancel = context.WithTimeout(ctx, v.wait)
	}
	changed, whole, err := v.reads.takeChanges(waiting)
	cancel()
	switch {
	case err != nil && ctx.Err() == nil:
		return refusedVote(command.Locked), nil
	case err != nil:
		return nil, err
	case all || whole:
		changed = nil
	case len(changed) == 0:
		return &command.Vote{}, nil
	}
	vote, err := v.compare(ctx, changed)
	switch {
	case err != nil || !vote.Yes() || v.write == nil:
		return vote, err
	case changed != nil && len(v.write.Spans) > 0:
		return v.evaluateAgain(ctx, changed)
	}
	v.changes, v.bytes, v.left, v.result = nil, 0, v.write.Spans, command.Result{}
	v.held.Release()
	return v.evaluate(ctx, false)
}

// compare compares the Ranges that were read, and compared; of nil changes all.
func (v *evaluation) compare(ctx context.Context, changed []object.ID) (*command.Vote, error) {
	part := command.Part{Tables: v.part.Tables, Effects: v.compared}
	if changed != nil {
		part.Effects = nil
		for _, e := range v.compared {
			if _, found := slices.BinarySearch(changed, e.ID); found {
				part.Effects = append(part.Effects, e)
			}
		}
	}
	for _, r := range v.part.Ranges {
		hasChanged := func(s command.Span) bool {
			at, _ := slices.BinarySearch(changed, s.Start)
			return at < len(changed) && changed[at] < s.End
		}
		if changed == nil || slices.ContainsFunc(r.Spans, hasChanged) {
			part.Ranges = append(part.Ranges, r)
		}
	}
	if len(part.Ranges)+len(part.Effects) == 0 {
		return &command.Vote{}, nil
	}
	out, err := v.r.validate(ctx, &command.Validate{Part: part}, false, v.hasty())
	if err != nil {
		return nil, err
	}
	return v.asLocked(&out.Vote), nil
}

// asLocked is a vote that says Locked of what another transaction is about to change, where who
// computes beside the log is told Awaited.
func (v *evaluation) asLocked(vote *command.Vote) *command.Vote {
	if vote != nil && vote.Refusal != nil && vote.Refusal.Reason == command.Awaited && !mayAwait(v.body) {
		return refusedVote(command.Locked)
	}
	return vote
}

func refusedVote(reason command.Reason) *command.Vote {
	return &command.Vote{Refusal: &command.Refusal{Reason: reason}}
}

// evaluateAgain evaluates a Write over spans for some objects in them.
func (v *evaluation) evaluateAgain(ctx context.Context, ids []object.ID) (*command.Vote, error) {
	v.changes = slices.DeleteFunc(v.changes, func(c change) bool {
		_, found := slices.BinarySearch(ids, c.effect.ID)
		if found {
			v.bytes -= c.bytes
			v.result.Affected--
		}
		return found
	})
	left := v.left
	v.left = make([]command.Span, 0, len(ids))
	for _, id := range ids {
		if len(left) == 0 || id < left[0].Start {
			v.left = append(v.left, command.Span{Start: id, End: id + "\x00"})
		}
	}
	for len(v.left) > 0 {
		if vote, err := v.evaluate(ctx, false); err != nil || !vote.Yes() {
			return vote, err
		}
	}
	v.left = left
	slices.SortFunc(v.changes, func(a, b change) int { return strings.Compare(string(a.effect.ID), string(b.effect.ID)) })
	return &command.Vote{}, nil
}

// evaluate evaluates the Write over its targets, or over what is left of its spans, as far as there is
// room. locked says that these are locked in the log.
func (v *evaluation) evaluate(ctx context.Context, locked bool) (*command.Vote, error) {
	for {
		w := *v.write
		w.Spans, w.Context.Seed = v.left, v.seed
		v.seed++ // what is random is not to be the same again
		got, err := v.r.evaluateBeside(ctx, &command.Evaluate{Write: &w}, &v.held, v.hasty(), locked)
		if err != nil {
			return nil, err
		}
		if got.Refusal != nil || got.Err != nil || got.Conflict != nil {
			return v.asLocked(&command.Vote{Refusal: got.Refusal, Err: got.Err, Conflict: got.Conflict}), nil
		}
		v.add(got)
		v.left = got.Result.Rest
		switch {
		case len(v.write.Spans) > 0 && v.room > 0 && (len(v.changes) > v.room || v.bytes > entryBytes):
			if _, single := v.body.(*command.Write); single {
				return &command.Vote{}, nil // it has a Rest
			}
			return refusedVote(command.Withdrawn), nil // it takes more than one entry
		case len(v.write.Spans) == 0 && v.room > 0 && len(v.changes) > 1 && v.bytes > entryBytes:
			return refusedVote(command.Withdrawn), nil
		case len(v.left) == 0 || v.bytes+len(v.changes)*reads.ChangeBytes > evaluatedBytes:
			return &command.Vote{}, nil
		}
	}
}

func (v *evaluation) add(got *command.Evaluation) {
	v.result.Affected += got.Result.Affected
	v.result.Absent = got.Result.Absent
	_, single := v.body.(*command.Write)
	each := len(v.write.Spans) > 0 && len(got.Result.Rows) == len(got.Effects)
	if !each {
		v.result.Rows = append(v.result.Rows, got.Result.Rows...)
	}
	keys := got.KeyBytes / max(len(got.Effects), 1)
	for i, e := range got.Effects {
		if single && e.Kind == command.EffectNone {
			continue // the read set tells of it, and nothing is locked for others
		}
		c := change{effect: e}
		if each {
			c.row = got.Result.Rows[i]
		}
		c.bytes = len(e.ID) + len(e.Row) + len(c.row) + keys
		v.bytes += c.bytes
		v.changes = append(v.changes, c)
	}
}

// next is the next command with what was computed: as much as may go into one entry. last says that
// nothing is left then.
func (v *evaluation) next(term uint64) (body *command.Prepare, last bool) {
	n, bytes := 0, 0
	_, single := v.body.(*command.Write)
	whole, most := v.write == nil || single && len(v.write.Spans) == 0 || !single && v.room > 0, stagedChanges
	if single {
		most = v.room
	}
	for n < len(v.changes) && (whole || n == 0 || n < most && bytes < entryBytes) {
		bytes += v.changes[n].bytes
		n++
	}
	last = single || n == len(v.changes) && len(v.left) == 0
	body = &command.Prepare{
		Participants: []object.PartitionID{v.r.id},
		Evaluated:    &command.Evaluated{Term: term, Exclusive: v.staged || !last, Large: last && len(v.rows) > 0, Compared: v.compared != nil},
	}
	if b, ok := v.body.(*command.Prepare); ok {
		e := body.Evaluated
		*body = *b
		body.Evaluated, body.More, body.Continues = e, b.More || !last, b.Continues || v.staged
	} else {
		body.Evaluated.Single = true
	}
	body.Part = command.Part{Tables: v.part.Tables, Effects: v.part.Effects, Ranges: v.locks}
	if v.write == nil {
		return body, true
	}
	body.Part.Tables = []command.TableVersion{{Table: v.write.Table, Schema: v.write.Schema}}
	result := new(command.Result)
	if last {
		*result = v.result
	}
	if single && !whole {
		result.Affected, result.Rest = int64(n), v.left
		if n < len(v.changes) {
			result.Rest = spansFrom(v.write.Spans, v.changes[n].effect.ID)
		}
	}
	for _, c := range v.changes[:n] {
		body.Part.Effects = append(body.Part.Effects, c.effect)
		if c.row != nil {
			result.Rows = append(result.Rows, c.row)
		}
		v.bytes -= c.bytes
	}
	body.Evaluated.Results = []*command.Result{result}
	return body, last
}

// spansFrom is the part of spans that begins with an id.
func spansFrom(spans []command.Span, id object.ID) (rest []command.Span) {
	for _, s := range spans {
		if s.Start = max(s.Start, id); s.Start < s.End {
			rest = append(rest, s)
		}
	}
	return rest
}
