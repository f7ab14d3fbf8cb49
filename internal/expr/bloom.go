package expr

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/datum"
)

// A Bloom filter tells of most values that they are not among some others. Joins make one of the keys of one side,
// and partitions leave out the rows of the other side that it does not have. Each value sets three bits of one word
// of 64 (a blocked filter: Putze, Sanders and Singler, 2007).
const (
	// MaxBloomValues is how many values a filter is good for: it lets one in twenty others pass then.
	MaxBloomValues = maxBloomBytes
	maxBloomBytes  = 512 << 10
	bloomBytes     = 2 // for each value, as far as there is room: one in a hundred others passes
)

// Bloom is a Bloom filter that is being made.
type Bloom []byte

// BloomBytes is the size of a filter for so many values.
func BloomBytes(values int) int { return min(values*bloomBytes, maxBloomBytes)/8*8 + 8 }

// Add adds a value.
func (b Bloom) Add(env *Env, v datum.Datum) {
	at, bits := bloomBits(env, v, len(b))
	binary.LittleEndian.PutUint64(b[at:], binary.LittleEndian.Uint64(b[at:])|bits)
}

// NewInBloom makes a condition that is true for the values that were added to a filter, and for few others. filter is a
// bytea with a Bloom in it; where it is NULL the condition is true for all.
func NewInBloom(value, filter Expr) (Expr, error) { return NewFunction("in_bloom", value, filter) }

func bloomFunctions() []fun {
	return []fun{{90400, "in_bloom", "anyelement,bytea", "bool", "n", opInBloom}}
}

// bloomBits are the place of a value's word in a filter of so many bytes, and its bits.
func bloomBits(env *Env, v datum.Datum, size int) (at int, bits uint64) {
	h := env.Hash(0, v)
	return int(h>>32*uint64(size/8)>>32) * 8, 1<<(h&63) | 1<<(h>>6&63) | 1<<(h>>12&63)
}

// inBloom evaluates NewInBloom. It costs the same whatever the size of the filter.
func (c *Call) inBloom(env *Env) (bool, error) {
	var left, right datum.Datum
	v, err := fetch(c.Args[0], env, &left)
	if err != nil {
		return false, err
	}
	filter, err := fetch(c.Args[1], env, &right)
	if err != nil || filter.IsNull() || len(filter.ByteString()) < 8 {
		return err == nil, err
	}
	b := filter.ByteString()
	at, bits := bloomBits(env, *v, len(b))
	return binary.LittleEndian.Uint64([]byte(b[at:at+8]))&bits == bits, env.Spend(callWork)
}
