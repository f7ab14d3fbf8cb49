package estimate

import (
	"hash/crc32"
	"math"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
)

// In a test build, a seed falsifies the estimates, so that small tables get every kind of plan; see package rule. Without a
// seed, the functions of this file change nothing.

// ReportedRows returns the result of core.Planner.Rows. A seed makes the table up to a million times larger.
func ReportedRows(p *core.Planner, t *catalog.Table) (rows int64, known bool) {
	if p.Rows == nil {
		return 0, false
	}
	rows, known = p.Rows(t)
	if p.Rules.Distorts() {
		const spread = 1000
		rows = int64(p.Rules.Distort(float64(max(rows, 1))*spread, spread, nameKey(t)))
	}
	return rows, known
}

// hidesStatistics reports whether a table is planned as if it had not been analyzed. A seed chooses one table in four.
func hidesStatistics(p *core.Planner, t *catalog.Table) bool {
	return p.Rules.Distorts() && p.Rules.Distort(1, 4, ^nameKey(t)) > 2
}

// nameKey identifies a table in the same way in every database, so that a seed reproduces a plan.
func nameKey(t *catalog.Table) uint64 { return uint64(crc32.ChecksumIEEE([]byte(t.Name))) }

// DistortShare falsifies a selectivity. The samples of small tables show no rare values, so a seed mostly lowers it.
func DistortShare(p *core.Planner, share float64) float64 {
	if !p.Rules.Distorts() || share == 1 {
		return share
	}
	const spread = 100
	return min(p.Rules.Distort(share/10, spread, math.Float64bits(share)), 1)
}

// DistortCost falsifies one side of a comparison of costs.
func DistortCost(p *core.Planner, cost float64) float64 {
	const spread = 100
	return p.Rules.Distort(cost, spread, math.Float64bits(cost))
}
