package planner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/execute"
)

// sampleTables samples the tables named by ANALYZE or VACUUM, or all tables of the database if none are named. This
// node uses the resulting statistics to plan joins.
func (s *Session) sampleTables(ctx context.Context, v *ast.Vacuum) error {
	tables, err := s.tablesToAnalyze(v)
	if err != nil || !v.Sample {
		return err
	}
	if err := s.backend.refreshSizes(ctx); err != nil {
		return err
	}
	for _, t := range tables {
		if err := s.analyzeTable(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// tablesToAnalyze returns the tables that an ANALYZE or VACUUM applies to. It warns the client about named tables
// that it skips.
func (s *Session) tablesToAnalyze(v *ast.Vacuum) (tables []*catalog.Table, err error) {
	snap := s.catalog()
	if v.Tables == nil {
		own := make(map[object.OID]bool, len(snap.Schemas)) // excludes schemas of other databases and sessions
		for _, schema := range snap.Schemas {
			own[schema.ID] = !catalog.IsOtherTempSchema(schema.Name, s.temporary.schema)
		}
		for _, t := range snap.TablesByName {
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
		if err := s.resolveRelation(text, func(n catalog.QualifiedName) bool {
			t = snap.TablesByName[n]
			return t != nil || systemTable(snap, n) || snap.Definition(n) != nil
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
			s.notice("WARNING", "01000", fmt.Sprintf("skipping \"%s\" --- only table or database owner can %s it", t.Name, what))
		case !analyzable(t):
			s.notice("WARNING", "01000", fmt.Sprintf("skipping \"%s\" --- cannot %s non-tables or special system tables", t.Name, what))
		default:
			tables = append(tables, t)
		}
	}
	return tables, nil
}

// analyzable reports whether a table stores rows and is visible to all sessions.
func analyzable(t *catalog.Table) bool {
	return !t.IsView() && !t.Fenced && t.Holder.IsZero()
}

func (s *Session) mayAnalyze(snap *catalog.Snapshot, t *catalog.Table) bool {
	return s.actor().Owns(snap.Entry(t.OID, catalog.TableClass))
}

// analyzeTable samples a table. If the table's descriptor is out of date, it retries with the latest one.
func (s *Session) analyzeTable(ctx context.Context, t *catalog.Table) error {
	for range 3 {
		rows, err := s.backend.deps.Executor.Analyze(ctx, t)
		if err == nil {
			s.backend.sizes.setRowCount(t.ID, rows)
		}
		if !errors.Is(err, execute.ErrReplan) {
			return err
		}
		if err := s.refreshCatalog(ctx); err != nil {
			return err
		}
		if t = s.currentCatalog().Tables[t.ID]; t == nil { // dropped concurrently
			return nil
		}
	}
	return nil // the table keeps changing; skip it this time
}
