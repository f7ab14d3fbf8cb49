package rule

import (
	"math"
	"math/rand/v2"
)

// WithSeed returns s with the given seed of distortions. The seed 0 distorts nothing.
func (s Set) WithSeed(seed uint32) Set {
	s.seed = seed
	return s
}

// Distorts reports whether the set has a seed.
func (s Set) Distorts() bool { return s.seed != 0 }

// Distort multiplies an estimate by a factor between 1/spread and spread, which depends only on the seed and the key. It
// returns the estimate itself if there is no seed.
func (s Set) Distort(estimate, spread float64, key uint64) float64 {
	if s.seed == 0 {
		return estimate
	}
	return estimate * s.factor(spread, key)
}

func (s Set) factor(spread float64, key uint64) float64 {
	var source rand.PCG
	source.Seed(uint64(s.seed), key)
	source.Uint64() // the first values of similar seeds are correlated
	uniform := float64(source.Uint64()>>11) / (1 << 53)
	return math.Pow(spread, 2*uniform-1)
}

// Threshold returns the normal value of a size from which an optimization acts, or the tiny one if s has a seed.
func Threshold[T any](s Set, normal, tiny T) T {
	if s.seed != 0 {
		return tiny
	}
	return normal
}
