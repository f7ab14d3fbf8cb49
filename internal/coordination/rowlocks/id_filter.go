package rowlocks

import (
	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/object"
)

// An idFilter takes 1 MiB. Its rate of false positives is 5 in a million for 100,000 IDs, and 2 % for a million.
const (
	filterBits   = 1 << 23
	filterProbes = 4
)

// idFilter is a Bloom filter of object IDs. Its zero value is empty.
type idFilter [filterBits / 64]uint64

func (f *idFilter) add(id object.ID) {
	for _, bit := range bitsOf(id) {
		f[bit/64] |= 1 << (bit % 64)
	}
}

// mayHave returns true for every ID that was added, and for a few others.
func (f *idFilter) mayHave(id object.ID) bool {
	for _, bit := range bitsOf(id) {
		if f[bit/64]&(1<<(bit%64)) == 0 {
			return false
		}
	}
	return true
}

// bitsOf returns the positions of an ID in a filter. They are the same in every process, so that simulations can be repeated.
func bitsOf(id object.ID) (bits [filterProbes]uint64) {
	hash := xxhash.Sum64String(string(id))
	step := hash>>32 | 1
	for i := range bits {
		bits[i] = (hash + uint64(i)*step) % filterBits
	}
	return bits
}
