package textfn

import (
	"encoding/binary"
	"math/bits"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// Applications derive the keys of advisory locks and buckets from hashtext, and may store its results. It therefore has
// the same results as in PostgreSQL on a little-endian machine.

func hashText(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	h, err := hashBytes(env, a.Text(), 0)
	return datum.NewInt(int64(int32(h))), err
}

func hashTextExtended(env *sqlfn.Env, a, seed datum.Datum) (datum.Datum, error) {
	h, err := hashBytes(env, a.Text(), uint64(seed.Int()))
	return datum.NewInt(int64(h)), err
}

// hashBytes is PostgreSQL's variant of Bob Jenkins's lookup3 (https://burtleburtle.net/bob/c/lookup3.c).
func hashBytes(env *sqlfn.Env, s string, seed uint64) (uint64, error) {
	start := 0x9e3779b9 + uint32(len(s)) + 3923095
	h := lookup3{start, start, start}
	if seed != 0 {
		h[0], h[1] = h[0]+uint32(seed>>32), h[1]+uint32(seed)
		h.mix()
	}
	var block [12]byte
	for ; len(s) >= len(block); s = s[len(block):] {
		if err := env.Spend(2 * int64(len(block))); err != nil {
			return 0, err
		}
		copy(block[:], s)
		h.add(block)
		h.mix()
	}
	block = [12]byte{}
	copy(block[9:], s[copy(block[:8], s):]) // the last block skips the lowest byte of its third word
	h.add(block)
	h.finish()
	return uint64(h[1])<<32 | uint64(h[2]), nil
}

// lookup3 is the state of the hash function.
type lookup3 [3]uint32

func (h *lookup3) add(block [12]byte) {
	for i := range h {
		h[i] += binary.LittleEndian.Uint32(block[4*i:])
	}
}

func (h *lookup3) mix() {
	for i, shift := range [...]int{4, 6, 8, 16, 19, 4} {
		x, y, z := &h[i%3], &h[(i+1)%3], &h[(i+2)%3]
		*x = (*x - *z) ^ bits.RotateLeft32(*z, shift)
		*z += *y
	}
}

func (h *lookup3) finish() {
	for i, shift := range [...]int{14, 11, 25, 16, 4, 14, 24} {
		x, y := &h[(i+2)%3], h[(i+1)%3]
		*x = (*x ^ y) - bits.RotateLeft32(y, shift)
	}
}
