package execute

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
)

// Execution is a plan in execution. It belongs to one goroutine; the context of
// each call is for that call.
type Execution struct {
	x        *Executor
	plan     *plan.Plan
	settings *Settings
	tx       *Transaction // nil: none
	// snapshot is what all scans read: the transaction's, or that of a statement with several; nil:
	// each reads the newest state.
	snapshot *KeptSnapshot
	source   *pgcatalog.Source // what all relations of the catalog are computed from; nil until one is read
	began    *catalog.Snapshot // the node's catalog when the statement began
	env      expr.Env
	seed     uint64 // drawn when a program wants random values
	run      operator.Runtime
	rows     operator.Rows // nil where the statement returns none
	affected int64
	given    int64  // rows given out in all
	facts    *facts // own, or those of the execution that it is a step of
	own      facts
	point    *keyRows    // for the first look-up by keys; nil until there is one
	touches  []Touch     // for Trace
	held     memory.Hold // by all stages, until Close
	cascades bool        // it is the action of a foreign key
	refills  bool        // it is a part of a schema change (see refill)
	ended    bool
	outdated bool // a row that it has read without a lock has changed since (plan.Lock, plan.LockRows)
	// wantsOthers says that it will probably lock other rows if it is started over: the first ones that are left.
	wantsOthers bool
	drafts      []draftRead
	failedIn    *catalog.Table // whose write has failed first

	unchecked []uncheckedRows // of the statement's writes, and of what foreign keys have changed
}

// Start begins to execute a plan. A statement that changes something is carried
// out before Start returns; rows are computed as they are pulled, by Next. The
// Execution must be closed, except after an error.
//
// params are the client's parameters, of the types in Plan.Params. settings must
// stay as it is until Close. tx is the transaction that the statement is part of;
// nil: it is a transaction of its own.
func (x *Executor) Start(ctx context.Context, p *plan.Plan, params []datum.Datum, settings *Settings, tx *Transaction) (*Execution, error) {
	e := x.execution(ctx, p, settings, tx)
	e.env.Params, e.began = params, x.deps.Catalog.Catalog()
	if err := e.start(ctx); err != nil {
		e.touches = nil
		e.Close()
		return nil, e.toClient(err)
	}
	return e, nil
}

func (x *Executor) execution(ctx context.Context, p *plan.Plan, settings *Settings, tx *Transaction) *Execution {
	e := spareExecutions.Get().(*Execution)
	e.x, e.plan, e.settings, e.tx, e.held.Account = x, p, settings, tx, settings.Memory
	e.facts = &e.own
	e.env.Interrupt, e.env.Reserve, e.env.Cache, e.env.Turns = ctx, settings.Reserve, &e.held, settings.Turns
	return e
}

// step makes an execution for something that e does on its way. The caller closes it.
func (e *Execution) step(ctx context.Context, tx *Transaction) *Execution {
	sub := e.x.execution(ctx, &plan.Plan{}, e.settings, tx)
	sub.facts = e.facts
	sub.prepare()
	return sub
}

func (e *Execution) start(ctx context.Context) error {
	if err := e.permitted(ctx); err != nil {
		return err
	}
	if e.tx == nil && e.settings.ReadCommitted && e.plan.ReadsAndWrites() {
		return e.aloneReadCommitted(ctx)
	}
	return e.dispatch(ctx)
}

// dispatch enters the statement's transaction, if it has one, and executes or opens the statement.
func (e *Execution) dispatch(ctx context.Context) error {
	if e.tx != nil {
		if err := e.tx.enter(ctx, e.plan, e.settings); err != nil {
			return err
		}
		if len(e.plan.Tables) > 0 {
			if err := e.tx.takeSnapshot(ctx); err != nil {
				return err
			}
			if !ChangesSchema(e.plan.Root) {
				if err := e.tx.install(ctx, e.plan.Tables); err != nil {
					return err
				}
			}
		}
	}
	e.prepare()
	if e.tx == nil && (changesMore(e.plan.Root) || e.plan.ReadsAndWrites() || e.constrained() || e.plan.ByGlobalIndex() && e.settings.MaxStaleness == 0) {
		return e.alone(ctx)
	}
	if err := e.takeSnapshot(ctx); err != nil {
		return err
	}
	if e.tx != nil && e.plan.LocksRows {
		return e.beginLocking(ctx)
	}
	if e.tx != nil && e.writesInSteps() {
		return e.tx.wholly(func() error { return e.begin(ctx) })
	}
	return e.begin(ctx)
}

// writesInSteps reports whether a step of the statement may fail when others have written already.
func (e *Execution) writesInSteps() bool {
	root := e.plan.Executed().Root
	_, modifies := root.(*plan.ModifyRows)
	if n, inserts := root.(*plan.Insert); inserts {
		modifies = n.Updates != nil
	}
	return modifies || e.plan.Changes() || e.constrained() || changesMore(root)
}

// prepare sets up what expressions and stages are computed with.
func (e *Execution) prepare() {
	e.env.Format, e.env.Session = e.settings.Format, e.settings.Session
	e.env.Rand = expr.RandFrom(e.x.cfg.Rand)
	e.run = operator.Runtime{Env: &e.env, Sources: e, Plan: e.plan, Held: &e.held, Values: e.settings.Values, WorkMem: e.settings.workMem(), Disk: e.settings.Disk}
	if len(e.plan.Subqueries) > 0 {
		e.env.Subquery = e.run.Subquery
	}
}

// changesMore reports whether a schema change is more than one change of the catalog. One that reads all rows
// first is: nobody sees it before they are found right, and it can be cancelled without effect. What is built with it
// would be too much for one transaction. So is one that may wait for a name while it has tables: only transactions learn of a deadlock.
func changesMore(root plan.Root) bool {
	switch r := root.(type) {
	case *plan.CreateTable:
		return !r.Exists && slices.ContainsFunc(r.Spec.Table.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Parent != 0 })
	case *plan.Drop:
		return len(r.Altered)+len(r.Reduced)+len(r.Settings) > 0
	case *plan.ChangeDefinitions:
		return r.Relabelled != nil || r.CreatesDatabase() || len(r.Altered)+len(r.Settings) > 0
	case *plan.AlterTable:
		return r.Atomic || !r.Drop.None() || len(r.Altered) > 0 || r.Refill != nil || !r.None && (len(r.Definitions.Set) > 0 || r.Spec.Verifies() && !builds(r.Spec.Table))
	}
	return false
}

// begin computes the hidden parameters, and carries out or opens the statement.
func (e *Execution) begin(ctx context.Context) error {
	if e.plan.Changes() {
		return e.beginAll(ctx)
	}
	if err := e.carryOut(ctx); err != nil {
		return err
	}
	return e.upholdKeys(ctx)
}

func (e *Execution) carryOut(ctx context.Context) error {
	if err := e.hidden(); err != nil {
		return err
	}
	return e.root(ctx, e.plan.Root)
}

// alone executes a statement as a transaction. Where what it has read has changed, or it waits in a circle with
// others, it is started over: its rows are given out when it is committed.
func (e *Execution) alone(ctx context.Context) (err error) {
	e.beginAlone()
	defer func() {
		e.endAlone()
		err = withoutLocks(err)
	}()
	if err := e.begin(ctx); errors.Is(err, errManyEntries) {
		e.endAlone()
		if err := e.takeInstant(ctx); err != nil {
			return err
		}
		return e.begin(ctx)
	} else if err != nil {
		return err
	}
	return e.commitAlone(ctx)
}

// aloneReadCommitted executes a statement as a READ COMMITTED transaction of its own. Unlike alone, it does not validate the rows
// that the statement only read, so concurrent writers cannot starve it. If it loses its locks or is chosen as the victim of a
// deadlock, it is restarted, because the client has seen nothing of it yet.
func (e *Execution) aloneReadCommitted(ctx context.Context) error {
	e.tx = e.x.Begin(TransactionOptions{ReadCommitted: true, Memory: e.settings.Memory, Actor: e.settings.Actor})
	defer e.endAlone()
	err := e.dispatch(ctx)
	if err == nil {
		err = e.commitAlone(ctx)
	}
	if e.tx.failed != nil {
		err = restarts(err)
	}
	return withoutLocks(err)
}

// commitAlone computes the remaining rows of a statement that is a transaction of its own, and commits that transaction.
func (e *Execution) commitAlone(ctx context.Context) error {
	if _, query := e.plan.Root.(*plan.Query); query && !e.plan.Changes() {
		kept, err := e.run.Gather(ctx, e.rows)
		if err != nil {
			return err
		}
		e.rows = kept
	}
	return e.tx.Commit(ctx)
}

// beginAlone gives the statement a transaction of its own; endAlone ends that, unless it was committed.
func (e *Execution) beginAlone() {
	e.tx = e.x.Begin(TransactionOptions{Memory: e.settings.Memory, Actor: e.settings.Actor})
	e.tx.single, e.tx.lockTime = true, e.settings.LockTimeout
}

func (e *Execution) endAlone() {
	if e.tx != nil {
		e.tx.Rollback()
		e.tx = nil
	}
}

// hidden computes the hidden parameters, in their order: a subquery may read those before it.
func (e *Execution) hidden() error {
	if len(e.plan.Hidden) == 0 {
		return nil
	}
	before := len(e.env.Params)
	all := make([]datum.Datum, before+len(e.plan.Hidden))
	copy(all, e.env.Params)
	for i, h := range e.plan.Hidden {
		if h.Expr == nil {
			continue
		}
		e.env.Params = all
		v, err := h.Expr.Eval(&e.env)
		if err != nil {
			return err
		}
		if len(e.plan.Subqueries) > 0 {
			all = slices.Clone(all) // partitions may still have what was sent before
		}
		all[before+i] = v
	}
	e.env.Params = all
	if made := e.settings.Values; made != nil {
		e.held.TakeOver(made) // they are kept as long as the execution
	}
	return nil
}

// wrote notes the table of a write that has failed, and returns its error: that names the table, but not its schema.
func (e *Execution) wrote(t *catalog.Table, err error) error {
	if err != nil && e.failedIn == nil {
		e.failedIn = t
	}
	return err
}

// toClient is an error as the client is told it. Partitions do not know what schemas are called, and name
// public; nor what types are; nor who asks, and show him the row that has failed. Errors about foreign keys are made here, and right.
func (e *Execution) toClient(err error) error {
	err = e.catalog().NameTypes(err)
	failed := pgerror.As(err)
	if failed == nil || failed.Table == "" || failed.Code == pgerror.ForeignKeyViolation {
		return err
	}
	copied := *failed
	for _, t := range e.failedTables(failed.Table) {
		if schema := e.catalog().SchemaByID(t.Schema); schema != nil {
			copied.Schema = schema.Name
		}
		if !mayRead(e.settings.Actor, t, shownColumns(t, failed)) {
			copied.Detail = ""
		}
	}
	if failed.Code == pgerror.WithCheckOptionViolation { // it is about the view
		copied.Schema, copied.Table = "", ""
	}
	return &copied
}

// failedTables returns the tables that an error which names a table without its schema may be about.
func (e *Execution) failedTables(name string) []*catalog.Table {
	if t := e.failedIn; t != nil && t.Name == name {
		return []*catalog.Table{t}
	}
	other := func(t *catalog.Table) bool { return t.Name != name }
	if planned := slices.DeleteFunc(slices.Clone(e.plan.Tables), other); len(planned) > 0 {
		return planned
	}
	// The plan does not list the tables that the actions of foreign keys change.
	return slices.DeleteFunc(slices.Collect(maps.Values(e.catalog().Tables)), other)
}

// shownColumns are those whose values an error about a row of a table may show: of a duplicate key the key's.
func shownColumns(t *catalog.Table, failed *pgerror.Error) (columns []int) {
	if failed.Code == pgerror.UniqueViolation {
		for i := range t.Indexes {
			if t.Indexes[i].Name == failed.Constraint {
				return t.Indexes[i].Reads
			}
		}
		return t.PrimaryKey
	}
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Dropped && !c.Hidden {
			columns = append(columns, i)
		}
	}
	return columns
}

// mayRead reports whether an actor may read columns of every row of a table.
func mayRead(who func() *catalog.Actor, t *catalog.Table, columns []int) bool {
	return who == nil || who().MayRead(t, columns...)
}

// actor returns the role that executes the statement, or nil if privileges are not checked.
func (e *Execution) actor() *catalog.Actor {
	if e.settings.Actor == nil {
		return nil
	}
	return e.settings.Actor()
}

// warnOfFallback tells the client that t's placement policy was not followed. The notice can quote an error of the policy,
// and that can quote any row, so only a role that may read the table gets it in full.
func (e *Execution) warnOfFallback(t *catalog.Table, notice string) {
	if !e.actor().MayReadPlacement(t) {
		notice = fmt.Sprintf("placement policy %q was not followed", t.Placement.Policy)
	}
	e.settings.notice(plan.Notice{Code: pgerror.Warning, Message: notice})
}

// permitted refuses a plan that needs what who executes it is not allowed. What the node has not
// heard of yet may allow it, so the oracle is asked before; or may forbid it, for some seconds.
func (e *Execution) permitted(ctx context.Context) error {
	if len(e.plan.Needs) == 0 || e.settings.Actor == nil {
		return nil
	}
	if ofNode := e.plan.Reads && len(e.plan.Tables) == 0; !ofNode { // ssmr.nodes is read when no oracle answers
		if err := e.x.deps.Catalog.Current(ctx); err != nil {
			return e.x.unasked(ctx, err)
		}
	}
	if e.refusal() == nil {
		return nil
	}
	if err := e.x.deps.Catalog.Refresh(ctx); err != nil {
		return e.x.unasked(ctx, err)
	}
	if refusal := e.refusal(); refusal != nil {
		return refusal
	}
	return nil
}

// refusal is what the plan's needs are refused with by the node's catalog; nil if they are not.
func (e *Execution) refusal() *pgerror.Error {
	actor := e.settings.Actor()
	for i := range e.plan.Needs {
		if err := actor.Refuse(&e.plan.Needs[i]); err != nil {
			return err
		}
	}
	return nil
}

func (e *Execution) root(ctx context.Context, root plan.Root) error {
	if e.tx != nil {
		switch changes := ChangesSchema(root); {
		case !changes && !partTakes(root), changes && e.x.deps.Draft == nil:
			return errInBlock(tagOf(e.plan))
		case changes && e.tx.opts.ReadOnly:
			return errReadOnly(tagOf(e.plan))
		}
	}
	switch r := root.(type) {
	case *plan.Query:
		var err error
		e.rows, err = e.run.Open(r.Stage)
		operator.PassOn(e.rows)
		return err
	case *plan.Insert:
		return e.wrote(r.Table, e.insert(ctx, r))
	case *plan.Modify:
		return e.wrote(r.Table, e.modify(ctx, r))
	case *plan.ModifyRows:
		return e.wrote(r.Table, e.modifyRows(ctx, r))
	case *plan.Move:
		return e.move(ctx, r)
	case *plan.Explain:
		return e.explain(ctx, r)
	case *plan.CreateTable:
		return e.createTable(ctx, r)
	case *plan.Drop:
		return e.drop(ctx, r)
	case *plan.ChangeSchema:
		return e.changeSchema(ctx, r)
	case *plan.ChangeEntries:
		return e.changeEntries(ctx, r)
	case *plan.Truncate:
		return e.truncate(ctx, r)
	case *plan.LockTable:
		return e.lockTable(ctx, r)
	case *plan.AlterTable:
		return e.alterTable(ctx, r)
	case *plan.ChangeDefinitions:
		if r.CreatesDatabase() {
			return e.createDatabase(ctx, r)
		}
		return e.changeDefinitions(ctx, r)
	case *plan.ChangePolicy:
		return e.changePolicy(ctx, r)
	case *plan.ChangePartition:
		return e.changePartition(ctx, r)
	case *plan.ChangeRoles:
		return e.changeRoles(ctx, r)
	case *plan.Grant:
		return e.grant(ctx, r)
	}
	return internalError("cannot execute %T", root)
}

// tagOf is the tag of a plan, or of the one that it explains.
func tagOf(p *plan.Plan) string {
	if x, ok := p.Root.(*plan.Explain); ok {
		return tagOf(x.Plan)
	}
	return p.Tag
}

// ChangesSchema reports whether a statement changes the schema, privileges or roles, in a way that can
// be part of a transaction.
func ChangesSchema(root plan.Root) bool {
	switch root.(type) {
	case *plan.CreateTable, *plan.Drop, *plan.ChangeSchema, *plan.ChangeEntries, *plan.Truncate, *plan.AlterTable, *plan.ChangeDefinitions, *plan.ChangeRoles, *plan.Grant:
		return true
	}
	return false
}

// partTakes reports whether another statement can be part of a transaction. Those that cannot go
// through the oracle's log, and cannot be taken back.
func partTakes(root plan.Root) bool {
	switch root.(type) {
	case *plan.Query, *plan.Insert, *plan.Modify, *plan.ModifyRows, *plan.Explain, *plan.LockTable:
		return true
	}
	return false
}

// Next returns the next row, which is valid until Next or Close is called; false
// at the end. ErrReplan and ErrRestart are returned only where no row was given
// out before.
func (e *Execution) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if e.rows == nil || e.ended {
		return nil, false, nil
	}
	if e.TookEffect() {
		ctx = context.Background() // its client would hear that it was cancelled
	}
	e.env.Interrupt = ctx
	row, ok, err := e.run.Next(ctx, e.rows)
	if err == nil {
		err = e.env.Spend(1) // a comparison or a hash that was ended has no error of its own
	}
	if err != nil {
		e.ended, e.touches = true, nil
		return nil, false, e.toClient(e.interrupted(err))
	}
	if !ok {
		e.ended = true
		return nil, false, nil
	}
	e.given++
	return row, true, nil
}

// interrupted is the error of a stream that broke off.
func (e *Execution) interrupted(err error) error {
	if e.tx != nil && e.tx.failed != nil {
		return e.tx.failed
	}
	var r *restart
	switch {
	case e.given == 0 && e.tx != nil:
		return err // what a new start can solve says so
	case e.given == 0:
		return restarts(err)
	case errors.Is(err, ErrReplan):
		return errSchemaChanged()
	case errors.As(err, &r):
		return r.cause
	}
	return err
}

// Tag is the command tag, when all rows were given out. rows is the number of
// rows since the last Tag, which is what SELECT counts.
func (e *Execution) Tag(rows int64) string {
	switch root := e.plan.Root.(type) {
	case *plan.Query:
		if root.History() {
			return e.plan.Tag
		}
		return e.plan.CountTag(rows)
	case *plan.Insert, *plan.Modify, *plan.ModifyRows, *plan.Move:
		return e.plan.CountTag(e.affected)
	}
	return e.plan.Tag
}

// Gather reads rows that come from the execution to their end, and keeps them, on disk beyond work_mem. What it returns is closed
// before the execution is.
func (e *Execution) Gather(ctx context.Context, rows operator.Rows) (operator.Rows, error) {
	return e.run.Gather(ctx, rows)
}

// TookEffect reports whether the statement has written, and committed. All its rows are computed then.
func (e *Execution) TookEffect() bool {
	switch e.plan.Executed().Root.(type) {
	case *plan.Insert, *plan.Modify, *plan.ModifyRows:
		return e.tx == nil
	}
	return e.tx == nil && e.plan.Changes()
}

// Close ends the execution. It may be called again.
func (e *Execution) Close() {
	if e.rows != nil {
		e.rows.Close()
		e.rows = nil
	}
	e.run.Close()
	e.leaveInstant()
	e.env.LimitWork(0) // drops what is cached
	e.held.Release()
	if e.touches != nil {
		e.told()
	}
}

// spareExecutions are empty, but for the room of a look-up. An execution is half of the memory that a point read takes.
var spareExecutions = sync.Pool{New: func() any { return new(Execution) }}

// Free is Close for who does not use the execution, or its rows, any more.
func (e *Execution) Free() {
	// Nothing else refers to a look-up that has given out all its rows.
	point := e.point
	unused := point != nil && e.rows == operator.Rows(point) && point.complete
	if e.Close(); unused {
		*point, *e = keyRows{}, Execution{point: point}
		spareExecutions.Put(e)
	}
}

// context makes what a program in a partition may refer to.
func (e *Execution) context(p *plan.Program) command.Context {
	c := command.Context{Format: e.settings.FormatText}
	if p.Params {
		c.Params = e.env.Params
	}
	if p.Volatile {
		if e.seed == 0 {
			e.seed = e.x.cfg.Rand() | 1
		}
		c.Seed = e.seed
		c.Reseed(0)
		e.seed += 2
	}
	return c
}
