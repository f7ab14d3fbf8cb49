package planner

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/settings"
)

// Temporary tables are ordinary tables in a private schema. The session creates the schema on demand and drops it
// when it ends.

// tempTableState tracks the temporary tables of a session.
type tempTableState struct {
	schema   string // name of the session's temporary schema
	mayExist bool   // the session has tried to create the schema
	// onCommit holds the ON COMMIT action of each table that has one other than PRESERVE ROWS. dirty marks the
	// tables that were written since their action last ran.
	onCommit map[object.OID]ast.OnCommit
	dirty    map[object.OID]bool
}

// temporarySchema returns the name of a session's temporary schema. The name includes the node's start time,
// because process IDs are reused after a restart.
func (b *Backend) temporarySchema(pid uint32) string {
	return fmt.Sprint(catalog.TemporaryPrefix, pid, "_", b.incarnation())
}

func (b *Backend) incarnation() string { return strconv.FormatInt(b.started.UnixMilli(), 36) }

// prepareTemporary creates the session's temporary schema if the statement creates an object in it. It must be
// called before the statement is bound.
func (s *Session) prepareTemporary(ctx context.Context, tree ast.Statement) error {
	var name ast.TableName
	var kept ast.Persistence
	switch create := tree.(type) {
	case *ast.CreateTable:
		name, kept = create.Name, create.Persistence
	case *ast.CreateTableAs:
		name, kept = create.Name, create.Persistence
	case *ast.CreateView:
		name, kept = create.Name, create.Persistence
	case *ast.CreateSequence:
		name, kept = create.Name, create.Persistence
	case *ast.CreateEnum:
		name = create.Name
	case *ast.CreateDomain:
		name = create.Name
	default:
		return nil
	}
	if name.Schema == "" {
		path, _ := s.settingValue("search_path")
		if names, _ := settings.SplitNames(path); len(names) > 0 {
			name.Schema = names[0]
		}
	}
	switch {
	case kept != ast.Temporary && name.Schema != "pg_temp" && name.Schema != s.temporary.schema:
		return nil
	case s.security.restricted(): // the object could hide one that the caller names later
		return errRestricted("create temporary objects")
	case s.catalog().Schema(s.temporary.schema) != nil:
		return nil
	}
	s.temporary.mayExist = true
	return s.executeUnchecked(ctx, &plan.Plan{Tag: "CREATE SCHEMA", Root: &plan.ChangeSchema{
		Change: catalog.SchemaChange{Schema: catalog.Schema{Name: s.temporary.schema, Database: s.database}, Owner: s.role()},
	}})
}

// executeUnchecked executes a plan without checking privileges.
func (s *Session) executeUnchecked(ctx context.Context, p *plan.Plan) error {
	p.RequiredPrivileges = nil
	e, _, err := s.execute(ctx, p, nil, s.derived.settings)
	if err != nil {
		return err
	}
	defer e.Close()
	for {
		if _, more, err := e.Next(ctx); err != nil || !more {
			return err
		}
	}
}

// executeInternal executes an internal statement that drops or empties temporary objects. This is allowed in a READ
// ONLY transaction, but a transaction that has started reading from a snapshot cannot drop anything.
func (s *Session) executeInternal(ctx context.Context, text string) error {
	if s.tx.readOnly {
		s.tx.readOnly = false
		defer s.setReadOnly(true)
	}
	tree, err := dialect.Parse(ctx, text)
	if err != nil {
		return err
	}
	p, err := s.bindTo(ctx, &statement{tree: tree}, s.catalog())
	if err != nil {
		return err
	}
	if drop, ok := p.Root.(*plan.Drop); ok {
		drop.Notices = nil // the client did not issue this statement
	}
	return s.executeUnchecked(ctx, p)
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

// noteTemporary is called after a statement has run. It records the ON COMMIT action of a new temporary table, and
// marks the temporary tables that the statement wrote as dirty.
func (s *Session) noteTemporary(p *plan.Plan, tree ast.Statement) {
	if name, does := onCommit(tree); does != ast.PreserveRows {
		if create, ok := p.Root.(*plan.CreateTable); ok && create.Exists {
			return
		}
		schema := s.currentCatalog().Schema(s.temporary.schema)
		if schema == nil {
			return
		}
		if t := s.currentCatalog().TablesByName[catalog.QualifiedName{Schema: schema.ID, Name: name}]; t != nil {
			if s.temporary.onCommit == nil {
				s.temporary.onCommit, s.temporary.dirty = make(map[object.OID]ast.OnCommit), make(map[object.OID]bool)
			}
			s.temporary.onCommit[t.OID], s.temporary.dirty[t.OID] = does, does == ast.DropAtCommit
		}
	}
	if p.ReadOnly || len(s.temporary.onCommit) == 0 {
		return
	}
	for _, t := range p.Tables {
		if s.temporary.onCommit[t.OID] != ast.PreserveRows {
			s.temporary.dirty[t.OID] = true
		}
	}
}

// runOnCommitActions executes the ON COMMIT actions of temporary tables just before a commit.
func (s *Session) runOnCommitActions(ctx context.Context) error {
	if len(s.temporary.dirty) > 0 && s.tx.txn != nil {
		s.disableReplay()
		if err := s.tx.txn.SetConstraints(ctx, nil, false); err != nil { // check deferred constraints while the rows still exist
			return err
		}
	}
	var deletes []string
	for id := range s.temporary.dirty {
		delete(s.temporary.dirty, id)
		t := s.currentCatalog().TableByOID(id)
		if t == nil {
			continue
		}
		name := s.temporary.schema + "." + expr.QuoteIdent(t.Name)
		if s.temporary.onCommit[id] == ast.DeleteRows {
			deletes = append(deletes, fmt.Sprintf("d%d AS (DELETE FROM %s)", id, name))
		} else if err := s.executeInternal(ctx, "DROP TABLE "+name+" CASCADE"); err != nil {
			return err
		}
	}
	if deletes == nil {
		return nil
	}
	return s.executeInternal(ctx, "WITH "+strings.Join(deletes, ", ")+" SELECT") // one statement, because the tables may reference each other
}

// forgetDropped removes the ON COMMIT actions of tables that were dropped or never committed. It must be called
// between transactions, because ROLLBACK can restore a dropped table.
func (s *Session) forgetDropped() {
	for id := range s.temporary.onCommit {
		if s.currentCatalog().TableByOID(id) == nil {
			delete(s.temporary.onCommit, id)
		}
	}
}

// discardTemporary drops all temporary objects as part of the current transaction.
func (s *Session) discardTemporary(ctx context.Context) error {
	if !s.temporary.mayExist || s.currentCatalog().Schema(s.temporary.schema) == nil {
		return nil
	}
	return s.dropSchema(ctx, s.temporary.schema)
}

// dropTimeout limits how long a closing session waits for its temporary tables to be dropped.
const dropTimeout = 5 * time.Second

// dropTemporary drops the temporary tables of a closing session. If that fails, Backend.DropTemporary drops them
// later.
func (s *Session) dropTemporary() {
	if !s.temporary.mayExist {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), dropTimeout)
	defer cancel()
	s.singleStatement = true
	if err := s.discardTemporary(ctx); err != nil {
		s.logger().Warn("could not drop temporary tables", "schema", s.temporary.schema, "reason", err)
	}
}

// dropSchema drops a schema and its contents. If there are too many tables for one statement, it drops them in
// batches.
func (s *Session) dropSchema(ctx context.Context, name string) error {
	for some := math.MaxInt; ; {
		tables := s.tablesIn(name)
		text := "DROP SCHEMA " + expr.QuoteIdent(name) + " CASCADE"
		if some < len(tables) {
			text = "DROP TABLE " + strings.Join(tables[:some], ", ") + " CASCADE"
		}
		err := s.executeInternal(ctx, text)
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
func (s *Session) writesOnlyTempTables(p *plan.Plan) bool {
	own := s.currentCatalog().Schema(s.temporary.schema)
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
func (s *Session) tablesIn(name string) (tables []string) {
	schema := s.currentCatalog().Schema(name)
	if schema == nil {
		return nil
	}
	for _, t := range s.currentCatalog().Tables {
		if t.Schema == schema.ID && t.Kind() == "table" {
			tables = append(tables, expr.QuoteIdent(name)+"."+expr.QuoteIdent(t.Name))
		}
	}
	return tables
}

// DropTemporary drops orphaned temporary tables. They belong to sessions that were open when the node crashed, or
// that could not drop them in time. own reports whether a process ID belongs to this node.
func (b *Backend) DropTemporary(ctx context.Context, own func(pid uint32) bool) error {
	schemas := b.deps.Catalog.Catalog().Schemas
	open := b.activities.openPIDs() // read after schemas, so a schema's session is listed unless it has ended
	for _, schema := range schemas {
		number, found := strings.CutPrefix(schema.Name, catalog.TemporaryPrefix)
		number, since, _ := strings.Cut(number, "_")
		if pid, err := strconv.ParseUint(number, 10, 32); !found || err != nil || !own(uint32(pid)) || since == b.incarnation() && open[uint32(pid)] {
			continue
		}
		if err := b.withInternalSession(schema.Database, func(s *Session) error { return s.dropSchema(ctx, schema.Name) }); err != nil {
			return err
		}
	}
	return nil
}
