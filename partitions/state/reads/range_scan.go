package reads

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/schema"
)

// rangeScan holds the key ranges and the order of a Query or of a command.LocalScan.
type rangeScan struct {
	t       *schema.Table
	expr    *command.PushdownExpr
	spans   []command.Span // ascending and disjoint
	reverse bool
}

// has reports whether an ID lies in one of the ranges.
func (s rangeScan) has(id object.ID) bool {
	return slices.ContainsFunc(s.spans, func(span command.Span) bool { return span.Start <= id && id < span.End })
}

// topN returns how a lookup provides the first objects, or nil if it does not. The arguments are those of a command.Read.
func (s rangeScan) topN(l *command.IndexLookup, limit, afterInSpan int64) *indexes.TopN {
	perSpan := afterInSpan > 0
	if perSpan {
		limit = afterInSpan
	}
	if limit <= 0 || len(l.Spans) > indexes.MaxTopNSpans && !perSpan {
		return nil
	}
	n := indexes.NewTopN(s.t, l, s.groupPrefix(), s.orderOfColumns(l), limit)
	if n != nil {
		n.PerSpan = perSpan
	}
	return n
}

// groupPrefix returns the key of the only placement group that the ranges cover, or nil.
func (s rangeScan) groupPrefix() []byte {
	n := s.t.Desc.Placement.Group.Columns
	if n == 0 || len(s.spans) == 0 || s.fixedKeys() < n {
		return nil
	}
	return datum.LeadingKeyParts([]byte(s.spans[0].Start.Key()), s.t.KeyTypes[:n])
}

// orderOfColumns returns the order of the result in the form that indexes.NewTopN takes.
func (s rangeScan) orderOfColumns(l *command.IndexLookup) (order []command.SortKey) {
	if s.expr.KeyOrder {
		for _, c := range s.t.Desc.PrimaryKey {
			order = append(order, command.SortKey{Column: c, Descending: s.reverse, NullsFirst: s.reverse})
		}
		return order
	}
	for _, o := range s.expr.OrderBy {
		o.Column = indexes.SortColumn(s.t, l, s.expr.Project[o.Column])
		order = append(order, o)
	}
	return order
}

// fixedKeys returns the number of leading primary key columns that have a single value across all ranges.
func (s rangeScan) fixedKeys() int {
	start, end := s.spans[0].Start, s.spans[len(s.spans)-1].End
	rest := []byte(start.Key())
	for n, t := range s.t.KeyTypes {
		var err error
		if _, rest, err = datum.DecodeKeyPart(rest, t); err != nil || string(end) > string(datum.PrefixEnd([]byte(start[:len(start)-len(rest)]))) {
			return n
		}
	}
	return len(s.t.KeyTypes)
}
