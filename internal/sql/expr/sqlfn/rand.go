package sqlfn

import (
	"encoding/binary"
	"math"
)

// Rand is a source of random numbers.
type Rand struct {
	state  uint64
	source func() uint64
}

// NewRand returns a seeded source of pseudo-random numbers (splitmix64). The same seed produces the same numbers on
// every replica and in every version of ssmr.
func NewRand(seed uint64) Rand { return Rand{state: seed} }

// RandFrom returns a Rand that draws from source, which must return 64 random bits per call. A UUID from it has 122
// random bits, whereas a UUID from NewRand has no more entropy than the seed.
func RandFrom(source func() uint64) Rand { return Rand{source: source} }

// Uint64 returns the next number.
func (r *Rand) Uint64() uint64 {
	if r.source != nil {
		return r.source()
	}
	r.state += 0x9e3779b97f4a7c15
	z := r.state
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9
	z = (z ^ (z >> 27)) * 0x94d049bb133111eb
	return z ^ (z >> 31)
}

// Float64 returns the next number in [0, 1).
func (r *Rand) Float64() float64 { return float64(r.Uint64()>>11) * math.Exp2(-53) }

// UUID returns the next version 4 UUID.
func (r *Rand) UUID() (u [16]byte) {
	binary.BigEndian.PutUint64(u[:8], r.Uint64())
	binary.BigEndian.PutUint64(u[8:], r.Uint64())
	u[6] = u[6]&0x0f | 0x40
	u[8] = u[8]&0x3f | 0x80
	return u
}
