package indexes

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

const (
	// unfilteredEntries is the number of entries that a lookup reads before it pays to prepare an entryFilter.
	unfilteredEntries = 32
	// maxFutileTests is the number of entries after which an entryFilter is dropped, unless it has rejected one of them.
	maxFutileTests = 256
)

// entryFilter tests the terms of a read's filter that need only an index entry, so that the read need not fetch the object. The read
// still applies its whole filter to the remaining objects.
type entryFilter struct {
	terms  []expr.Expr
	rows   *index.RowDecoder
	useful bool // it has rejected an entry
}

// newEntryFilter returns nil if the entries decide no term. It omits the terms on the first key alone, which the spans apply.
func (f *Scanner) newEntryFilter() *entryFilter {
	x := f.index()
	var terms []expr.Expr
	var needed datum.ColumnSet
	required := []expr.Expr{f.options.Filter}
	if and, ok := f.options.Filter.(*expr.And); ok {
		required = and.Args
	}
	for _, term := range required {
		used := map[int]bool{}
		expr.Columns(term, used)
		own := slices.Clone(needed)
		for c := range used {
			own = own.With(c)
		}
		appliesToLaterKey := len(used) > 1 || len(used) == 1 && !used[x.Keys[0].Column]
		if appliesToLaterKey && !expr.HasSubquery(term) && index.Covers(f.table.Desc, x, own) {
			terms, needed = append(terms, term), own
		}
	}
	if terms == nil {
		return nil
	}
	return &entryFilter{terms: terms, rows: index.NewRowDecoder(f.table.Desc, x, needed)}
}

// filtersOut reports whether an entry shows that its object fails the filter. A term that raises an error decides nothing, because
// row security or an earlier term may keep the read from evaluating it.
func (f *Scanner) filtersOut(e indexEntry, id object.ID) bool {
	switch first := inject.Shrink(inject.RequestTargets, unfilteredEntries, 2); {
	case f.entries == first && f.options.Filter != nil && f.rows == nil:
		f.filter = f.newEntryFilter()
	case f.entries == first+maxFutileTests && f.filter != nil && !f.filter.useful:
		f.filter = nil
	}
	if f.filter == nil {
		return false
	}
	row := f.filter.rows.Values(e.keys, []byte(id.Key()), e.included)
	if row == nil {
		return false
	}
	outer := f.env.Row
	defer func() { f.env.Row = outer }()
	f.env.Row = row
	for _, term := range f.filter.terms {
		if passes, err := expr.EvalFilter(term, f.env); !passes && err == nil {
			f.filter.useful = true
			return true
		}
	}
	return false
}
