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

// Temporary tables are tables like others, in a schema that a session makes for itself, and that goes with it.

// temporary is what a session knows of its temporary tables.
type temporary struct {
	schema string // its name
	made   bool   // it may be there
	// onCommit says what is to be done with tables, where that is something, and dirty which have been written since.
	onCommit map[object.OID]ast.OnCommit
	dirty    map[object.OID]bool
}

// temporarySchema names the schema of a session. Process ids come again when a node starts anew, so the name has that
// time in it, too.
func (b *Backend) temporarySchema(pid uint32) string {
	return fmt.Sprint(catalog.TemporaryPrefix, pid, "_", b.incarnation())
}

func (b *Backend) incarnation() string { return strconv.FormatInt(b.started.UnixMilli(), 36) }

// prepareTemporary makes the session's schema before a statement that makes something in it is bound.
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
		path, _ := s.value("search_path")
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
	s.temporary.made = true
	return s.executeUnchecked(ctx, &plan.Plan{Tag: "CREATE SCHEMA", Root: &plan.ChangeSchema{
		Change: catalog.SchemaChange{Schema: catalog.Schema{Name: s.temporary.schema, Database: s.database}, Owner: s.role()},
	}})
}

// executeUnchecked executes a plan for the session, whatever its role may do.
func (s *Session) executeUnchecked(ctx context.Context, p *plan.Plan) error {
	p.Needs = nil
	e, _, err := s.execute(ctx, p, nil, s.now.settings)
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

// executeInternal executes a statement of the session's own, which gets rid of what is temporary.
// READ ONLY does not forbid that; but a transaction that has begun to read one instant can drop nothing.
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
		drop.Notices = nil // nobody has asked
	}
	return s.executeUnchecked(ctx, p)
}

// onCommit is what a statement says is to be done, at the end of a transaction, with the table that it makes.
func onCommit(tree ast.Statement) (table string, does ast.OnCommit) {
	switch create := tree.(type) {
	case *ast.CreateTable:
		return create.Name.Name, create.OnCommit
	case *ast.CreateTableAs:
		return create.Name.Name, create.OnCommit
	}
	return "", ast.PreserveRows
}

// noteTemporary learns of a temporary table that was made, and what of them is written.
func (s *Session) noteTemporary(p *plan.Plan, tree ast.Statement) {
	if name, does := onCommit(tree); does != ast.PreserveRows {
		if create, ok := p.Root.(*plan.CreateTable); ok && create.Exists {
			return
		}
		schema := s.known().Schema(s.temporary.schema)
		if schema == nil {
			return
		}
		if t := s.known().Names[catalog.Name{Schema: schema.ID, Name: name}]; t != nil {
			if s.temporary.onCommit == nil {
				s.temporary.onCommit, s.temporary.dirty = make(map[object.OID]ast.OnCommit), make(map[object.OID]bool)
			}
			s.temporary.onCommit[t.OID], s.temporary.dirty[t.OID] = does, does == ast.DropAtCommit
		}
	}
	if p.Reads || len(s.temporary.onCommit) == 0 {
		return
	}
	for _, t := range p.Tables {
		if s.temporary.onCommit[t.OID] != ast.PreserveRows {
			s.temporary.dirty[t.OID] = true
		}
	}
}

// endTemporary does what is to be done with temporary tables before a transaction is committed.
func (s *Session) endTemporary(ctx context.Context) error {
	if len(s.temporary.dirty) > 0 && s.tx.work != nil {
		s.fix()
		if err := s.tx.work.SetConstraints(ctx, nil, false); err != nil { // while the rows are there
			return err
		}
	}
	var deletes []string
	for id := range s.temporary.dirty {
		delete(s.temporary.dirty, id)
		t := s.known().TableByOID(id)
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
	return s.executeInternal(ctx, "WITH "+strings.Join(deletes, ", ")+" SELECT") // one statement, as they may refer to each other
}

// forgetDropped forgets the tables that were dropped, or never committed. It is called between transactions: ROLLBACK brings a table back.
func (s *Session) forgetDropped() {
	for id := range s.temporary.onCommit {
		if s.known().TableByOID(id) == nil {
			delete(s.temporary.onCommit, id)
		}
	}
}

// discardTemporary drops all that is temporary, as a part of the transaction.
func (s *Session) discardTemporary(ctx context.Context) error {
	if !s.temporary.made || s.known().Schema(s.temporary.schema) == nil {
		return nil
	}
	return s.dropSchema(ctx, s.temporary.schema)
}

// dropTimeout bounds how long the end of a session waits for its temporary tables to be dropped.
const dropTimeout = 5 * time.Second

// dropTemporary drops the temporary tables of a session that ends. Where that fails the node does it later.
func (s *Session) dropTemporary() {
	if !s.temporary.made {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), dropTimeout)
	defer cancel()
	s.alone = true
	if err := s.discardTemporary(ctx); err != nil {
		s.logger().Warn("temporary tables could not be dropped", "schema", s.temporary.schema, "reason", err)
	}
}

// dropSchema drops a schema and all that is in it, some tables at a time where these are too many for one statement.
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

// writesOwn reports whether all that a plan writes or locks are the session's temporary tables: a READ ONLY transaction
// may do that.
func (s *Session) writesOwn(p *plan.Plan) bool {
	own := s.known().Schema(s.temporary.schema)
	if own == nil {
		return false
	}
	if !p.Changes() {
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

// tablesIn are the names of the tables in a schema, as SQL has them.
func (s *Session) tablesIn(name string) (tables []string) {
	schema := s.known().Schema(name)
	if schema == nil {
		return nil
	}
	for _, t := range s.known().Tables {
		if t.Schema == schema.ID && t.Kind() == "table" {
			tables = append(tables, expr.QuoteIdent(name)+"."+expr.QuoteIdent(t.Name))
		}
	}
	return tables
}

// DropTemporary drops the temporary tables that sessions have left: those that were open when the node ended without
// a word, and those that had no time for it. own says which process ids are the node's.
func (b *Backend) DropTemporary(ctx context.Context, own func(pid uint32) bool) error {
	schemas := b.deps.Catalog.Catalog().Schemas
	open := b.activities.open() // who has made one of schemas and is not among them has ended
	for _, schema := range schemas {
		number, found := strings.CutPrefix(schema.Name, catalog.TemporaryPrefix)
		number, since, _ := strings.Cut(number, "_")
		if pid, err := strconv.ParseUint(number, 10, 32); !found || err != nil || !own(uint32(pid)) || since == b.incarnation() && open[uint32(pid)] {
			continue
		}
		if err := b.inOwnSession(schema.Database, func(s *Session) error { return s.dropSchema(ctx, schema.Name) }); err != nil {
			return err
		}
	}
	return nil
}
