package advisor

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

const (
	// maxSamples is the number of samples beyond which the advice hardly improves.
	maxSamples = 2000
	// minSamples is the number of usable samples below which there is no advice.
	minSamples = 100
	// minGain is the least increase of the single-partition share that justifies rewriting tables.
	minGain = 0.05
	// minCohesionGain is the least increase of the cohesion. Fewer, larger placement groups also share a partition by
	// chance more often, so a random workload can meet minGain alone.
	minCohesionGain = 0.10
	// minWriteSamples is the number of sampled writes from which a gain for the writes alone justifies advice.
	minWriteSamples = 50
	// maxSlowdown is the greatest factor by which advice may raise the estimated round trips.
	maxSlowdown = 1.1
	// maxConcentration limits how far the busiest partition's share of the load may move from an even share towards
	// all of the load.
	maxConcentration = 0.65
)

// Input holds everything that the advice is computed from.
type Input struct {
	// Catalog must be restricted to one database (see catalog.Snapshot.ForDatabase).
	Catalog *catalog.Snapshot
	// Actor is the role that asks. Transactions that used a table which it cannot read completely are ignored. Nil
	// means that privileges are not checked.
	Actor *catalog.Actor
	Sizes map[object.TableID]status.Size
	// ReferenceRows is the number of rows that a reference table may have.
	ReferenceRows int
	Samples       []workload.Sample // oldest first
	// RowsRead is the number of rows that the mean transaction examines, or 0 if it was not measured.
	RowsRead float64
	LookUp   LookUp
	// Reserve charges memory to the statement. It may be nil.
	Reserve func(bytes int64) error
	// Tenant is a table of Catalog, or nil. If it is set, the advice places all tables under it, even without samples and
	// without a predicted gain.
	Tenant *catalog.Table
	// Transparent excludes the changes that applications can notice: reference tables, which limit their rows, and
	// local_to_group, which changes the order of IDs.
	Transparent bool
	// Fixed reports whether a table must keep its placement. It may be nil.
	Fixed func(*catalog.Table) bool

	// unplaced holds the tables whose placement groups the advice ignores. See replaceSpreading.
	unplaced map[object.OID]bool
}

// LookUp reads the rows of t that have one of the given values in the columns of a unique key. It returns the listed
// columns of the rows that exist, in any order.
type LookUp func(ctx context.Context, t *catalog.Table, key []int, values [][]datum.Datum, columns []int) ([][]datum.Datum, error)

// Advice is the result of Advise.
type Advice struct {
	Summary string
	// Prediction is nil if there are too few samples.
	Prediction *Prediction
	// Changes lists the statements to run, in order. It is empty if there is nothing to gain.
	Changes []Change
	// Prerequisites lists statements that would allow better advice. Unlike Changes, they can break an application.
	// There are none without Input.Tenant.
	Prerequisites []string
	// Crossings lists why transactions will still use several partitions, most frequent first. Frequency among the writes counts too.
	Crossings []Crossing
	Notes     []string
	// Baseline is set by Spread. See catalog.AutoSpread.
	Baseline float64
}

// Statements returns the statements of the changes.
func (a *Advice) Statements() (list []string) {
	for _, c := range a.Changes {
		list = append(list, c.Statement)
	}
	return list
}

// Prediction describes the sampled transactions as they ran, and as they would run after the changes.
type Prediction struct {
	Current, Predicted Figures
	// CurrentWork and PredictedWork are the work of the busiest node for each statement, in requests. They are 0 if there is
	// nothing to gain.
	CurrentWork, PredictedWork float64
}

// Figures describes the cost of a workload, in the terms of ssmr.locality.
type Figures struct {
	All, Reads, Writes workload.Totals
	// Skew is the load of the busiest partition, divided by the mean load.
	Skew float64
}

// Change is one statement of the advice.
type Change struct {
	Statement string
	Reason    string
	Kind      ChangeKind
	Table     *catalog.Table // nil if Kind is Schema or Auto
	// Parent is the table above Table in its tree. It is nil for a root, and unless Kind is Group or Follow.
	Parent       *catalog.Table
	RewriteBytes int64
}

// ChangeKind says what a Change sets.
type ChangeKind string

// The kinds of changes.
const (
	Group        ChangeKind = "group"
	Follow       ChangeKind = "follow"
	Replicate    ChangeKind = "replicated"
	Hash         ChangeKind = "hash"
	Auto         ChangeKind = "auto"
	Schema       ChangeKind = "schema"
	LocalToGroup ChangeKind = "local_to_group"
)

// Crossing is one reason why transactions use several partitions.
type Crossing struct {
	Reason string
	Share  float64 // of all transactions, from 0 to 1
	// WriteShare is the share of the transactions that write.
	WriteShare float64
}

// Advise computes the advice. It fails only if in.Tenant is unsuitable, if ctx ends, or with an error of in.LookUp or
// in.Reserve.
func Advise(ctx context.Context, in Input) (*Advice, error) {
	s := newSchema(&in)
	if advice, err := s.replaceSpreading(ctx, in); advice != nil || err != nil {
		return advice, err
	}
	return s.advise(ctx, &in)
}

func (s *schema) advise(ctx context.Context, in *Input) (advice *Advice, err error) {
	var tenant *table
	if in.Tenant != nil {
		if err := s.checkTenant(in.Tenant); err != nil {
			return nil, err
		}
		tenant = s.byOID[in.Tenant.OID]
	}
	s.findLookupTables(tenant)
	r := &report{schema: s}
	if r.history, err = loadHistory(ctx, s, in); err != nil {
		return nil, err
	}
	if r.predicts() {
		r.observed = observe(s, r.history.transactions)
	}
	if tenant == nil {
		advice = r.adviseSchemaGroups()
	}
	switch {
	case advice != nil:
	case tenant != nil:
		advice, err = r.adviseFor(ctx, tenant)
	case r.predicts():
		advice, err = r.adviseFromSamples(ctx)
	default:
		advice = r.tooFewSamples()
	}
	if err != nil {
		return nil, err
	}
	s.reportAwaitedKeys(advice)
	s.reportSeparatedKeys(advice)
	s.reportNeedToSpread(advice)
	return advice, nil
}

// adviseFromSamples searches for the layout that suits the samples best.
func (r *report) adviseFromSamples(ctx context.Context) (*Advice, error) {
	s, history := r.schema, r.history
	best, err := s.findLayout(ctx, history)
	if err != nil {
		return nil, err
	}
	if best == nil {
		best = s.currentLayout()
	}
	if best, err = newSearch(s, history.transactions).placeAutoTables(ctx, best); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(s.tables, best.alters) {
		return r.recommend(best), nil
	}
	return r.nothingToGain(), nil
}

// findLayout searches with half of the transactions. It returns nil unless the other half confirms a gain.
func (s *schema) findLayout(ctx context.Context, h *history) (layout, error) {
	half := len(h.transactions) / 2
	best, err := newSearch(s, h.transactions[:half]).run(ctx)
	if err != nil || !s.gains(best, h.transactions[half:]) {
		return nil, err
	}
	return best, nil
}

// gains reports whether a layout is clearly better than the current one, for all transactions or for the writes. Cheap
// reads are often so many that they would hide a gain of the writes.
func (s *schema) gains(l layout, transactions []*transaction) bool {
	all := s.compare(l, transactions)
	if all.after.All.RoundTrips > maxSlowdown*all.baseline.All.RoundTrips {
		return false
	}
	writes := slices.DeleteFunc(slices.Clone(transactions), func(tx *transaction) bool { return !tx.Writes() })
	return all.raisesShare() ||
		len(writes) >= minWriteSamples && all.after.All.Share() > all.baseline.All.Share() && s.compare(l, writes).raisesShare()
}

// comparison holds the baseline of some transactions, and their predictions for the current layout and for another one.
type comparison struct{ baseline, before, after outcome }

func (s *schema) compare(l layout, transactions []*transaction) comparison {
	base := baseline(s, transactions)
	c := comparison{baseline: base, before: base, after: predict(s, l, transactions)}
	if !slices.ContainsFunc(transactions, (*transaction).usesAutoTable) { // the baseline is an observation
		c.before = predict(s, s.currentLayout(), transactions)
	}
	return c
}

// raisesShare reports whether the layout makes clearly more of the transactions single-partition, and not by chance.
func (c comparison) raisesShare() bool {
	return c.after.All.Share()-max(c.before.All.Share(), c.baseline.All.Share()) >= minGain && c.after.cohesion-c.before.cohesion >= minCohesionGain
}

// concentrated reports whether a change of the layout puts most of the load on one partition.
func (s *schema) concentrated(after, before outcome) bool {
	n := float64(len(s.catalog.Partitions))
	return after.Skew > 1+(n-1)*maxConcentration && after.Skew > 1.1*before.Skew
}
