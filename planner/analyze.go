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

// sampleTables has the tables that ANALYZE or VACUUM names, or all of the database, sampled for the statistics by which
// this node plans joins.
func (s *Session) sampleTables(ctx context.Context, v *ast.Vacuum) error {
	tables, err := s.toAnalyze(v)
	if err != nil || !v.Sample {
		return err
	}
	if err := s.backend.learnSizes(ctx); err != nil {
		return err
	}
	for _, t := range tables {
		if err := s.analyzeTable(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// toAnalyze are the tables that a statement is about. The client hears of those that are passed over.
func (s *Session) toAnalyze(v *ast.Vacuum) (tables []*catalog.Table, err error) {
	snap := s.catalog()
	if v.Tables == nil {
		own := make(map[object.OID]bool, len(snap.Schemas)) // others are of other databases, or sessions
		for _, schema := range snap.Schemas {
			own[schema.ID] = !catalog.OthersTemporary(schema.Name, s.temporary.schema)
		}
		for _, t := range snap.Names {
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
		if err := s.relation(text, func(n catalog.Name) bool {
			t = snap.Names[n]
			return t != nil || systemTable(snap, n) || snap.Definition(n) != nil
		}); err != nil {
			return nil, err
		}
		what := "vacuum"
		if v.Analyze {
			what = "analyze"
		}
		switch {
		case t == nil: // of the system: it has no statistics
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

// analyzable reports whether a table has rows that all can see.
func analyzable(t *catalog.Table) bool {
	return !t.IsView() && !t.Fenced && t.Holder.IsZero()
}

func (s *Session) mayAnalyze(snap *catalog.Snapshot, t *catalog.Table) bool {
	return s.actor().Owns(snap.Entry(t.OID, catalog.TableClass))
}

// analyzeTable samples a table, as its newest descriptor has it.
func (s *Session) analyzeTable(ctx context.Context, t *catalog.Table) error {
	for range 3 {
		rows, err := s.backend.deps.Executor.Analyze(ctx, t)
		if err == nil {
			s.backend.sizes.counted(t.ID, rows)
		}
		if !errors.Is(err, execute.ErrReplan) {
			return err
		}
		if err := s.replan(ctx); err != nil {
			return err
		}
		if t = s.known().Tables[t.ID]; t == nil { // dropped meanwhile
			return nil
		}
	}
	return nil // it is changed again and again: the next time
}
