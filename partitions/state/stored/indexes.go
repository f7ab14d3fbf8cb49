package stored

import "encoding/binary"

// Build states of a local index, stored as the first byte of its value under PrefixIndexes. The values are stored on
// disk, so only append new ones.
const (
	IndexBuilt byte = iota + 1
	// IndexBuilding is followed by the id of the first object that is not indexed yet.
	IndexBuilding
	// IndexSummarizing precedes IndexLoading. It is followed by the id of the first object whose row summary may lack
	// the index.
	IndexSummarizing
	// IndexLoading is followed by the log index at which the load began.
	IndexLoading
)

// AppendLoading appends the build state of an index whose load began at the given log index.
func AppendLoading(dst []byte, since uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, IndexLoading), since)
}

// LoadingSince is the inverse of AppendLoading. It returns 0 for any other build state.
func LoadingSince(state []byte) uint64 {
	if len(state) != 9 || state[0] != IndexLoading {
		return 0
	}
	return binary.BigEndian.Uint64(state[1:])
}
