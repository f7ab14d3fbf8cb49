package command

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// openFormats opens a golden file, with short samples for the types that other packages test.
func openFormats(t *testing.T, name string) *formattest.File {
	g := formattest.Open(t, name)
	formattest.Use(g, func(n int) datum.Datum { return datum.NewInt(int64(n)) })
	formattest.Use(g, func(n int) expr.Expr { return expr.NewParam(n, datum.Bool) })
	formattest.Use(g, func(int) pgerror.Error { return pgerror.Error{Code: pgerror.InternalError} })
	formattest.Use(g, func(n int) catalog.Table {
		return catalog.Table{ID: object.TableID(n), OID: 1, Schema: 2, Columns: []catalog.Column{{Type: datum.Int4}}, PrimaryKey: []int{0}}
	})
	// Only an effect that writes nothing encodes the columns that were used.
	formattest.Use(g, func(int) EffectKind { return EffectNone })
	formattest.Skip(g, func(l *IndexLookup) []any { return []any{&l.Terms, &l.Rivals} })
	formattest.Skip(g, func(c *EvalContext) []any { return []any{&c.ColocatedKey, &c.OwnRevision} })
	formattest.Skip(g, func(w *Write) []any { return []any{&w.CountsFiltered, &w.NoGrowth, &w.NoWait} })
	formattest.Skip(g, func(r *Result) []any { return []any{&r.Filtered} })
	formattest.Skip(g, func(e *Effect) []any { return []any{&e.Order} })
	formattest.Skip(g, func(c *Change) []any { return []any{&c.Order} })
	return g
}

// message adds a golden entry for a T with every field set.
func message[T any](g *formattest.File, name string, encode func([]byte, *T) []byte, decode func([]byte) (*T, error), edits ...func(*T)) {
	formattest.Binary(g, name, new(formattest.Fill(g, edits...)), formattest.Appender(encode), decode)
}

func logged[T any](g *formattest.File, name string, edits ...func(*T)) {
	body := any(new(formattest.Fill(g, edits...))).(Body)
	formattest.Binary(g, "command: "+name, body, formattest.Appender(AppendBody), DecodeBody)
}

func answered[T any](g *formattest.File, name string, edits ...func(*T)) {
	formattest.Binary[any](g, "outcome: "+name, new(formattest.Fill(g, edits...)), formattest.Appender(AppendOutcome), DecodeOutcome)
}

func uninterrupted[T any](encode func(timeslice.Stopper, []byte, *T) []byte) func([]byte, *T) []byte {
	return func(dst []byte, v *T) []byte { return encode(nil, dst, v) }
}

func TestFormatOfCommands(t *testing.T) {
	g := openFormats(t, "command")
	g.Constants("command kinds", formattest.Names{
		"write": kindWrite, "depart": kindDepart, "arrive": kindArrive, "settle": kindCleanUpMove,
		"install table": kindInstallTable, "drop table": kindDropTable, "install slots": kindInstallSlots,
		"raise floor": kindRaiseVersionFloor, "prepare": kindPrepare, "conclude": kindFinalize, "resolve": kindResolve,
		"withdraw": kindCancelCommand, "arrived": kindArrived, "conclude some": kindFinalizeLimited,
		"withdraw waiting": kindCancelWaiting, "depart groups": kindDepartGroups, "build index": kindBuildIndex,
		"depart rows": kindDepartRows, "depart copy": kindDepartCopy, "arrive spans": kindArriveSpans,
		"discard": kindDiscard, "depart locked": kindDepartLocked, "split slots": kindSplitSlots, "forget results": kindForgetResults,
	})
	g.Constants("flags of a prepare", formattest.Names{
		"waits": prepareWaits, "more": prepareMore, "continues": prepareContinues, "placed": preparePlaced,
		"evaluated": prepareEvaluated, "granted": prepareGranted, "loaded": prepareBulkLoad, "relies": prepareLockDependent,
	})
	g.Constants("write kinds", formattest.Names{"create": Create, "update": Update, "delete": Delete})
	g.Constants("conflict actions", formattest.Names{
		"fails": ConflictFails, "skips": ConflictSkips, "updates": ConflictUpdates,
	})
	g.Constants("effect kinds", formattest.Names{"none": EffectNone, "put": EffectPut, "delete": EffectDelete})
	g.Constants("row lock modes", formattest.Names{
		"for key share": ForKeyShare, "for share": ForShare, "for no key update": ForNoKeyUpdate, "for update": ForUpdate,
	})
	g.Constants("lock modes", formattest.Names{"shared": LockShared, "exclusive": LockExclusive, "loading": LockBulkLoad})
	g.Constants("lock wait policies", formattest.Names{"waits": LockWaits, "fails": LockFails, "skips": LockSkips})
	g.Constants("row locks of version 11", formattest.Names{"for unique check": ForUniqueCheck, "block writes": BlockWrites, "lock only": LockOnly, "waits if exists": LockWaitsIfExists})

	g.Constants("command kinds of version 12", formattest.Names{"retain changes": kindRetainChanges})
	g.Constants("change log of version 13", formattest.Names{"retain by database": kindRetainByDatabase})
	logged[RetainChanges](g, "retain changes by database")
	formattest.Skip(g, func(c *RetainChanges) []any { return []any{&c.ByDatabase, &c.Databases} })
	logged[RetainChanges](g, "retain changes")
	formattest.Binary[Body](g, "command: finalize with timestamps", &Finalize{Commit: []object.TransactionID{{Node: "a"}}, Timestamps: []hlc.Timestamp{800}},
		formattest.Appender(AppendBody), DecodeBody)
	formattest.Skip(g, func(c *Finalize) []any { return []any{&c.Timestamps} })

	g.Constants("bulk loads of version 13", formattest.Names{"reserves range": optionReservesRange})
	logged(g, "prepare that reserves a range", func(p *Prepare) {
		*p = Prepare{Transaction: p.Transaction, Participants: []object.PartitionID{1}, Bulk: BulkPart{ReservesRange: true}}
	})
	formattest.Skip(g, func(p *BulkPart) []any { return []any{&p.ReservesRange} })

	g.Constants("prepare options of version 13", formattest.Names{"revision": optionRevision})
	logged(g, "prepare with a chosen revision", func(p *Prepare) {
		*p = Prepare{Transaction: p.Transaction, Participants: []object.PartitionID{1}, Revision: 1<<62 + 5}
	})
	formattest.Skip(g, func(p *Prepare) []any { return []any{&p.Revision} })

	g.Constants("prepare options of version 12", formattest.Names{"receipt": optionReceipt})
	logged(g, "prepare with a receipt", func(p *Prepare) {
		*p = Prepare{Transaction: p.Transaction, Participants: []object.PartitionID{1}, Receipt: []byte("receipt")}
	})
	formattest.Skip(g, func(p *Prepare) []any { return []any{&p.Receipt} })

	g.Constants("command kinds of version 14", formattest.Names{"depart that omits a stall": kindDepartOmitsStall})
	logged[Depart](g, "depart that omits a stall")
	formattest.Skip(g, func(d *Depart) []any { return []any{&d.OmitsStall} })

	// The recorded name is fixed, although version 12 added bulk writes.
	g.Constants("bulk writes of version 11", formattest.Names{
		"prepare with options": kindPrepareOptions, "defers indexes": optionDefersIndexes, "sparse": optionSparse,
		"locks tables": optionLocksTables, "unlimited": optionUnlimited, "sparse lock": LockSparse,
	})
	logged(g, "prepare with options", func(p *Prepare) {
		*p = Prepare{Transaction: p.Transaction, Participants: []object.PartitionID{1}, Bulk: BulkPart{Sparse: true}, LocksTables: true, Unlimited: true}
	})
	formattest.Skip(g, func(p *BulkPart) []any { return []any{&p.Sparse} })
	formattest.Skip(g, func(p *Prepare) []any { return []any{&p.LocksTables, &p.Unlimited} })

	g.Constants("command kinds of version 10", formattest.Names{"install and build": kindInstallAndBuild, "load index": kindLoadIndex, "prepare that defers indexes": kindPrepareDefersIndexes})
	logged(g, "load index", func(b *LoadIndex) { b.Entries = AppendIndexEntry(nil, []byte("key"), []byte{1}) })
	logged(g, "prepare that defers indexes", func(p *Prepare) {
		*p = Prepare{Transaction: p.Transaction, Participants: []object.PartitionID{1}, Bulk: BulkPart{Spans: p.Bulk.Spans, DefersIndexes: true}}
	})
	formattest.Skip(g, func(p *BulkPart) []any { return []any{&p.DefersIndexes} })

	header := &Command{ID: formattest.Fill[object.CommandID](g), Acknowledged: 300, Body: &RaiseVersionFloor{Floor: 1}}
	formattest.Binary(g, "command header", header, formattest.Appender(AppendCommand), DecodeCommand)
	logged[Write](g, "write")
	logged(g, "plain write", func(w *Write) { *w = Write{Kind: Delete, Conflict: ConflictUpdates, Table: 1} })
	logged(g, "write that counts filtered objects", func(w *Write) { *w = Write{Kind: Delete, Table: 1, CountsFiltered: true} })
	logged(g, "write that must not grow", func(w *Write) { *w = Write{Kind: Update, Table: 1, NoGrowth: true} })
	logged(g, "write that must not wait", func(w *Write) { *w = Write{Kind: Create, Table: 1, NoWait: true} })
	logged[Depart](g, "depart")
	logged(g, "depart without locks", func(d *Depart) { d.Locked, d.CopyOnly = nil, false })
	logged(g, "depart without a row limit", func(d *Depart) { d.Locked, d.CopyOnly, d.Rows = nil, false, 0 })
	logged(g, "depart without spans", func(d *Depart) { d.Locked, d.CopyOnly, d.Rows, d.Spans = nil, false, 0, nil })
	logged[Arrive](g, "arrive")
	logged(g, "plain arrive", func(a *Arrive) { a.Spans, a.Objects = nil, []ArrivingObject{{ID: "id"}} })
	logged[CleanUpMove](g, "settle")
	logged[Discard](g, "discard")
	logged(g, "install table", func(c *InstallTable) { c.BuildsIfEmpty = false })
	logged(g, "install table and build indexes", func(c *InstallTable) { c.BuildsIfEmpty = true })
	logged[DropTable](g, "drop table")
	logged[InstallSlots](g, "install slots")
	logged(g, "split slots", func(s *SplitSlots) { s.Step = SplitBegin })
	g.Constants("steps of a slot split", formattest.Names{"begin": SplitBegin, "copy": SplitCopy, "switch": SplitSwitch, "purge": SplitPurge})
	logged[RaiseVersionFloor](g, "raise floor")
	logged[ForgetResults](g, "forget results")
	logged[BuildIndex](g, "build index")
	g.Constants("command kinds for the sizes of placement groups", formattest.Names{"count groups": kindCountGroups})
	logged[CountGroups](g, "count groups")
	logged(g, "prepare", func(p *Prepare) { p.Evaluated.SingleWrite = false })
	logged(g, "evaluated write", func(p *Prepare) {
		*p = Prepare{
			Participants: []object.PartitionID{1}, Evaluated: &LeaderEvaluation{SingleWrite: true},
			Part: TransactionPart{Effects: []Effect{{Target: Target{ID: "id", Row: []byte{}}, Kind: EffectPut}}},
		}
	})
	logged[Finalize](g, "conclude")
	formattest.Binary[Body](g, "command: prepare with an order",
		&Prepare{Transaction: object.TransactionID{Node: "a", Sequence: 1}, Participants: []object.PartitionID{1},
			Part: TransactionPart{Effects: []Effect{{Target: Target{ID: "id"}, Kind: EffectDelete, Order: 300}}}},
		formattest.Appender(AppendBody), DecodeBody)
	logged(g, "conclude without a limit", func(c *Finalize) { c.Objects = 0 })
	logged[Resolve](g, "resolve")
	logged[CancelCommand](g, "withdraw")
	g.Constants("command kinds for large catalogs", formattest.Names{"table batch": kindTableBatch})
	formattest.Binary[Body](g, "command: table batch", &TableBatch{Commands: []Body{&DropTable{Table: 7}, &DropTable{Table: 300}}},
		formattest.Appender(AppendBody), DecodeBody)
}

func TestFormatOfOutcomes(t *testing.T) {
	g := openFormats(t, "outcome")
	g.Constants("outcome kinds", formattest.Names{
		"result": outcomeResult, "departed": outcomeDeparted, "vote": outcomeVote, "concluded": outcomeFinalizeResult,
		"resolution": outcomeResolution, "assigned": outcomeAssigned, "split": outcomeSplit,
	})
	g.Constants("rejection reasons", formattest.Names{
		"elsewhere": WrongPartition, "awaited": NotArrived, "schema old": SchemaOld, "schema new": SchemaNew, "expired": Expired,
		"busy": Busy, "superseded": Superseded, "locked": Locked, "aborted": Aborted, "withdrawn": Cancelled,
		"outdated": EvaluationStale, "row locked": RowLocked, "unlocked": LocksLost, "apart": GroupsMoving,
		"layout old": LayoutOld,
	})
	g.Constants("copy states", formattest.Names{
		"not copied": NotCopied, "copying": Copying, "catching up": CatchingUp, "caught up": CaughtUp,
		"switched": Switched, "stalled": Stalled,
	})
	g.Constants("transaction states", formattest.Names{
		"unknown": TransactionUnknown, "preparing": TransactionPreparing, "prepared": TransactionPrepared,
		"committed": TransactionCommitted, "aborted": TransactionAborted, "locking": TransactionLocking,
	})
	formattest.Binary[any](g, "outcome: vote with a timestamp", &Vote{Timestamp: 800}, formattest.Appender(AppendOutcome), DecodeOutcome)
	formattest.Binary[any](g, "outcome: resolution with a timestamp", &ResolveResult{State: TransactionPrepared, Timestamp: 800}, formattest.Appender(AppendOutcome), DecodeOutcome)
	formattest.Skip(g, func(v *Vote) []any { return []any{&v.Timestamp} })
	formattest.Skip(g, func(r *ResolveResult) []any { return []any{&r.Timestamp} })
	answered[Result](g, "result")
	answered(g, "plain result", func(r *Result) { *r = Result{Affected: 1} })
	answered(g, "failed result", func(r *Result) { *r = Result{Err: r.Err} })
	answered(g, "result with filtered objects", func(r *Result) { *r = Result{Affected: 1, Filtered: 2} })
	answered[DepartResult](g, "departed")
	answered(g, "plain departed", func(d *DepartResult) { *d = DepartResult{Objects: []DepartedObject{{Gone: true}}} })
	answered[Vote](g, "vote")
	answered[FinalizeResult](g, "concluded")
	answered[ResolveResult](g, "resolution")
	answered[AssignResult](g, "assigned")
	answered(g, "split", func(s *SplitResult) { s.State = SplitCopying })
	g.Constants("states of a slot split", formattest.Names{
		"copying": SplitCopying, "catching up": SplitCatchingUp, "caught up": SplitCaughtUp, "switched": SplitSwitched,
		"handed over": SplitHandedOver, "purging": SplitPurging, "done": SplitDone,
	})
}

func TestFormatOfReads(t *testing.T) {
	g := openFormats(t, "read")
	formattest.Skip(g, func(r *Read) []any { return []any{&r.ReceivedBytes, &r.Trim, &r.Descriptor, &r.Unneeded} })
	formattest.Skip(g, func(e *EvaluateResult) []any { return []any{&e.KeyBytes, &e.Matches} })
	formattest.Skip(g, func(c *ReadChunk) []any { return []any{&c.Matches, &c.Skipped} })
	formattest.Skip(g, func(v *StateView) []any { return []any{&v.MaxMatches, &v.Resume} })
	formattest.Skip(g, func(v *Vote) []any { return []any{&v.Timestamp} })
	message(g, "change request for a database", AppendChangeRequest, DecodeChangeRequest)
	message(g, "change page with databases", AppendChangePage, DecodeChangePage)
	formattest.Skip(g, func(q *ChangeRequest) []any { return []any{&q.Database} })
	formattest.Skip(g, func(s *ChangeLogStatus) []any { return []any{&s.Databases} })
	message(g, "change request", AppendChangeRequest, DecodeChangeRequest)
	message(g, "change page", AppendChangePage, DecodeChangePage)
	formattest.Binary(g, "change page with an order", &ChangePage{Changes: []Change{{Timestamp: 8, ID: "id", New: []byte{1}, Order: 300}}},
		formattest.Appender(AppendChangePage), DecodeChangePage)
	message(g, "read with a descriptor", uninterrupted(AppendRead), DecodeRead, func(r *Read) { *r = Read{Table: 1, Descriptor: []byte("{}")} })
	message(g, "read", uninterrupted(AppendRead), DecodeRead)
	message(g, "plain read", uninterrupted(AppendRead), DecodeRead, func(r *Read) { *r = Read{Table: 1, Limit: -1} })
	// The flags of a StateView show which of its optional parts follow.
	message(g, "read with checks", uninterrupted(AppendRead), DecodeRead, func(r *Read) { *r = Read{View: StateView{Checks: &TransactionPart{}}} })
	message(g, "read with a lock", uninterrupted(AppendRead), DecodeRead, func(r *Read) { *r = Read{View: StateView{Lock: r.View.Lock}} })
	message(g, "read by terms", uninterrupted(AppendRead), DecodeRead, func(r *Read) {
		clause := TermClause{Min: 2, Terms: []Term{{Key: "a", Prefix: true}, {Key: "b", Sufficient: true}}}
		*r = Read{Lookup: &IndexLookup{Index: 3, Terms: []TermLookup{{Index: 3, Clauses: []TermClause{clause}}}}}
	})
	message(g, "read with rival lookups", uninterrupted(AppendRead), DecodeRead, func(r *Read) {
		*r = Read{Lookup: &IndexLookup{Index: 3, Rivals: []Span{TableSpan(4)}}}
	})
	formattest.Binary(g, "read with trimmed rows", &Read{Trim: ReadTrim{After: 1001, Columns: 2}}, formattest.Appender(uninterrupted(AppendRead)), DecodeRead)
	formattest.Binary(g, "read with unneeded rows", &Read{Unneeded: UnneededRows{Offset: 300, AfterInSpan: 2}}, formattest.Appender(uninterrupted(AppendRead)), DecodeRead)
	formattest.Binary(g, "chunk with skipped rows", &ReadChunk{Skipped: 300}, formattest.Appender(AppendChunk), DecodeChunk)
	formattest.Binary(g, "read by a colocated key", &Read{Context: EvalContext{ColocatedKey: 300}}, formattest.Appender(uninterrupted(AppendRead)), DecodeRead)
	formattest.Binary(g, "read with a chosen revision", &Read{Context: EvalContext{OwnRevision: 1<<62 + 5}}, formattest.Appender(uninterrupted(AppendRead)), DecodeRead)
	message(g, "chunk", AppendChunk, DecodeChunk)
	message(g, "plain chunk", AppendChunk, DecodeChunk, func(c *ReadChunk) { *c = ReadChunk{Rows: c.Rows} })
	message(g, "evaluate", uninterrupted(AppendEvaluateRequest), DecodeEvaluateRequest)
	message(g, "evaluation", AppendEvaluateResult, DecodeEvaluateResult, func(e *EvaluateResult) {
		e.Effects[0].Kind, e.Effects[0].Used = EffectPut, UsedColumns{}
	})
	message(g, "validate", uninterrupted(AppendValidateRequest), DecodeValidateRequest)
	message(g, "validation", AppendValidateResult, DecodeValidateResult)
	message(g, "pinned", AppendPinnedSnapshot, DecodePinnedSnapshot)
	message(g, "lock request", AppendLockRequest, DecodeLockRequest)
	message(g, "lock answer", AppendLockResponse, DecodeLockResponse)
	formattest.Binary(g, "cursor", formattest.Fill[Cursor](g), formattest.Appender(AppendCursor), DecodeCursor)
	formattest.Binary(g, "index mismatch", formattest.Fill[IndexMismatch](g), func(m IndexMismatch) []byte { return m.Append(nil) }, DecodeMismatch)

	matches := MatchList{Complete: true, Objects: []object.ID{"id"}, Resume: ResumePoint{Key: "key", Fingerprint: Fingerprint{Count: 1, Sum: 2, Index: 3}}}
	message(g, "read with a partial overlay", uninterrupted(AppendRead), DecodeRead, func(r *Read) { *r = Read{View: StateView{MaxMatches: 300, Resume: matches.Resume}} })
	message(g, "chunk with matches", AppendChunk, DecodeChunk, func(c *ReadChunk) { *c = ReadChunk{Matches: matches} })
	message(g, "evaluation with matches", AppendEvaluateResult, DecodeEvaluateResult, func(e *EvaluateResult) { *e = EvaluateResult{Matches: matches} })

	g.Constants("program parts", formattest.Names{
		"filter": partFilter, "set": partSet, "conflict filter": partConflictFilter, "project": partProject,
		"group by": partGroupBy, "aggregate": partAggregate, "order by": partOrderBy, "key order": partKeyOrder,
		"distinct": partDistinct, "check": partCheck, "beside": partLeaderOnly, "join": partJoin,
	})
	g.Constants("join kinds", formattest.Names{
		"inner join": InnerJoin, "left join": LeftJoin, "full join": FullJoin, "semi join": SemiJoin,
		"anti join": AntiJoin,
	})
	formattest.Use(g, func(int) *expr.Aggregate {
		a, err := expr.NewAggregate("count", true, nil, nil, false, nil)
		if err != nil {
			t.Fatal(err)
		}
		return a
	})
	formattest.Skip(g, func(c *RowCheck) []any { return []any{&c.Cast} })
	program := formattest.Fill(g, func(p *PushdownExpr) {
		p.Checks[0].View, p.Checks[1].Policy = "", "" // a check belongs to a row security policy or a view
		p.Joins[0].Keys, p.Joins[1].Keys = 1, 2
	})
	formattest.Binary(g, "program", &program, EncodePushdownExpr, DecodePushdownExpr)
	casts := PushdownExpr{Checks: []RowCheck{{Cast: true, Cond: program.Filter}}}
	formattest.Binary(g, "program with a cast to a domain", &casts, EncodePushdownExpr, DecodePushdownExpr)
}
