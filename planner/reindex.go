package planner

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
)

// reindex executes REINDEX. Index entries are written together with their rows, so there is nothing to rebuild. It
// only checks that the named object exists and that the current role owns it.
func (s *Session) reindex(r *ast.Reindex) error {
	if what := r.Kind; r.Concurrently || what != "INDEX" && what != "TABLE" {
		if r.Concurrently {
			what = "CONCURRENTLY"
		}
		if err := s.rejectInTransactionBlock("REINDEX " + what); err != nil {
			return err
		}
	}
	snap, need := s.catalog(), catalog.RequiredPrivilege{Owner: true}
	switch r.Kind {
	case "SCHEMA":
		schema := snap.Schema(r.Name.Name)
		if schema == nil {
			return pgerror.New(pgerror.InvalidSchemaName, "schema \"%s\" does not exist", r.Name.Name)
		}
		need.OID, need.Class = schema.ID, catalog.SchemaClass
	case "DATABASE", "SYSTEM":
		if r.Name.Name != s.startup.Database {
			return pgerror.New(pgerror.FeatureNotSupported, "can only reindex the currently open database")
		}
		need.OID, need.Class = snap.DatabaseOID(), catalog.DatabaseClass
	default:
		table, err := s.reindexTarget(snap, r)
		if err != nil {
			return err
		}
		need.OID, need.Class = table, catalog.TableClass
	}
	if refused := s.actor().CheckPrivilege(&need); refused != nil {
		return refused
	}
	return nil
}

// reindexTarget returns the table that REINDEX TABLE names, or the table of the index that REINDEX INDEX names.
func (s *Session) reindexTarget(snap *catalog.Snapshot, r *ast.Reindex) (table object.OID, err error) {
	text := expr.QuoteIdent(r.Name.Name)
	if r.Name.Schema != "" {
		text = expr.QuoteIdent(r.Name.Schema) + "." + text
	}
	isIndex := false
	err = s.resolveRelation(text, func(n catalog.QualifiedName) bool {
		t := snap.TablesByName[n]
		if t == nil {
			t, _ = snap.IndexNamed(n)
			isIndex = t != nil
		}
		if t != nil {
			table = t.OID
		}
		return t != nil || systemTable(snap, n)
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

// cluster executes CLUSTER. Rows are always stored in primary key order, so it only checks that the named table and
// index exist.
func (s *Session) cluster(c *ast.Cluster) error {
	if c.Table == nil {
		return s.rejectInTransactionBlock("CLUSTER")
	}
	table := ast.Reindex{Kind: "TABLE", Name: *c.Table}
	if err := s.reindex(&table); err != nil || c.Index.Name == "" {
		return err
	}
	snap := s.catalog()
	oid, err := s.reindexTarget(snap, &table)
	if t := snap.TableByOID(oid); t != nil && !t.HasIndex(c.Index.Name) {
		return pgerror.New(pgerror.UndefinedObject, "index \"%s\" for table \"%s\" does not exist", c.Index.Name, t.Name)
	}
	return err
}
