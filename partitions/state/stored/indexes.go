package stored

// Build states of a local index, stored as the first byte of its value under PrefixIndexes. IndexBuilding is
// followed by the id of the first object that is not indexed yet. The values are stored on disk, so only append new
// ones.
const (
	IndexBuilt byte = iota + 1
	IndexBuilding
)
