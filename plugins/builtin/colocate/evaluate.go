package colocate

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/ssmr/ssmr/plugins/placement"
)

// minStandardErrors is how far a gain must be from 0. It is high because a plan is tested every few seconds.
const minStandardErrors = 4

// evaluation compares an assignment with the current placement on the held-out samples.
type evaluation struct {
	assigned  []int
	moves     int
	movedLoad float64 // fraction of all load
	// gain is the reduction of the mean transaction cost.
	gain, standardError float64
	// singleBefore and singleAfter are the fractions of transactions that use one partition.
	singleBefore, singleAfter float64
}

// requiredGain returns the gain at which the plan is worth executing.
func (e *evaluation) requiredGain(minGain float64) float64 {
	return max(minGain+moveCost*e.movedLoad, minStandardErrors*e.standardError)
}

func (e *evaluation) surplus(minGain float64) float64 { return e.gain - e.requiredGain(minGain) }

func (pr *problem) evaluate(assigned []int) *evaluation {
	e := &evaluation{assigned: assigned}
	load := 0.0
	for v, p := range assigned {
		if load += pr.graph.vertices[v].load; p != pr.current[v] {
			e.moves++
			e.movedLoad += pr.graph.vertices[v].load
		}
	}
	e.movedLoad /= load
	total := 0.0
	for _, s := range pr.heldOut {
		total += s.Weight
	}
	gains := make([]float64, len(pr.heldOut))
	for i := range pr.heldOut {
		s := &pr.heldOut[i]
		before, after, share := pr.spanOf(s, pr.current), pr.spanOf(s, assigned), s.Weight/total
		gains[i] = before.cost() - after.cost()
		e.gain += share * gains[i]
		if before.partitions == 1 {
			e.singleBefore += share
		}
		if after.partitions == 1 {
			e.singleAfter += share
		}
	}
	variance := 0.0
	for i, gain := range gains {
		deviation := pr.heldOut[i].Weight / total * (gain - e.gain)
		variance += deviation * deviation
	}
	e.standardError = math.Sqrt(variance)
	return e
}

// span counts what one transaction needs.
type span struct{ partitions, raftGroups int }

func (s span) cost() float64 {
	return partitionCost*float64(s.partitions-1) + raftGroupCost*float64(s.raftGroups-1)
}

func (pr *problem) spanOf(s *placement.Sample, assigned []int) span {
	var buffer [16]int
	list := pr.verticesOf(buffer[:0], s)
	countDistinct := func(by []int) int {
		for i, v := range list {
			list[i] = by[v]
		}
		slices.Sort(list)
		list = slices.Compact(list)
		return len(list)
	}
	partitions := countDistinct(assigned)
	return span{partitions, countDistinct(pr.raftGroup)}
}

// moves returns the moves that lead to an assignment. The budget may allow only the first ones, so each move takes the
// busiest group from the partition that then has the most load.
func (pr *problem) moves(assigned []int) []placement.Move {
	vertices := pr.graph.vertices
	leaving := make([][]int, pr.graph.anchors) // groups by source
	for g, v := range pr.vertex {
		if from := pr.current[v]; assigned[v] != from {
			leaving[from] = append(leaving[from], g)
		}
	}
	for _, groups := range leaving {
		slices.SortStableFunc(groups, func(a, b int) int { return cmp.Compare(vertices[pr.vertex[b]].load, vertices[pr.vertex[a]].load) })
	}
	used, effects := pr.graph.usageBy(pr.current), pr.effects(assigned)
	var moves []placement.Move
	for {
		from := unassigned
		for p := range leaving {
			if len(leaving[p]) > 0 && (from == unassigned || used[p].load > used[from].load) {
				from = p
			}
		}
		if from == unassigned {
			return moves
		}
		g := leaving[from][0]
		v := pr.vertex[g]
		to := assigned[v]
		leaving[from], used[from], used[to] = leaving[from][1:], used[from].minus(vertices[v].usage), used[to].plus(vertices[v].usage)
		moves = append(moves, placement.Move{Group: g, Partition: pr.balance.Partitions[to].ID, Reason: effects[g].reason()})
	}
}

// effect sums the spans of one group's transactions, without and with a plan.
type effect struct {
	samples       int
	before, after span
}

func (pr *problem) effects(assigned []int) []effect {
	effects := make([]effect, len(pr.vertex))
	for i := range pr.balance.Samples {
		s := &pr.balance.Samples[i]
		before, after := pr.spanOf(s, pr.current), pr.spanOf(s, assigned)
		for _, g := range s.Groups {
			e := &effects[g]
			e.samples++
			e.before = span{e.before.partitions + before.partitions, e.before.raftGroups + before.raftGroups}
			e.after = span{e.after.partitions + after.partitions, e.after.raftGroups + after.raftGroups}
		}
	}
	return effects
}

// reason explains a move. It names no other group, because the reader may not be allowed to see its key.
func (e *effect) reason() string {
	describe := func(what string, before, after int) string {
		n := float64(e.samples)
		return fmt.Sprintf("joins the groups that it is used with: %.2f %s per transaction instead of %.2f (samples: %d)",
			float64(after)/n, what, float64(before)/n, e.samples)
	}
	switch {
	case e.after.partitions < e.before.partitions:
		return describe("partitions", e.before.partitions, e.after.partitions)
	case e.after.raftGroups < e.before.raftGroups:
		return describe("Raft groups", e.before.raftGroups, e.after.raftGroups)
	}
	return "keeps the partitions balanced while groups that are used together move"
}
