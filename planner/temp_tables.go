package planner

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/settings"
)

// Temporary tables are ordinary tables in a private schema. The session creates the schema on demand and drops it
// when it ends.

// temporaryObjects manages the temporary schema of a session and the ON COMMIT actions of its tables.
type temporaryObjects struct {
	executor internalExecutor
	tx       *transaction
	catalog  *catalogView
	identity *identity
	names    *nameResolver
	values   *settings.Values

	mayExist bool // the session has tried to create the schema
	// onCommit holds each table's ON COMMIT action, omitting tables with PRESERVE ROWS. The dirty map marks the
	// tables that were written since their action last ran.
	onCommit map[object.OID]ast.OnCommit
	dirty    map[object.OID]bool
}

// internalExecutor executes statements that the client did not send, in the session's transaction.
type internalExecutor interface {
	executeUnchecked(ctx context.Context, p *plan.Plan) error
	executeInternal(ctx context.Context, text string) error
}

// temporarySchema returns the name of a session's temporary schema. The name includes the node's start time,
// because process IDs are reused after a restart.
func (b *Backend) temporarySchema(pid uint32) string {
	return fmt.Sprint(catalog.TemporaryPrefix, pid, "_", b.incarnation())
}

func (b *Backend) incarnation() string { return strconv.FormatInt(b.started.UnixMilli(), 36) }

// prepare creates the session's temporary schema if the statement creates an object in it. It must be
// called before the statement is bound.
func (tmp *temporaryObjects) prepare(ctx context.Context, class ast.Class) error {
	name := class.Creates
	if name.Name == "" {
		return nil
	}
	if name.Schema == "" {
		if names, _ := settings.SplitNames(tmp.values.Get("search_path")); len(names) > 0 {
			name.Schema = names[0]
		}
	}
	switch {
	case !class.Temporary && name.Schema != "pg_temp" && name.Schema != tmp.names.tempSchema:
		return nil
	case tmp.identity.security.restricted(): // the object could hide one that the caller names later
		return errRestricted("create temporary objects")
	case tmp.names.snapshot().Schema(tmp.names.tempSchema) != nil:
		return nil
	}
	tmp.mayExist = true
	return tmp.executor.executeUnchecked(ctx, &plan.Plan{Tag: "CREATE SCHEMA", Root: &plan.ChangeSchema{
		Change: catalog.SchemaChange{Schema: catalog.Schema{Name: tmp.names.tempSchema, Database: tmp.catalog.database}, Owner: tmp.identity.role()},
	}})
}

// onCommit returns the name and the ON COMMIT action of the table that a statement creates.
func onCommit(tree ast.Statement) (table string, does ast.OnCommit) {
	switch create := tree.(type) {
	case *ast.CreateTable:
		return create.Name.Name, create.OnCommit
	case *ast.CreateTableAs:
		return create.Name.Name, create.OnCommit
	}
	return "", ast.PreserveRows
}

// noteStatement is called after a statement has run. It records the ON COMMIT action of a new temporary table, and
// marks the temporary tables that the statement wrote as dirty.
func (tmp *temporaryObjects) noteStatement(p *plan.Plan, tree ast.Statement) {
	if name, does := onCommit(tree); does != ast.PreserveRows {
		if create, ok := p.Root.(*plan.CreateTable); ok && create.Exists {
			return
		}
		schema := tmp.catalog.current().Schema(tmp.names.tempSchema)
		if schema == nil {
			return
		}
		if t := tmp.catalog.current().TablesByName.Get(catalog.QualifiedName{Schema: schema.ID, Name: name}); t != nil {
			if tmp.onCommit == nil {
				tmp.onCommit, tmp.dirty = make(map[object.OID]ast.OnCommit), make(map[object.OID]bool)
			}
			tmp.onCommit[t.OID], tmp.dirty[t.OID] = does, does == ast.DropAtCommit
		}
	}
	if p.ReadOnly || len(tmp.onCommit) == 0 {
		return
	}
	for _, t := range p.Tables {
		if tmp.onCommit[t.OID] != ast.PreserveRows {
			tmp.dirty[t.OID] = true
		}
	}
}

// causesOnCommitAction reports whether a plan may write to a table with an ON COMMIT action. Such a plan must commit
// together with the action.
func (tmp *temporaryObjects) causesOnCommitAction(p *plan.Plan) bool {
	return !p.ReadOnly && tmp.tx.implicit() &&
		slices.ContainsFunc(p.Tables, func(t *catalog.Table) bool { return tmp.onCommit[t.OID] != ast.PreserveRows })
}

// runOnCommitActions executes the ON COMMIT actions of temporary tables just before a commit.
func (tmp *temporaryObjects) runOnCommitActions(ctx context.Context) error {
	if len(tmp.onCommit) > 0 && tmp.tx.txn != nil {
		if err := tmp.tx.txn.RunDeferred(ctx); err != nil { // checks need the rows, and triggers may add some
			return err
		}
	}
	if len(tmp.dirty) > 0 {
		tmp.tx.replay.disable()
	}
	var deletes []string
	for id := range tmp.dirty {
		delete(tmp.dirty, id)
		t := tmp.catalog.current().TableByOID(id)
		if t == nil {
			continue
		}
		name := tmp.names.tempSchema + "." + expr.QuoteIdent(t.Name)
		if tmp.onCommit[id] == ast.DeleteRows {
			deletes = append(deletes, fmt.Sprintf("d%d AS (DELETE FROM %s)", id, name))
		} else if err := tmp.executor.executeInternal(ctx, "DROP TABLE "+name+" CASCADE"); err != nil {
			return err
		}
	}
	if deletes == nil {
		return nil
	}
	return tmp.executor.executeInternal(ctx, "WITH "+strings.Join(deletes, ", ")+" SELECT") // one statement, because the tables may reference each other
}

// forgetDropped removes the ON COMMIT actions of tables that were dropped or never committed. It must be called
// between transactions, because ROLLBACK can restore a dropped table.
func (tmp *temporaryObjects) forgetDropped() {
	for id := range tmp.onCommit {
		if tmp.catalog.current().TableByOID(id) == nil {
			delete(tmp.onCommit, id)
		}
	}
}

// discard drops all temporary objects as part of the current transaction.
func (tmp *temporaryObjects) discard(ctx context.Context) error {
	if !tmp.mayExist || tmp.catalog.current().Schema(tmp.names.tempSchema) == nil {
		return nil
	}
	return tmp.dropSchema(ctx, tmp.names.tempSchema)
}

// dropTimeout limits how long a closing session waits for its temporary tables to be dropped.
const dropTimeout = 5 * time.Second

// close drops the temporary objects of a closing session. If that fails, Backend.DropTemporary drops them later.
func (tmp *temporaryObjects) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), dropTimeout)
	defer cancel()
	return tmp.discard(ctx)
}

// dropSchema drops a schema and its contents. If there are too many tables for one statement, it drops them in
// batches.
func (tmp *temporaryObjects) dropSchema(ctx context.Context, name string) error {
	for some := math.MaxInt; ; {
		tables := tmp.tablesIn(name)
		text := "DROP SCHEMA " + expr.QuoteIdent(name) + " CASCADE"
		if some < len(tables) {
			text = "DROP TABLE " + strings.Join(tables[:some], ", ") + " CASCADE"
		}
		err := tmp.executor.executeInternal(ctx, text)
		switch e := pgerror.As(err); {
		case e != nil && e.Code == pgerror.ProgramLimitExceeded && min(some, len(tables)) > 1:
			some = min(some, len(tables)) / 2
		case err != nil || some >= len(tables):
			return err
		}
	}
}

// writesOnlyTempTables reports whether a plan writes or locks only the session's temporary tables, which is allowed
// in a READ ONLY transaction.
func (tmp *temporaryObjects) writesOnlyTempTables(p *plan.Plan) bool {
	own := tmp.catalog.current().Schema(tmp.names.tempSchema)
	if own == nil {
		return false
	}
	if !p.HasModifyingCTE() {
		switch r := p.Root.(type) {
		case *plan.Insert:
			return r.Table.Schema == own.ID
		case *plan.Modify:
			return r.Table.Schema == own.ID
		case *plan.ModifyRows:
			return r.Table.Schema == own.ID
		}
	}
	_, query := p.Root.(*plan.Query)
	return query && !slices.ContainsFunc(p.Tables, func(t *catalog.Table) bool { return t.Schema != own.ID })
}

// tablesIn returns the quoted, schema-qualified names of the tables in a schema.
func (tmp *temporaryObjects) tablesIn(name string) (tables []string) {
	schema := tmp.catalog.current().Schema(name)
	if schema == nil {
		return nil
	}
	for _, t := range tmp.catalog.current().TablesIn(schema.ID) {
		if t.Kind() == "table" {
			tables = append(tables, expr.QuoteIdent(name)+"."+expr.QuoteIdent(t.Name))
		}
	}
	return tables
}

// DropTemporary drops orphaned temporary tables. A table is orphaned if its node crashed while the session was open,
// or if the session could not drop it in time when closing. The callback reports whether a process ID belongs to
// this node. A schema that cannot be dropped does not keep the others from being dropped.
func (b *Backend) DropTemporary(ctx context.Context, own func(pid uint32) bool) error {
	schemas := b.deps.Catalog.Catalog().Schemas
	open := b.activities.PIDs() // read after schemas, so a schema's session is listed unless it has ended
	var failures []error
	for _, schema := range schemas {
		number, found := strings.CutPrefix(schema.Name, catalog.TemporaryPrefix)
		number, since, _ := strings.Cut(number, "_")
		if pid, err := strconv.ParseUint(number, 10, 32); !found || err != nil || !own(uint32(pid)) || since == b.incarnation() && open[uint32(pid)] {
			continue
		}
		if err := b.withInternalSession(schema.Database, 0, func(s *Session) error { return s.temporary.dropSchema(ctx, schema.Name) }); err != nil {
			failures = append(failures, fmt.Errorf("schema %s: %w", schema.Name, err))
		}
	}
	return errors.Join(failures...)
}
