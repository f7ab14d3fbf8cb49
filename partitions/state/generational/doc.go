// Package generational provides a size-limited map that approximates LRU eviction with two generations.
//
// Put adds to the young generation. When that is full, it becomes the old generation, and the previous old one is
// dropped. An entry survives if the caller puts it again after finding it in the old generation. Lookups do not
// modify the map, so they need only a read lock, and entries need no list pointers.
package generational
