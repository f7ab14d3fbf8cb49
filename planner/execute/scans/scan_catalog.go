package scans

import (
	"context"
	"iter"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// catalogRows streams a relation of pg_catalog or information_schema. Rows are computed on demand.
type catalogRows struct {
	sc    *Scanner
	plan  *plan.VirtualScan
	scan  pgcatalog.Scan
	begun bool

	buffered operator.BufferedRows // all rows of a lookup that found few
	pull     func() ([]datum.Datum, error, bool)
	stop     func()
}

// maxBufferedCatalogRows is the number of rows up to which a lookup is computed at once. That is much cheaper than
// starting a coroutine, and a join makes one lookup for each outer row.
const maxBufferedCatalogRows = 64

func (r *catalogRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if err := operator.CheckCancel(ctx); err != nil {
		return nil, false, err
	}
	if !r.begun {
		r.begun = true
		if err := r.begin(ctx); err != nil {
			return nil, false, err
		}
	}
	if r.pull == nil {
		return r.buffered.Next(ctx)
	}
	row, err, ok := r.pull()
	r.recordExamined()
	return row, ok && err == nil, err
}

func (r *catalogRows) begin(ctx context.Context) error {
	source, err := r.sc.catalogSource(ctx)
	if source == nil {
		return err
	}
	r.scan = pgcatalog.Scan{Table: r.plan.Table, AnyOf: r.conditions(), Unused: r.plan.Unused}
	rows := source.Rows(ctx, &r.scan)
	if r.plan.Lookup != nil {
		for row, err := range rows {
			if err != nil {
				return err
			}
			if r.buffered.Rows = append(r.buffered.Rows, operator.Clone(row)); len(r.buffered.Rows) > maxBufferedCatalogRows {
				break
			}
		}
		if len(r.buffered.Rows) <= maxBufferedCatalogRows {
			r.recordExamined()
			return nil
		}
		r.buffered.Close()
	}
	r.pull, r.stop = iter.Pull2(rows)
	return nil
}

// conditions evaluates the values of the scan's lookup.
func (r *catalogRows) conditions() (anyOf []pgcatalog.Condition) {
	for _, keys := range r.plan.Lookup {
		c := make(pgcatalog.Condition, 0, len(keys))
		for i := range keys {
			if values, prefix, ok := keys[i].Resolve(&r.sc.Env); ok {
				c = append(c, pgcatalog.Key{Column: keys[i].Key.(*expr.Column).Index, Values: values, Prefix: prefix})
			}
		}
		anyOf = append(anyOf, c)
	}
	return anyOf
}

func (r *catalogRows) recordExamined() {
	r.sc.Stats.RecordScanned(r.scan.Examined)
	r.scan.Examined = 0
}

func (r *catalogRows) Close() {
	if r.buffered.Close(); r.stop != nil {
		r.stop()
	}
}

// catalogSource returns the state of the catalog from which the statement computes all system relations. It returns nil
// if there is no session.
func (sc *Scanner) catalogSource(ctx context.Context) (*pgcatalog.Source, error) {
	if sc.source == nil && sc.Settings.Catalog != nil {
		if sc.Tx != nil && !sc.Tx.SingleStatement() {
			if err := sc.Tx.Reads.QueryCatalog(ctx); err != nil {
				return nil, err
			}
		} else {
			sc.svc.deps.Catalog.TryRefresh(ctx)
		}
		sc.source = sc.Settings.Catalog()
	}
	return sc.source, nil
}
