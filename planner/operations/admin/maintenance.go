package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Vacuum executes VACUUM or ANALYZE on the named tables, or on all tables of the database if none are named. All nodes receive the
// resulting statistics.
func (s *Statements) Vacuum(ctx context.Context, v *ast.Vacuum, settings *stmt.Settings) error {
	tables, err := s.tablesToAnalyze(v)
	if err != nil {
		return err
	}
	if !v.Analyze {
		err = s.eachTable(ctx, tables, func(t *catalog.Table) error { return s.Executor.DML().Vacuum(ctx, t, settings) })
	}
	if err != nil || !v.Sample {
		return err
	}
	if err := s.Sizes.Refresh(ctx, tables); err != nil {
		return err
	}
	return s.eachTable(ctx, tables, func(t *catalog.Table) error { return s.Executor.Statistics().Refresh(ctx, t, false) })
}

func (s *Statements) eachTable(ctx context.Context, tables []*catalog.Table, process func(*catalog.Table) error) error {
	for _, t := range tables {
		if err := s.withLatest(ctx, t, process); err != nil {
			return err
		}
	}
	return nil
}

// tablesToAnalyze returns the tables that an ANALYZE or VACUUM applies to. It warns the client about named tables
// that it skips.
func (s *Statements) tablesToAnalyze(v *ast.Vacuum) (tables []*catalog.Table, err error) {
	snap := s.Names.Snapshot()
	if v.Tables == nil {
		own := make(map[object.OID]bool) // excludes schemas of other databases and sessions
		for schema := range snap.Schemas.All() {
			own[schema.ID] = !catalog.IsOtherTempSchema(schema.Name, s.Names.TempSchema)
		}
		for t := range snap.TablesByName.Values() {
			if own[t.Schema] && analyzable(t) && s.mayAnalyze(snap, t) {
				tables = append(tables, t)
			}
		}
		slices.SortFunc(tables, func(a, b *catalog.Table) int { return cmp.Compare(a.ID, b.ID) })
		return tables, nil
	}
	for _, name := range v.Tables {
		text := expr.QuoteIdent(name.Name)
		if name.Schema != "" {
			text = expr.QuoteIdent(name.Schema) + "." + text
		}
		var t *catalog.Table
		if err := s.Names.ResolveRelation(text, func(n catalog.QualifiedName) bool {
			t = snap.TablesByName.Get(n)
			return t != nil || sessionenv.SystemTable(snap, n) || snap.Definition(n) != nil
		}); err != nil {
			return nil, err
		}
		what := "vacuum"
		if v.Analyze {
			what = "analyze"
		}
		switch {
		case t == nil: // system tables have no statistics
		case !s.mayAnalyze(snap, t):
			s.Conn.Notice("WARNING", "01000", fmt.Sprintf("skipping \"%s\" --- only table or database owner can %s it", t.Name, what))
		case !analyzable(t):
			s.Conn.Notice("WARNING", "01000", fmt.Sprintf("skipping \"%s\" --- cannot %s non-tables or special system tables", t.Name, what))
		default:
			tables = append(tables, t)
			for _, sub := range snap.Descendants(t) {
				if analyzable(sub) && s.mayAnalyze(snap, sub) {
					tables = append(tables, sub)
				}
			}
		}
	}
	return tables, nil
}

// analyzable reports whether a table stores rows and is visible to all sessions.
func analyzable(t *catalog.Table) bool {
	return !t.IsView() && !t.Fenced && t.Holder.IsZero()
}

func (s *Statements) mayAnalyze(snap *catalog.Snapshot, t *catalog.Table) bool {
	return s.Identity.Actor().Owns(snap.Entry(t.OID, catalog.TableClass))
}

// withLatest calls process. If the table's descriptor is out of date, it retries with the latest one.
func (s *Statements) withLatest(ctx context.Context, t *catalog.Table, process func(*catalog.Table) error) error {
	for range 3 {
		err := process(t)
		if !errors.Is(err, routing.ErrReplan) {
			return err
		}
		if err := s.Catalog.Refresh(ctx); err != nil {
			return err
		}
		t = s.Catalog.Current().Tables.Get(t.ID)
		if t == nil { // dropped concurrently
			return nil
		}
	}
	return nil // the table keeps changing; skip it this time
}

// CheckReindex checks that the object that REINDEX names exists and that the current role owns it. It returns the OID of
// the table, schema or database.
func (s *Statements) CheckReindex(r *ast.Reindex) (object.OID, error) {
	if what := r.Kind; r.Concurrently || what != "INDEX" && what != "TABLE" {
		if r.Concurrently {
			what = "CONCURRENTLY"
		}
		if err := s.Tx.RejectInBlock("REINDEX " + what); err != nil {
			return 0, err
		}
	}
	snap, need := s.Names.Snapshot(), catalog.RequiredPrivilege{Owner: true}
	switch r.Kind {
	case "SCHEMA":
		schema := snap.Schema(r.Name.Name)
		if schema == nil {
			return 0, pgerror.New(pgerror.InvalidSchemaName, "schema \"%s\" does not exist", r.Name.Name)
		}
		need.OID, need.Class = schema.ID, catalog.SchemaClass
	case "DATABASE", "SYSTEM":
		if r.Name.Name != s.Conn.Database {
			return 0, pgerror.New(pgerror.FeatureNotSupported, "can only reindex the currently open database")
		}
		need.OID, need.Class = snap.DatabaseOID(), catalog.DatabaseClass
	default:
		table, err := s.reindexTarget(snap, r)
		if err != nil {
			return 0, err
		}
		need.OID, need.Class = table, catalog.TableClass
	}
	if denied := s.Identity.Actor().CheckPrivilege(&need); denied != nil {
		return 0, denied
	}
	return need.OID, nil
}

// IndexesToRebuild returns the substatements of a REINDEX whose object has the given OID. For a partitioned table or one of
// its indexes, they include all outdated indexes of the subtables.
func (s *Statements) IndexesToRebuild(r *ast.Reindex, target object.OID) (list []*ast.RebuildIndexes) {
	snap := s.Names.Snapshot()
	for t := range snap.TablesByName.Values() {
		schema := snap.SchemaName(t.Schema)
		inDatabase := r.Kind == "DATABASE" && snap.Schema(schema) != nil && snap.Schema(schema).ID == t.Schema
		isBelow := slices.ContainsFunc(snap.Lineage(t)[1:], func(above *catalog.Table) bool { return above.OID == target })
		if !inDatabase && !isBelow && t.OID != target && t.Schema != target || catalog.IsOtherTempSchema(schema, s.Names.TempSchema) {
			continue
		}
		rebuild := &ast.RebuildIndexes{Table: ast.TableName{Schema: schema, Name: t.Name}}
		for i := range t.Indexes {
			x := &t.Indexes[i]
			if tables.MayBeOutdated(snap, t, x) && (r.Kind != "INDEX" || isBelow || x.Name == r.Name.Name) {
				rebuild.Indexes = append(rebuild.Indexes, x.Name)
			}
		}
		if rebuild.Indexes != nil {
			list = append(list, rebuild)
		}
	}
	return list
}

// reindexTarget returns the table that REINDEX TABLE names, or the table of the index that REINDEX INDEX names.
func (s *Statements) reindexTarget(snap *catalog.Snapshot, r *ast.Reindex) (table object.OID, err error) {
	text := expr.QuoteIdent(r.Name.Name)
	if r.Name.Schema != "" {
		text = expr.QuoteIdent(r.Name.Schema) + "." + text
	}
	isIndex := false
	err = s.Names.ResolveRelation(text, func(n catalog.QualifiedName) bool {
		t := snap.TablesByName.Get(n)
		if t == nil {
			t, _ = snap.IndexNamed(n)
			isIndex = t != nil
		}
		if t != nil {
			table = t.OID
		}
		return t != nil || sessionenv.SystemTable(snap, n)
	})
	switch {
	case err != nil:
	case isIndex && r.Kind == "TABLE":
		err = pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a table or materialized view", r.Name.Name)
	case !isIndex && r.Kind == "INDEX":
		err = pgerror.New(pgerror.WrongObjectType, "\"%s\" is not an index", r.Name.Name)
	}
	return table, err
}

// Checkpoint executes CHECKPOINT. Every commit is durable in a Raft log, and each store decides when to flush, so it
// only checks the privilege.
func (s *Statements) Checkpoint() error {
	if !s.Identity.Actor().Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "must be superuser to do CHECKPOINT")
	}
	return nil
}

// Cluster executes CLUSTER. Rows are always stored in primary key order, so it only checks that the named table and
// index exist.
func (s *Statements) Cluster(c *ast.Cluster) error {
	if c.Table == nil {
		return s.Tx.RejectInBlock("CLUSTER")
	}
	table := ast.Reindex{Kind: "TABLE", Name: *c.Table}
	if _, err := s.CheckReindex(&table); err != nil || c.Index.Name == "" {
		return err
	}
	snap := s.Names.Snapshot()
	oid, err := s.reindexTarget(snap, &table)
	if t := snap.TableByOID(oid); t != nil && !t.HasIndex(c.Index.Name) {
		return pgerror.New(pgerror.UndefinedObject, "index \"%s\" for table \"%s\" does not exist", c.Index.Name, t.Name)
	}
	return err
}
