package vector

import (
	"math"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// Distances have the same bits on every processor. The product of two float32 values is exact as a float64, so a fused
// multiplication and addition changes nothing, and the order of the additions is fixed.

// measure selects the sums that compare computes.
type measure int

const (
	squaredDifferences measure = iota
	absoluteDifferences
	products
	productsAndSquares
)

// sums holds the results of compare. They are rounded to float32, in which pgvector adds them.
type sums struct{ total, squaresOfA, squaresOfB float64 }

func (p precision) checkSameDimensions(a, b int) error {
	if a != b {
		return errData("different %s dimensions %d and %d", p, a, b)
	}
	return nil
}

// compare sums a measure over the elements of two vectors. It decodes them in blocks, so that it allocates nothing.
func (p precision) compare(m measure, first, second datum.Datum) (s sums, err error) {
	const block = 128
	var bufferA, bufferB [block]float32
	storedA, storedB := first.ByteString(), second.ByteString()
	n := p.dimensions(storedA)
	if err := p.checkSameDimensions(n, p.dimensions(storedB)); err != nil {
		return s, err
	}
	for at := 0; at < n; at += block {
		size := min(block, n-at)
		a, b := bufferA[:size], bufferB[:size]
		p.decode(a, storedA[at*int(p):])
		p.decode(b, storedB[at*int(p):])
		switch m {
		case squaredDifferences:
			for i := range a {
				d := float64(a[i] - b[i])
				s.total += d * d
			}
		case absoluteDifferences:
			for i := range a {
				s.total += math.Abs(float64(a[i] - b[i]))
			}
		case products:
			for i := range a {
				s.total += float64(a[i]) * float64(b[i])
			}
		case productsAndSquares:
			for i := range a {
				x, y := float64(a[i]), float64(b[i])
				s.total += x * y
				s.squaresOfA += x * x
				s.squaresOfB += y * y
			}
		}
	}
	return sums{float64(float32(s.total)), float64(float32(s.squaresOfA)), float64(float32(s.squaresOfB))}, nil
}

// distance returns a function that derives its result from the sums of a measure.
func (p precision) distance(m measure, result func(sums) float64) sqlfn.Fn2 {
	return func(a, b datum.Datum) (datum.Datum, error) {
		s, err := p.compare(m, a, b)
		return datum.NewFloat(result(s)), err
	}
}

func total(s sums) float64 { return s.total }

func negatedTotal(s sums) float64 { return -s.total }

func rootOfTotal(s sums) float64 { return math.Sqrt(s.total) }

// cosineDistance is NaN if a vector has only zeros.
func cosineDistance(s sums) float64 {
	return 1 - max(-1, min(1, s.total/math.Sqrt(s.squaresOfA*s.squaresOfB)))
}

// bitDistance returns a function that derives its result from the numbers of positions at which both bit strings have a one, and
// at which only one has.
func bitDistance(result func(both, one int) float64) sqlfn.Fn2 {
	return func(first, second datum.Datum) (datum.Datum, error) {
		a, b := first.ByteString(), second.ByteString() // one digit for each bit
		if len(a) != len(b) {
			return datum.Null, errData("different bit lengths %d and %d", len(a), len(b))
		}
		both, one := 0, 0
		for i := range len(a) {
			both += int(a[i] & b[i] & 1)
			one += int((a[i] ^ b[i]) & 1)
		}
		return datum.NewFloat(result(both, one)), nil
	}
}

func hammingDistance(_, one int) float64 { return float64(one) }

func jaccardDistance(both, one int) float64 {
	if both == 0 {
		return 1
	}
	return 1 - float64(both)/float64(both+one)
}
