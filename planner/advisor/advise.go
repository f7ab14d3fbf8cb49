package advisor

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/status"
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
	LookUp        LookUp
	// Reserve charges memory to the statement. It may be nil.
	Reserve func(bytes int64) error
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
	Prerequisites []string
	// Crossings lists why transactions will still use several partitions, most frequent first.
	Crossings []Crossing
	Notes     []string
}

// Prediction describes the workload before and after the changes.
type Prediction struct {
	// CurrentShare and PredictedShare are shares of single-partition transactions, from 0 to 1.
	CurrentShare, PredictedShare float64
	// Skew is the load of the busiest partition after the changes, divided by the mean load.
	Skew float64
}

// Change is one statement of the advice.
type Change struct {
	Statement    string
	Reason       string
	RewriteBytes int64
}

// Crossing is one reason why transactions use several partitions.
type Crossing struct {
	Reason string
	Share  float64 // of all transactions, from 0 to 1
}

// Advise computes the advice. It fails only if ctx ends, or with an error of in.LookUp or in.Reserve.
func Advise(ctx context.Context, in Input) (*Advice, error) {
	s := newSchema(&in)
	advice, err := s.advise(ctx, in)
	if err != nil {
		return nil, err
	}
	s.reportAwaitedKeys(advice)
	s.reportNeedToSpread(advice)
	return advice, nil
}

// advise computes the part of the advice that depends on the samples.
func (s *schema) advise(ctx context.Context, in Input) (*Advice, error) {
	history, err := loadHistory(ctx, s, &in)
	if err != nil {
		return nil, err
	}
	r := &report{schema: s, history: history}
	if len(history.transactions) < minSamples {
		return r.tooFewSamples(), nil
	}
	r.observed = observe(s, history.transactions)
	best, err := s.findLayout(ctx, history, false)
	if err != nil {
		return nil, err
	}
	advice, reached := r.nothingToGain(), baseline(s, history.transactions).share
	if best != nil {
		reached = predict(s, best, history.transactions).share
	} else {
		best = s.currentLayout()
	}
	if best, err = newSearch(s, history.transactions, false).placeAutoTables(ctx, best); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(s.tables, best.alters) {
		advice = r.recommend(best)
	}
	if !s.hasDeferrableKeys() || reached > 1-minGain {
		return advice, nil
	}
	better, err := s.findLayout(ctx, history, true)
	if better != nil {
		r.addPrerequisites(advice, better, reached)
	}
	return advice, err
}

// findLayout searches with half of the transactions. It returns nil unless the other half confirms a gain. If
// undefer is true, the layout may follow deferrable foreign keys.
func (s *schema) findLayout(ctx context.Context, h *history, undefer bool) (layout, error) {
	half := len(h.transactions) / 2
	best, err := newSearch(s, h.transactions[:half], undefer).run(ctx)
	if err != nil || !s.gains(best, h.transactions[half:]) {
		return nil, err
	}
	return best, nil
}

// gains reports whether a layout is clearly better for the transactions than the current one.
func (s *schema) gains(l layout, transactions []*transaction) bool {
	before, after := predict(s, s.currentLayout(), transactions), predict(s, l, transactions)
	return after.share-max(before.share, baseline(s, transactions).share) >= minGain && after.cohesion-before.cohesion >= minCohesionGain
}

// concentrated reports whether a change of the layout puts most of the load on one partition.
func (s *schema) concentrated(after, before outcome) bool {
	n := float64(len(s.catalog.Partitions))
	return after.skew > 1+(n-1)*maxConcentration && after.skew > 1.1*before.skew
}
