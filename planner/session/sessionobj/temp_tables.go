package sessionobj

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Temporary tables are ordinary tables in a private schema. The session creates the schema on demand and drops it
// when it ends.

// Temporary manages the temporary schema of a session and the ON COMMIT actions of its tables.
type Temporary struct {
	Executor InternalExecutor
	Tx       *txnblock.Block
	Catalog  *sessionenv.Catalog
	Identity *sessionenv.Identity
	Names    *sessionenv.Names
	Values   *settings.Values

	mayExist bool // the session has tried to create the schema
	// onCommit holds each table's ON COMMIT action, omitting tables with PRESERVE ROWS. The dirty map marks the
	// tables that were written since their action last ran.
	onCommit map[object.OID]ast.OnCommit
	dirty    map[object.OID]bool
}

// InternalExecutor executes statements that the client did not send, in the session's transaction.
type InternalExecutor interface {
	ExecutePlan(ctx context.Context, p *plan.Plan) error
	ExecuteText(ctx context.Context, text string) error
}

// Prepare creates the session's temporary schema if the statement creates an object in it. It must be
// called before the statement is bound.
func (tmp *Temporary) Prepare(ctx context.Context, class ast.Class) error {
	name := class.Creates
	if name.Name == "" {
		return nil
	}
	if name.Schema == "" {
		if names, _ := settings.SplitNames(tmp.Values.Get("search_path")); len(names) > 0 {
			name.Schema = names[0]
		}
	}
	switch {
	case !class.Temporary && name.Schema != "pg_temp" && name.Schema != tmp.Names.TempSchema:
		return nil
	case tmp.Identity.Security.Restricted(): // the object could hide one that the caller names later
		return sessionenv.ErrRestricted("create temporary objects")
	case tmp.Names.Snapshot().Schema(tmp.Names.TempSchema) != nil:
		return nil
	}
	need := catalog.RequiredPrivilege{OID: tmp.Catalog.Current().DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Temporary}
	if denied := tmp.Identity.Actor().CheckPrivilege(&need); denied != nil {
		return denied
	}
	tmp.mayExist = true
	return tmp.Executor.ExecutePlan(ctx, &plan.Plan{Tag: "CREATE SCHEMA", Root: &plan.ChangeSchema{
		Change: catalog.SchemaChange{Schema: catalog.Schema{Name: tmp.Names.TempSchema, Database: tmp.Catalog.Database}, Owner: tmp.Identity.Role()},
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

// NoteStatement is called after a statement has run. It records the ON COMMIT action of a new temporary table, and
// marks the temporary tables that the statement wrote as dirty.
func (tmp *Temporary) NoteStatement(p *plan.Plan, tree ast.Statement) {
	if name, does := onCommit(tree); does != ast.PreserveRows {
		if create, ok := p.Root.(*plan.CreateTable); ok && create.Exists {
			return
		}
		schema := tmp.Catalog.Current().Schema(tmp.Names.TempSchema)
		if schema == nil {
			return
		}
		if t := tmp.Catalog.Current().TablesByName.Get(catalog.QualifiedName{Schema: schema.ID, Name: name}); t != nil {
			if tmp.onCommit == nil {
				tmp.onCommit, tmp.dirty = make(map[object.OID]ast.OnCommit), make(map[object.OID]bool)
			}
			tmp.onCommit[t.OID] = does
			tmp.dirty[t.OID] = does == ast.DropAtCommit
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

// CausesOnCommitAction reports whether a plan may write to a table with an ON COMMIT action. Such a plan must commit
// together with the action.
func (tmp *Temporary) CausesOnCommitAction(p *plan.Plan) bool {
	return !p.ReadOnly && tmp.Tx.Implicit() &&
		slices.ContainsFunc(p.Tables, func(t *catalog.Table) bool { return tmp.onCommit[t.OID] != ast.PreserveRows })
}

// RunOnCommitActions executes the ON COMMIT actions of temporary tables just before a commit.
func (tmp *Temporary) RunOnCommitActions(ctx context.Context) error {
	if len(tmp.onCommit) > 0 && tmp.Tx.Txn != nil {
		if err := tmp.Tx.Txn.RunDeferred(ctx); err != nil { // checks need the rows, and triggers may add some
			return err
		}
	}
	if len(tmp.dirty) > 0 {
		tmp.Tx.Replay.Disable()
	}
	var deletes []string
	for id := range tmp.dirty {
		delete(tmp.dirty, id)
		t := tmp.Catalog.Current().TableByOID(id)
		if t == nil {
			continue
		}
		name := tmp.Names.TempSchema + "." + expr.QuoteIdent(t.Name)
		if tmp.onCommit[id] == ast.DeleteRows {
			deletes = append(deletes, fmt.Sprintf("d%d AS (DELETE FROM ONLY %s)", id, name))
		} else if err := tmp.Executor.ExecuteText(ctx, "DROP TABLE "+name+" CASCADE"); err != nil {
			return err
		}
	}
	if deletes == nil {
		return nil
	}
	return tmp.Executor.ExecuteText(ctx, "WITH "+strings.Join(deletes, ", ")+" SELECT") // one statement, because the tables may reference each other
}

// ForgetDropped removes the ON COMMIT actions of tables that were dropped or never committed. It must be called
// between transactions, because ROLLBACK can restore a dropped table.
func (tmp *Temporary) ForgetDropped() {
	for id := range tmp.onCommit {
		if tmp.Catalog.Current().TableByOID(id) == nil {
			delete(tmp.onCommit, id)
		}
	}
}

// Discard drops all temporary objects as part of the current transaction.
func (tmp *Temporary) Discard(ctx context.Context) error {
	if !tmp.mayExist || tmp.Catalog.Current().Schema(tmp.Names.TempSchema) == nil {
		return nil
	}
	return tmp.DropSchema(ctx, tmp.Names.TempSchema)
}

// dropTimeout limits how long a closing session waits for its temporary tables to be dropped.
const dropTimeout = 5 * time.Second

// Close drops the temporary objects of a closing session. If that fails, Backend.DropTemporary drops them later.
func (tmp *Temporary) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), dropTimeout)
	defer cancel()
	return tmp.Discard(ctx)
}

// DropSchema drops a schema and its contents. If there are too many tables for one statement, it drops them in
// batches.
func (tmp *Temporary) DropSchema(ctx context.Context, name string) error {
	for some := math.MaxInt; ; {
		tables := tmp.tablesIn(name)
		text := "DROP SCHEMA " + expr.QuoteIdent(name) + " CASCADE"
		if some < len(tables) {
			text = "DROP TABLE " + strings.Join(tables[:some], ", ") + " CASCADE"
		}
		err := tmp.Executor.ExecuteText(ctx, text)
		switch e := pgerror.As(err); {
		case e != nil && e.Code == pgerror.ProgramLimitExceeded && min(some, len(tables)) > 1:
			some = min(some, len(tables)) / 2
		case err != nil || some >= len(tables):
			return err
		}
	}
}

// WritesOnlyTempTables reports whether a plan writes or locks only the session's temporary tables, which is allowed
// in a READ ONLY transaction.
func (tmp *Temporary) WritesOnlyTempTables(p *plan.Plan) bool {
	own := tmp.Catalog.Current().Schema(tmp.Names.TempSchema)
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
func (tmp *Temporary) tablesIn(name string) (tables []string) {
	schema := tmp.Catalog.Current().Schema(name)
	if schema == nil {
		return nil
	}
	for _, t := range tmp.Catalog.Current().TablesIn(schema.ID) {
		if t.Kind() == "table" {
			tables = append(tables, expr.QuoteIdent(name)+"."+expr.QuoteIdent(t.Name))
		}
	}
	return tables
}
