package ddl

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// executor executes one schema change, or one of its steps.
type executor struct {
	*stmt.Statement
	svc         *Service
	scanner     *scans.Scanner
	constraints *constraint.Enforcer
	writer      *dml.Writer

	startCatalog  *catalog.Snapshot // the node's catalog when the statement began; nil in a step
	rewrittenKeys []keyRef          // see markRewrittenKeys
}

// executorOf returns the executor of the statement of wr. It turns stale reads off, because a stale scan has no snapshot, and
// would miss a row that moves to another partition.
func (svc *Service) executorOf(wr *dml.Writer) *executor {
	if wr.Settings.MaxStaleness != 0 {
		latest := *wr.Settings
		latest.MaxStaleness = 0
		wr.Settings = &latest
	}
	return &executor{Statement: wr.Statement, svc: svc, scanner: &wr.Scanner, constraints: &wr.Constraints, writer: wr}
}

// step starts an internal step of the schema change. The caller must close it.
func (dx *executor) step(ctx context.Context, spec stmt.Spec) *executor {
	return dx.svc.executorOf(dx.svc.deps.DML.Open(ctx, spec))
}

func (dx *executor) execute(ctx context.Context, root plan.Root) error {
	release, err := dx.lockSchemas(ctx, root)
	if err != nil {
		return err
	}
	defer release()
	switch r := root.(type) {
	case *plan.CreateTable:
		return dx.createTable(ctx, r)
	case *plan.Drop:
		if err := dx.writer.RejectPendingEvents("DROP TABLE", dx.tablesOf(r.Spec.Tables)); err != nil {
			return err
		}
		return dx.drop(ctx, r)
	case *plan.ChangeSchema:
		return dx.changeSchema(ctx, r)
	case *plan.ChangePrivileges:
		return dx.changeEntries(ctx, r)
	case *plan.Truncate:
		return dx.truncate(ctx, r)
	case *plan.AlterTable:
		if dx.Plan.Tag == "ALTER TABLE" {
			if err := dx.writer.RejectPendingEvents("ALTER TABLE", dx.tablesOf([]catalog.TableRef{r.Spec.Base})); err != nil {
				return err
			}
		}
		if dx.Tx != nil && r.InTransaction != nil {
			r = r.InTransaction
		}
		return dx.alterTable(ctx, r)
	case *plan.ChangeDefinitions:
		if r.CreatesDatabase() {
			return dx.createDatabase(ctx, r)
		}
		return dx.changeDefinitions(ctx, r)
	case *plan.ChangePlacementPolicy:
		return dx.changePolicy(ctx, r)
	case *plan.ChangePlacementGroup:
		return dx.changePlacementGroup(ctx, r)
	case *plan.ChangePartition:
		return dx.changePartition(ctx, r)
	case *plan.ChangeRoles:
		return dx.changeRoles(ctx, r)
	case *plan.Grant:
		return dx.grant(ctx, r)
	}
	return fmt.Errorf("ddl: cannot execute %T", root)
}

// schema returns the object that executes the statement's DDL. Inside a transaction this is the transaction's
// txn.CatalogTxn, and otherwise it is execute.Dependencies.Schema.
func (dx *executor) schema() txn.TransactionalDDL {
	if dx.Tx == nil {
		return dx.svc.deps.Schema
	}
	return dx.Tx.Schema.Begin()
}

// finish must be called with the result of each schema change. It updates the transaction's state and
// returns the statement's error.
func (dx *executor) finish(ctx context.Context, err error) error {
	if dx.Tx == nil {
		return txn.SchemaError(ctx, err)
	}
	return dx.Tx.Schema.Finish(ctx, err)
}

func (dx *executor) createTable(ctx context.Context, c *plan.CreateTable) error {
	if c.Exists {
		dx.Settings.Notify(plan.ExistsNotice(c.Spec.Table.Name))
		return nil
	}
	if c.Parent != nil {
		if err := dx.alterTable(ctx, c.Parent); err != nil {
			return err
		}
	}
	release, err := dx.lockWithParents(ctx, c.Spec.Table, locking.TableLock{})
	if err != nil {
		return err
	}
	_, created, err := dx.schema().CreateTable(ctx, c.Spec)
	release()
	if err = dx.finish(ctx, err); err != nil {
		return err
	}
	if !created {
		dx.Settings.Notify(plan.ExistsNotice(c.Spec.Table.Name))
	}
	return dx.sendNotices(c.Notices)
}

// lockWithParents takes the lock own, which is zero for a new table. It also locks the parent tables of
// the new foreign keys in the requested descriptor, wanted, because their descriptors change too. It returns
// ErrReplan if a parent table has changed since planning. It also does so if an enum label was renamed or a composite type
// extended, because the descriptor may depend on the old definition.
func (dx *executor) lockWithParents(ctx context.Context, wanted *catalog.Table, own locking.TableLock) (release func(), err error) {
	var parents []*catalog.Table
	for _, p := range dx.Plan.Tables {
		if slices.ContainsFunc(wanted.ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == 0 && k.Parent == p.OID }) && p.OID != wanted.OID {
			parents = append(parents, p)
		}
	}
	if release, err = dx.lock(ctx, append(inMode(lockmode.ShareRowExclusive, parents...), own)); err != nil {
		return nil, err
	}
	if err := dx.useTables(ctx, tablesReadBy(wanted)...); err != nil {
		release()
		return nil, err
	}
	if len(parents) == 0 && own.Table == nil {
		return release, nil
	}
	if err := dx.svc.deps.Txns.RefreshCatalog(ctx); err != nil {
		release()
		return nil, err
	}
	changed := func(p *catalog.Table) bool {
		now := dx.Catalog().Tables.Get(p.ID)
		return (now == nil || now.Version != p.Version) && dx.Tx.OwnedTable(p.ID) == nil
	}
	if slices.ContainsFunc(parents, changed) || dx.svc.deps.Catalog.Catalog().ValuesChanged(dx.startCatalog) {
		release()
		return nil, routing.ErrReplan
	}
	return release, nil
}

func (dx *executor) tablesOf(refs []catalog.TableRef) []*catalog.Table {
	list := make([]*catalog.Table, len(refs))
	for i := range refs {
		list[i] = dx.Catalog().Tables.Get(refs[i].ID)
	}
	return list
}

// alter replaces a table's descriptor, under a lock in the given mode.
func (dx *executor) alter(ctx context.Context, change catalog.TableChange, mode lockmode.Mode) (*catalog.Table, error) {
	release, err := dx.lockWithParents(ctx, change.Table, locking.TableLock{Table: dx.Catalog().Tables.Get(change.Base.ID), Mode: mode})
	if err != nil {
		return nil, err
	}
	defer release()
	callCtx := ctx
	if dx.Tx == nil && addsBuild(change.Table) {
		var stop context.CancelFunc // wait for the answer even if canceled, so that the change can be rolled back
		callCtx, stop = interrupt.WithGracePeriod(ctx, answerGrace)
		defer stop()
	}
	t, err := dx.schema().AlterTable(callCtx, underLock(change, mode))
	return t, dx.finishAlter(ctx, change.Base, err)
}

// addsBuild reports whether a requested descriptor has a new index, or a new foreign key that must be validated.
func addsBuild(wanted *catalog.Table) bool {
	return plan.NeedsBuild(wanted) || slices.ContainsFunc(wanted.Indexes, func(x catalog.Index) bool { return x.OID == 0 })
}

// finishAlter is like finish, but tells a routing.RejectedChange from an outdated descriptor.
func (dx *executor) finishAlter(ctx context.Context, base catalog.TableRef, cause error) error {
	err := dx.finish(ctx, cause)
	if dx.Tx == nil || !errors.Is(err, routing.ErrReplan) || !routing.IsSerializationFailure(cause) {
		return err
	}
	snap := dx.Catalog()
	if t := snap.Tables.Get(base.ID); t == nil || t.Version != base.Version || snap.FencedTables.Len() > 0 {
		return err
	}
	return routing.RejectedChange{Reason: pgerror.As(cause).Message}
}

func (dx *executor) alterAll(ctx context.Context, changes []catalog.TableChange) error {
	for _, change := range changes {
		if _, err := dx.alter(ctx, change, lockmode.AccessExclusive); err != nil {
			return err
		}
	}
	return nil
}

// remove drops the objects in spec. referencing lists the tables that lose foreign keys as a result.
func (dx *executor) remove(ctx context.Context, spec catalog.DropRequest, referencing ...catalog.TableRef) error {
	if spec.IsEmpty() {
		return nil
	}
	release, err := dx.lockExclusive(ctx, dx.tablesOf(slices.Concat(spec.Tables, referencing)), dx.emptiedSchemaGroups(dx.tablesOf(spec.Tables))...)
	if err != nil {
		return err
	}
	defer release()
	return dx.finish(ctx, dx.schema().Drop(ctx, spec))
}

func (dx *executor) drop(ctx context.Context, d *plan.Drop) error {
	if err := dx.alterAll(ctx, d.Altered); err != nil {
		return err
	}
	for _, a := range d.Reduced {
		if err := dx.alterTable(ctx, a); err != nil {
			return err
		}
	}
	if err := dx.changeSettings(ctx, d.Settings); err != nil {
		return err
	}
	if err := dx.remove(ctx, d.Spec, d.Referencing...); err != nil {
		return err
	}
	return dx.sendNotices(d.Notices)
}

// sendNotices sends the notices of a completed schema change to the client. It always returns nil.
func (dx *executor) sendNotices(notices []plan.Notice) error {
	for _, n := range notices {
		dx.Settings.Notify(n)
	}
	return nil
}

func (dx *executor) changeSchema(ctx context.Context, c *plan.ChangeSchema) error {
	if len(c.Notices) > 0 {
		return dx.sendNotices(c.Notices)
	}
	for _, a := range c.Tables {
		if err := dx.alterTable(ctx, a); err != nil {
			return err
		}
	}
	return dx.finish(ctx, dx.schema().ChangeSchema(ctx, c.Change))
}

func (dx *executor) changeEntries(ctx context.Context, c *plan.ChangePrivileges) error {
	if len(c.Change.Set) > 0 {
		if err := dx.finish(ctx, dx.schema().ChangeEntries(ctx, c.Change)); err != nil {
			return err
		}
	}
	return dx.sendNotices(c.Notices)
}

func (dx *executor) truncate(ctx context.Context, t *plan.Truncate) error {
	for _, a := range t.Released {
		if err := dx.alterTable(ctx, a); err != nil {
			return err
		}
	}
	tables := dx.tablesOf(t.Spec.Tables)
	var restarted []object.OID
	for _, table := range tables {
		if table != nil && dx.Tx != nil {
			dx.Tx.Schema.NoteTruncated(table.OID)
		}
		if table != nil && t.Spec.RestartIdentity {
			for _, d := range dx.Catalog().Sequences(table) {
				restarted = append(restarted, d.OID)
			}
		}
	}
	release, err := dx.lockExclusive(ctx, tables, restarted...)
	if err != nil {
		return err
	}
	defer release()
	truncate := func() error {
		emptied := dx.tablesOf(t.Spec.Tables)
		if err := dx.finish(ctx, dx.schema().TruncateTables(ctx, t.Spec)); err != nil || dx.Tx == nil {
			return err
		}
		return dx.Tx.Changes.AddTruncation(ctx, emptied, t.Cascade, t.Spec.RestartIdentity)
	}
	if err := dx.writer.WithTruncateTriggers(ctx, dx.tablesOf(t.Spec.Tables), truncate); err != nil {
		return err
	}
	return dx.sendNotices(t.Notices)
}

func (dx *executor) changeDefinitions(ctx context.Context, c *plan.ChangeDefinitions) error {
	if c.TypeRewrite != nil {
		if err := dx.rewriteType(ctx, c.Change, c.TypeRewrite); err != nil {
			return err
		}
		return dx.sendNotices(c.Notices)
	}
	for _, change := range c.Altered {
		t, err := dx.alter(ctx, change.TableChange, change.Mode)
		if err != nil {
			return err
		}
		if err := dx.validateDomain(ctx, t, change.Violations); err != nil {
			return err
		}
	}
	if err := dx.changeSettings(ctx, c.Settings); err != nil {
		return err
	}
	if len(c.Change.Set) > 0 {
		var owners []object.OID
		changed := make([]object.OID, len(c.Change.Set))
		for i := range changed {
			changed[i] = c.Change.Set[i].OID
			if s := c.Change.Set[i].Sequence; s != nil {
				owners = append(owners, s.Owner.Table)
			}
		}
		release, err := dx.lockExclusive(ctx, nil, changed...)
		if err != nil {
			return err
		}
		defer release()
		if err := dx.useTables(ctx, owners...); err != nil {
			return err
		}
		if err := dx.sequencesFit(ctx, c.Change.Set); err != nil {
			return err
		}
		if err := dx.finish(ctx, dx.schema().ChangeDefinitions(ctx, c.Change)); err != nil {
			return err
		}
	}
	return dx.sendNotices(c.Notices)
}

// rewriteType renames an enum value or changes the attributes of a composite type. It changes the type before the tables
// and domains that use it. Once an enum is changed, the catalog transaction fails if another session creates a
// definition that may contain the old label.
func (dx *executor) rewriteType(ctx context.Context, change catalog.DefinitionChange, r *plan.TypeRewrite) error {
	schema := dx.schema()
	if dx.Catalog().Version != r.Catalog {
		return routing.ErrReplan
	}
	if err := dx.Tx.Deferred.CheckBeforeRewrite(ctx, r.Keys); err != nil {
		return err
	}
	if err := dx.finish(ctx, schema.ChangeDefinitions(ctx, change)); err != nil {
		return err
	}
	for _, a := range r.Tables {
		if err := dx.alterTable(ctx, a); err != nil {
			return err
		}
	}
	return dx.changeDefinitions(ctx, &plan.ChangeDefinitions{Change: r.Domains})
}

// sequencesFit rejects new sequence limits that exclude the sequence's current position.
func (dx *executor) sequencesFit(ctx context.Context, set []catalog.Definition) error {
	for i := range set {
		s, old := set[i].Sequence, dx.Catalog().Definitions.Get(set[i].OID)
		if s == nil || old == nil || s.State != old.Sequence.State || s.Min <= old.Sequence.Min && s.Max >= old.Sequence.Max {
			continue
		}
		p, err := dx.svc.deps.Txns.SequencePosition(ctx, dx.Tx, old.OID)
		if err != nil {
			return err
		}
		if err := s.CheckBounds("RESTART", p.Last); err != nil {
			return err
		}
	}
	return nil
}

// changePolicy creates, alters or drops a placement policy. Before the change is sent to the oracle, the policy's
// plugin must start on this node and accept the tables that use it.
func (dx *executor) changePolicy(ctx context.Context, c *plan.ChangePlacementPolicy) error {
	if c.Missing {
		dx.Settings.Notify(plan.MissingPolicyNotice(c.Change.Policy.Name))
		return nil
	}
	if !c.Change.Drop {
		if err := dx.svc.deps.CheckPolicy(ctx, c.Change.Policy); err != nil {
			return interrupt.Cause(ctx, err)
		}
	}
	return txn.SchemaError(ctx, dx.svc.deps.Schema.ChangePolicy(ctx, c.Change))
}

func (dx *executor) changePlacementGroup(ctx context.Context, c *plan.ChangePlacementGroup) error {
	release, err := dx.lockExclusive(ctx, dx.Plan.Tables)
	if err != nil {
		return err
	}
	defer release()
	return txn.SchemaError(ctx, dx.svc.deps.Schema.ChangePlacementGroup(ctx, c.Change))
}

func (dx *executor) changePartition(ctx context.Context, c *plan.ChangePartition) error {
	return txn.SchemaError(ctx, dx.svc.deps.Schema.ChangePartition(ctx, c.Change))
}
