package textsearch

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// Ranking holds the optional arguments of ts_rank and ts_rank_cd.
type Ranking struct {
	// Weights holds the value of each Weight, from 0 to 1.
	Weights [4]float32
	// Normalization is a bit mask that selects the divisors of the rank (PostgreSQL manual, 12.3.3).
	Normalization int
}

// DefaultRanking returns the defaults of the optional arguments.
func DefaultRanking() Ranking { return Ranking{Weights: [4]float32{0.1, 0.2, 0.4, 1}} }

// The bits of Ranking.Normalization.
const (
	byLogLength = 1 << iota
	byLength
	byCoverDistance
	byLexemes
	byLogLexemes
	byRankPlusOne
)

// normalize divides a rank by the selected divisors. The two ranking functions differ in the precision T and in the
// logarithm of the length. coverDistance is ignored if it is 0.
func normalize[T float32 | float64](rank T, bits int, v Vector, log func(float64) float64, coverDistance float64) float32 {
	length := 0
	if bits&(byLogLength|byLength) != 0 {
		for e := range v.Entries() {
			length += max(e.Len(), 1)
		}
	}
	lexemes := float64(v.Len())
	for i, divisor := range [...]float64{log(float64(length + 1)), float64(length), coverDistance, lexemes, math.Log2(lexemes + 1)} {
		if bits>>i&1 != 0 && divisor > 0 {
			rank = T(float64(rank) / divisor)
		}
	}
	if bits&byRankPlusOne != 0 {
		rank /= rank + 1
	}
	return float32(rank)
}

// Rank implements ts_rank. It ranks a conjunction or phrase by the proximity of its terms, and any other query by
// their frequency.
func (r Ranking) Rank(b Budget, v Vector, q Query) (float32, error) {
	root, err := q.Decode(b)
	if err != nil || root == nil || v.Len() == 0 {
		return 0, err
	}
	terms := root.Terms()
	slices.Reverse(terms)
	slices.SortStableFunc(terms, func(x, y *Node) int { return strings.Compare(x.Term.Lexeme, y.Term.Lexeme) })
	terms = slices.CompactFunc(terms, func(x, y *Node) bool { return x.Term.Lexeme == y.Term.Lexeme })
	score := r.frequency
	if len(terms) > 1 && (root.Op == OpAnd || root.Op == OpPhrase) {
		score = r.proximity
	}
	return normalize(score(vectorDocument{b, v}, terms), r.Normalization, v, math.Log2, 0), b.Spend(0)
}

// rankedPosition is like e.At, but gives a stripped lexeme one position at the end of the document.
func rankedPosition(e Entry, i int) Position {
	if e.Len() == 0 {
		return NewPosition(MaxPosition, 0)
	}
	return e.At(i)
}

// frequency returns the mean score of the terms. Occurrence k of a lexeme counts 1/k² of its weight, except that the
// heaviest one counts in full.
func (r Ranking) frequency(d vectorDocument, terms []*Node) (rank float32) {
	const sumOfInverseSquares = 1.64493406685
	for _, n := range terms {
		for e := range d.find(n.Term) {
			var sum, heaviestShare float32
			heaviest := float32(-1)
			for i := range max(e.Len(), 1) {
				w := r.Weights[rankedPosition(e, i).Weight()]
				share := w / float32((i+1)*(i+1))
				if sum += share; w > heaviest {
					heaviest, heaviestShare = w, share
				}
			}
			rank = float32(float64(rank) + float64(heaviest+sum-heaviestShare)/sumOfInverseSquares)
		}
	}
	return rank / float32(len(terms))
}

// proximity scores each pair of occurrences of different terms, and combines the scores like independent
// probabilities. A prefix is paired with later terms only through its last lexeme.
func (r Ranking) proximity(d vectorDocument, terms []*Node) float32 {
	rank, paired := float32(1e-20), false
	var earlier []Entry
	for _, n := range terms {
		var last Entry
		for last = range d.find(n.Term) {
			for _, other := range earlier {
				columns := max(other.Len(), 1)
				pairs := max(last.Len(), 1) * columns
				for i := 0; i < pairs && d.budget.Spend(64) == nil; i++ {
					x, y := rankedPosition(last, i/columns), rankedPosition(other, i%columns)
					distance := max(x.Word()-y.Word(), y.Word()-x.Word())
					if distance == 0 && last.Len() > 0 && other.Len() > 0 {
						continue
					}
					score := float32(math.Sqrt(float64(r.Weights[x.Weight()] * r.Weights[y.Weight()] * closeness(distance))))
					if paired {
						score = float32(1 - float64((1-float64(rank))*(1-float64(score))))
					}
					rank, paired = score, true
				}
			}
		}
		if last.Lexeme != "" {
			earlier = append(earlier, last)
		}
	}
	return rank
}

// closeness falls from almost 1 for adjacent words to almost 0. A distance of 0 means that it is unknown.
func closeness(distance int) float32 {
	if distance == 0 || distance > 100 {
		return 1e-30
	}
	return float32(1 / (1.005 + float64(0.05*math.Exp(float64(distance)/1.5-2))))
}

// occurrence is a position of a lexeme that the query mentions.
type occurrence struct {
	position Position
	lexeme   string
}

// window is the Document of consecutive occurrences.
type window struct {
	budget Budget
	list   []occurrence
}

func (o occurrence) matches(t Term) bool { return t.Matches(o.lexeme) && t.allows(o.position.Weight()) }

func (w window) Contains(n *Node) bool {
	return slices.ContainsFunc(w.list, func(o occurrence) bool { return w.budget.Spend(8) != nil || o.matches(n.Term) })
}

func (w window) Words(n *Node) (words []int, known bool) {
	for _, o := range w.list {
		if w.budget.Spend(8) != nil {
			break
		}
		if o.matches(n.Term) {
			words = append(words, o.position.Word())
		}
	}
	return slices.Compact(words), true
}

// occurrences returns the positions in v that match a term of the query, in document order.
func occurrences(b Budget, v Vector, root *Node) (list []occurrence, err error) {
	terms, memory := root.Terms(), Allocations{Budget: b}
	for e := range v.Entries() {
		var weights WeightSet
		for _, n := range terms {
			if n.Term.Matches(e.Lexeme) {
				weights |= cmp.Or(n.Term.Weights, 15)
			}
		}
		before := len(list)
		for i := 0; weights != 0 && i < e.Len(); i++ {
			if weights.Has(e.At(i).Weight()) {
				list = append(list, occurrence{e.At(i), e.Lexeme})
			}
		}
		if err := cmp.Or(b.Spend(16*int64(len(terms))), memory.Add(48*(len(list)-before))); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(list, func(x, y occurrence) int {
		if err != nil {
			return 0
		}
		err = b.Spend(16)
		return cmp.Or(cmp.Compare(x.position, y.position), strings.Compare(x.lexeme, y.lexeme))
	})
	return list, err
}

// CoverDensity implements ts_rank_cd. A cover is a shortest run of occurrences that satisfies the query. It scores
// the harmonic mean of its weights, divided by one more than the number of other words in it. See Clarke, Cormack
// and Tudhope, "Relevance Ranking for One to Three Term Queries" (1999).
func (r Ranking) CoverDensity(b Budget, v Vector, q Query) (float32, error) {
	root, err := q.Decode(b)
	if err != nil || root == nil {
		return 0, err
	}
	list, err := occurrences(b, v, root)
	if err != nil {
		return 0, err
	}
	var rank, covers, lastCenter, inverseDistances float64
	m := Matcher{Budget: b}
	for start, end := 0, 1; end <= len(list) && m.spend(16); {
		if !m.Match(root, window{b, list[start:end]}) {
			end++
			continue
		}
		first := end - 1
		for first > start && m.spend(16) && !m.Match(root, window{b, list[first:end]}) {
			first--
		}
		cover := list[first:end]
		inverseWeights := 0.0
		for _, o := range cover {
			inverseWeights += 1 / float64(r.Weights[o.position.Weight()])
		}
		from, to := cover[0].position.Word(), cover[len(cover)-1].position.Word()
		others := to - from - (len(cover) - 1)
		if others < 0 { // several lexemes share a position
			others = (len(cover) - 1) / 2
		}
		rank += float64(len(cover)) / inverseWeights / float64(1+others)
		center := float64(from+to) / 2
		if covers > 0 && center > lastCenter {
			inverseDistances += 1 / (center - lastCenter)
		}
		covers, lastCenter, start, end = covers+1, center, first+1, first+2
	}
	meanDistance := 0.0
	if inverseDistances > 0 {
		meanDistance = covers / inverseDistances
	}
	return normalize(rank, r.Normalization, v, math.Log, meanDistance), m.Err()
}
