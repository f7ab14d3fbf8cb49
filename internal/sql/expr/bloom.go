package expr

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// A Bloom filter is an approximate set that has false positives but no false negatives. A join builds one from the
// keys of one input, and partitions use it to drop rows of the other input that cannot match. Each value sets three
// bits in one 64-bit word (a blocked Bloom filter: Putze, Sanders and Singler, 2007).
const (
	// MaxBloomValues is the largest number of values for which a filter is useful. At this size the false positive
	// rate is about 5%.
	MaxBloomValues = maxBloomBytes
	maxBloomBytes  = 512 << 10
	bloomBytes     = 2 // bytes per value, up to maxBloomBytes; gives about 1% false positives
)

// Bloom is a Bloom filter under construction.
type Bloom []byte

// BloomBytes returns the size in bytes of a filter for the given number of values.
func BloomBytes(values int) int { return min(values*bloomBytes, maxBloomBytes)/8*8 + 8 }

// Add adds v to the filter.
func (b Bloom) Add(env *Env, v datum.Datum) {
	at, bits := bloomBits(env, v, len(b))
	binary.LittleEndian.PutUint64(b[at:], binary.LittleEndian.Uint64(b[at:])|bits)
}

// NewInBloom builds a condition that is true for every value that was added to a Bloom filter, and for a few false
// positives. filter is a bytea that contains a Bloom. If filter is NULL, the condition is true for all values.
func NewInBloom(value, filter Expr) (Expr, error) { return NewFunction("in_bloom", value, filter) }

func bloomFunctions() []sqlfn.Def {
	return []sqlfn.Def{sqlfn.Define(90400, "in_bloom", "anyelement,bytea", "bool", "n", sqlfn.OpInBloom)}
}

// bloomBits returns the byte offset of v's word in a filter of size bytes, and the bits that v sets in that word.
func bloomBits(env *Env, v datum.Datum, size int) (at int, bits uint64) {
	h := env.Hash(0, v)
	return int(h>>32*uint64(size/8)>>32) * 8, 1<<(h&63) | 1<<(h>>6&63) | 1<<(h>>12&63)
}

// inBloom evaluates a condition built by NewInBloom. Its cost does not depend on the size of the filter.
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
	return binary.LittleEndian.Uint64([]byte(b[at:at+8]))&bits == bits, env.Spend(sqlfn.CallWork)
}
