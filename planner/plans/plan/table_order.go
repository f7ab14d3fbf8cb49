package plan

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// TableOrderRows is the size of the largest result that a Scan returns entirely in its TableOrder.
const TableOrderRows = 1000

// TableOrder orders the rows of a Scan by catalog.Table.OrderColumns. Applications rely on PostgreSQL returning a small
// table in a stable order, whereas partitions answer in any order. A scan that locks its rows collects them all first, so
// it orders any number of them.
type TableOrder struct {
	// Keys refer to the projection of PushdownExpr.Sent.
	Keys []command.SortKey
	// Stored means that each partition stores the scanned rows in this order, so that merging them is enough.
	Stored bool
}

// Sent returns the expressions that partitions evaluate. Their projection ends with OrderKey.
func (p *PushdownExpr) Sent() command.PushdownExpr {
	sent := p.PushdownExpr
	sent.Project = append(slices.Clip(p.Project), p.OrderKey...)
	return sent
}

// tableOrderLabels returns the text that EXPLAIN shows for the keys of s.TableOrder.
func (s *Scan) tableOrderLabels() (labels []string) {
	project := s.Program.Sent().Project
	for _, k := range s.TableOrder.Keys {
		labels = append(labels, expr.Excerpt(project[k.Column]))
	}
	return labels
}
