package advisor

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
)

const (
	// minRelief is the factor by which spreading must be predicted to lower the work of the busiest node.
	minRelief = 1.5
	// maxUnsampledSize is the size, as a multiple of split_size, up to which a database waits for samples. After an import, only
	// the application's first transactions can show its tenants.
	maxUnsampledSize = 2
	// schemasPerJob limits the pause at the end of a job, which grows with the number of tables.
	schemasPerJob = 8
)

// Spread returns the changes that the server should make without being asked, because the auto tables have outgrown their
// partition. The summary gives the reason, also if there are no changes. It implies in.Transparent, and has the errors of Advise.
func Spread(ctx context.Context, in Input) (*Advice, error) {
	in.Transparent = true
	s := newSchema(&in)
	usage, needed := s.autoUsage()
	if !needed {
		return &Advice{Summary: "The tables that may be spread are below split_size and split_load."}, nil
	}
	a, err := s.advise(ctx, &in)
	if err != nil {
		return nil, err
	}
	limit := s.catalog.Cluster.SplitThreshold()
	tooLarge, verdict := usage.Bytes >= limit.Bytes, ""
	switch p := a.Prediction; {
	case slices.ContainsFunc(a.Changes, Change.inheritsPolicy):
		a.Changes, verdict = nil, "The advice would subject tables to the policy or the requirements of another table."
	case p == nil && usage.Bytes/maxUnsampledSize < limit.Bytes:
		a.Changes, verdict = nil, "There are too few samples."
	case len(a.Changes) == 0 && tooLarge:
		a.Changes, verdict = s.hashLargest(usage.Bytes, limit.Bytes), "No tenant was found, so the largest tables are placed by hash."
		if a.Changes == nil {
			verdict = "No tenant was found, and no large table can be placed by hash."
		}
	case p == nil:
		verdict = "Several schemas have the same tables."
	case len(a.Changes) == 0:
		verdict = "Too many transactions would cross partitions."
	case tooLarge:
		verdict = fmt.Sprintf("The advice keeps %s of the transactions single-partition.", percent(p.Predicted.All.Share()))
	case slices.ContainsFunc(s.tables, func(t *table) bool { return t.Spread.Undone }):
		a.Changes, verdict = nil, "An earlier attempt raised the work of the busiest node, and was undone."
	case minRelief*p.PredictedWork > p.CurrentWork:
		a.Changes, verdict = nil, fmt.Sprintf("The busiest node would still have %s of its work.", percent(p.PredictedWork/p.CurrentWork))
	default:
		a.Baseline = p.CurrentWork
		verdict = fmt.Sprintf("The advice keeps %s of the transactions single-partition, and should leave the busiest node %s of its work.",
			percent(p.Predicted.All.Share()), percent(p.PredictedWork/p.CurrentWork))
	}
	a.Summary = fmt.Sprintf("The auto tables had %s of split_size and %s of split_load. %s",
		percent(float64(usage.Bytes)/float64(limit.Bytes)), percent(float64(usage.Load)/float64(limit.Load)), verdict)
	return a, nil
}

// Jobs divides the statements of the advice into independent jobs, because a job starts again whenever one of its tables is altered
// or truncated. Each tree of tables gets a job. The largest comes first, and includes the reference tables.
func (a *Advice) Jobs() [][]string {
	if len(a.Changes) == 0 || a.Changes[0].Kind == Schema {
		return slices.Collect(slices.Chunk(a.Statements(), schemasPerJob))
	}
	if a.Changes[0].Kind == Auto { // the tables of a partly undone placement would be apart
		return [][]string{a.Statements()}
	}
	var roots []*catalog.Table
	rootOf, bytes := make(map[*catalog.Table]*catalog.Table), make(map[*catalog.Table]int64)
	for _, c := range a.Changes { // parents precede their children
		if c.Kind == Replicate {
			continue
		}
		root := cmp.Or(rootOf[c.Parent], c.Parent, c.Table)
		if _, known := bytes[root]; !known {
			roots = append(roots, root)
		}
		rootOf[c.Table], bytes[root] = root, bytes[root]+c.RewriteBytes
	}
	slices.SortStableFunc(roots, func(x, y *catalog.Table) int { return cmp.Compare(bytes[y], bytes[x]) })
	jobs := make([][]string, max(1, len(roots)))
	for _, c := range a.Changes {
		i := max(0, slices.Index(roots, rootOf[c.Table]))
		jobs[i] = append(jobs[i], c.Statement)
	}
	return jobs
}

// inheritsPolicy reports whether the table joins placement groups whose policy may reject rows.
func (c Change) inheritsPolicy() bool {
	return c.Parent != nil && c.Parent.Grouped() && (c.Parent.Placement.Policy != catalog.HashPolicy || c.Parent.Rules.Restricts())
}

// hashLargest hashes auto tables until half of the size limit is left. It keeps those that are too small to matter.
func (s *schema) hashLargest(bytes, limit int64) (changes []Change) {
	tables := s.tablesWhere(func(t *table) bool { return t.auto && t.size.Bytes >= limit/100 })
	slices.SortStableFunc(tables, func(a, b *table) int { return cmp.Compare(b.size.Bytes, a.size.Bytes) })
	for _, t := range tables {
		if bytes > limit/2 {
			bytes, changes = bytes-t.size.Bytes, append(changes, alterTable(s, t, &choice{method: individual}))
		}
	}
	return changes
}
