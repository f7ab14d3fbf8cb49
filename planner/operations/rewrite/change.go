package rewrite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// placeholderOID is the first new OID of a change that is planned only to be examined.
const placeholderOID = 1 << 31

// change is the effect of a task on the catalog.
type change struct {
	tables      []replacement[catalog.Table]      // sorted by OID
	definitions []replacement[catalog.Definition] // sorted by OID
	schemas     []replacement[catalog.Schema]
	oids        int // the number of new OIDs
	notices     []plan.Notice
}

// replacement is a descriptor before and after a change. A table is rewritten if its ID differs.
type replacement[T any] struct{ before, after *T }

func (c *change) rewrittenIDs() (ids []object.TableID) {
	for _, t := range c.tables {
		if t.before.ID != t.after.ID {
			ids = append(ids, t.before.ID)
		}
	}
	return ids
}

// currentTables returns the descriptors that the change replaces.
func (c *change) currentTables() (list []*catalog.Table) {
	for _, t := range c.tables {
		list = append(list, t.before)
	}
	return list
}

// otherObjects returns the definitions and schemas that the change replaces.
func (c *change) otherObjects() (oids []object.OID) {
	for _, d := range c.definitions {
		oids = append(oids, d.before.OID)
	}
	for _, s := range c.schemas {
		oids = append(oids, s.before.ID)
	}
	return oids
}

func (c *change) equal(other *change) bool {
	return reflect.DeepEqual(c.tables, other.tables) && reflect.DeepEqual(c.definitions, other.definitions) &&
		reflect.DeepEqual(c.schemas, other.schemas)
}

// planChange computes the effect of the task on snap, without changing or locking anything.
func (j *job) planChange(ctx context.Context, snap *catalog.Snapshot, firstOID object.OID) (*change, error) {
	c, preview := new(change), j.NewPreview(snap, firstOID)
	for _, statement := range j.task.Statements {
		p, err := j.session.Plan(ctx, preview.Catalog(), statement)
		if err != nil {
			return nil, err
		}
		if p.FencedTable() != nil {
			return nil, routing.ErrReplan
		}
		if err := j.checkSpread(preview.Catalog(), p.Root); err != nil {
			return nil, err
		}
		if err := c.apply(preview, p.Root); err != nil {
			return nil, err
		}
	}
	next := withUnverifiedMarks(snap, preview.Catalog())
	schemas, _ := catalog.DiffSchemas(snap.Schemas, next.Schemas)
	for i := range schemas {
		after := &schemas[i]
		if before := snap.SchemaByID(after.ID); before != nil && before.Placement != after.Placement {
			c.schemas = append(c.schemas, replacement[catalog.Schema]{before, after})
		}
	}
	for before, after := range persistent.Diff(snap.TablesByOID, next.TablesByOID) {
		c.tables = append(c.tables, replacement[catalog.Table]{before, after})
	}
	for before, after := range persistent.Diff(snap.Definitions, next.Definitions) {
		c.definitions = append(c.definitions, replacement[catalog.Definition]{before, after})
	}
	slices.SortFunc(c.tables, func(a, b replacement[catalog.Table]) int { return cmp.Compare(a.before.OID, b.before.OID) })
	slices.SortFunc(c.definitions, func(a, b replacement[catalog.Definition]) int { return cmp.Compare(a.before.OID, b.before.OID) })
	c.oids = int(preview.NextOID() - firstOID)
	return c, nil
}

// checkSpread fails a job that no user has started if it would override a user's choice.
func (j *job) checkSpread(snap *catalog.Snapshot, root plan.Root) error {
	if j.task.SpreadReason == "" {
		return nil
	}
	if snap.Cluster.Settings.NoAutoSpread || snap.Cluster.DatabasePin(j.session.Settings.Database) != nil {
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "auto_spread has been turned off, or the database has been pinned")
	}
	mayChange := (*catalog.Table).MaySpread
	if j.task.UndoesSpread {
		mayChange = func(t *catalog.Table) bool { return t.Spread.Reason != "" || t.InSchemaGroup() }
	}
	for _, a := range alterations(root) {
		if t := snap.Tables.Get(a.Spec.Base.ID); t == nil || !mayChange(t) {
			return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "a user has chosen the placement of table %q", a.Spec.Base.Name)
		}
	}
	return nil
}

// apply makes the catalog changes of one statement.
func (c *change) apply(preview Preview, root plan.Root) error {
	for _, a := range alterations(root) {
		a = cmp.Or(a.InTransaction, a)
		if reason := obstacleTo(preview.Catalog(), a); reason != "" {
			return pgerror.NotSupported("changing the placement of table %q online", a.Spec.Base.Name).WithDetail("%s", reason).
				WithHint("Use ALTER TABLE, which blocks this table while it is rewritten.")
		}
		changes := slices.Clone(a.Altered)
		if c.notices = append(c.notices, a.Notices...); !a.NoOp {
			changes = append(changes, a.Spec)
		}
		for _, one := range changes {
			if one.Rekeyed {
				one = plan.WithoutBuilds(one)
			}
			if err := preview.AlterTable(one); err != nil {
				return err
			}
		}
	}
	switch r := root.(type) {
	case *plan.AlterTable:
		return nil
	case *plan.ChangeDefinitions:
		return preview.ChangeDefinitions(r.Change)
	case *plan.ChangeSchema:
		return preview.ChangeSchema(r.Change)
	}
	return pgerror.New(pgerror.InternalError, "unexpected plan %T in an online rewrite", root)
}

// alterations lists the changes of tables in a plan, in the order of their execution.
func alterations(root plan.Root) (list []*plan.AlterTable) {
	var nested []*plan.AlterTable
	switch r := root.(type) {
	case *plan.AlterTable:
		list, nested = append(list, r), r.Following
	case *plan.ChangeSchema:
		nested = r.Tables
	}
	for _, a := range nested {
		list = append(list, alterations(a)...)
	}
	return list
}

// Obstacle returns the reason why no job can rewrite t, or "".
func Obstacle(t *catalog.Table) string {
	if t.BuildsInProgress() != nil {
		return "An index or a constraint of the table is still being built."
	}
	if indexes := dml.CopiedIndexes(t); indexes != nil {
		return fmt.Sprintf("Index %q calls a user-defined function.", indexes[0].Name)
	}
	return ""
}

// obstacleTo returns the reason why a job cannot make a change, or "".
func obstacleTo(snap *catalog.Snapshot, a *plan.AlterTable) string {
	old := snap.Tables.Get(a.Spec.Base.ID)
	if old == nil || !a.Spec.Rekeyed {
		return ""
	}
	if reason := Obstacle(old); reason != "" {
		return reason
	}
	if !a.Drop.IsEmpty() || len(a.Validate)+len(a.Recheck)+len(a.Definitions.Set) > 0 || a.Spec.NeedsValidation() ||
		slices.ContainsFunc(a.Spec.Table.Columns[len(old.Columns):], func(c catalog.Column) bool { return !c.GroupCopy }) {
		return "The change also affects the columns or constraints of the table."
	}
	return ""
}

// Suits reports whether a statement that is allowed in a Task should run as a job. It should not if its tables are so
// small that rewriting them takes no longer than a job's last step. If large tables must be blocked, Suits sends a notice.
func (e *Engine) Suits(ctx context.Context, p *plan.Plan, settings *stmt.Settings) (bool, error) {
	snap := e.Executor.Transactions().Catalog(nil)
	var tables []*catalog.Table
	var reason string
	for _, a := range alterations(p.Root) {
		if t := snap.Tables.Get(a.Spec.Base.ID); t != nil && a.Spec.Rekeyed && !snap.Temporary(t) {
			tables, reason = append(tables, t), cmp.Or(reason, obstacleTo(snap, a))
		}
	}
	if tables == nil {
		return false, nil
	}
	if err := e.Executor.CheckPrivileges(ctx, p, settings); err != nil {
		return false, err
	}
	large, err := e.exceedsBatch(ctx, snap, tables)
	if routing.Interrupted(err) {
		return false, routing.ErrReplan
	}
	if large && reason != "" {
		settings.Notify(plan.Notice{Code: pgerror.SuccessfulCompletion, Message: "the tables are blocked while they are rewritten", Detail: reason})
	}
	return large && reason == "", err
}

// exceedsBatch reports whether tables have more than one batch of rows in all. Reported sizes would omit recent writes.
func (e *Engine) exceedsBatch(ctx context.Context, snap *catalog.Snapshot, tables []*catalog.Table) (bool, error) {
	export, err := e.Executor.Scans().BeginExport(ctx, tables...)
	if err != nil {
		return false, err
	}
	defer export.Close()
	rows, bytes, errLarge := 0, 0, errors.New("more than one batch")
	for _, t := range tables {
		err := scanTable(ctx, export, snap, t, func(row []byte) error {
			if rows, bytes = rows+1, bytes+len(row); rows > batchRows() || bytes > scans.BatchBytes {
				return errLarge
			}
			return nil
		})
		if errors.Is(err, errLarge) {
			return true, nil
		} else if err != nil {
			return false, err
		}
	}
	return false, nil
}

// scanTable passes each row of t to use, as a tuple. snap must not be older than the export.
func scanTable(ctx context.Context, export *scans.Export, snap *catalog.Snapshot, t *catalog.Table, use func(row []byte) error) error {
	for _, p := range snap.PartitionIDs() {
		err := export.Scan(ctx, t, p, func(rows [][]byte) error {
			for _, row := range rows {
				if err := use(row); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
