package plan

import (
	"math"

	"github.com/ssmr/ssmr/internal/sql/expr"
)

// RowGoal estimates how many rows of a stage its consumer will fetch. It affects only performance, never the result.
type RowGoal struct {
	// Limit gives the number of rows that the query needs in the end. Factor is the number of the stage's rows that it
	// takes to produce one of them, and Extra is added to the product.
	Limit         *Limit
	Factor, Extra float64
	// Tight means that the goal has no margin, because the joins above the stage are expected to keep all rows. A lookup
	// join must then not read ahead beyond the goal.
	Tight bool
}

// Rows evaluates the goal. It returns -1 if all rows are needed.
func (g *RowGoal) Rows(env *expr.Env) int64 {
	needed, err := g.Limit.RowsNeeded(env)
	if err != nil { // the stage that applies the limit reports the error
		needed = 0
	}
	rows := math.Ceil(max(g.Scale(float64(needed)), 1))
	if needed < 0 || rows > math.MaxInt32 {
		return -1
	}
	return int64(rows)
}

// Scale returns the goal for a given value of the limit.
func (g *RowGoal) Scale(limit float64) float64 { return limit*g.Factor + g.Extra }
