package index

import "slices"

// MatchOrder compares a sort order with the order of index entries, ignoring directions. Each element of parts is the
// column that one part of an entry's key holds, and each element of terms is the column of one sort key. A negative
// column matches nothing. The parts together must identify a row, and the first fixed parts must have a single value.
//
// The result sorted is the number of leading terms by which a scan of the entries can order the rows. The scan must read
// part fixed+i in the direction of term directions[i].
func MatchOrder(parts []int, fixed int, terms []int) (directions []int, sorted int) {
	next := fixed
	known := func(column int) bool { return column >= 0 && slices.Contains(parts[:next], column) }
	for i, column := range terms {
		if known(column) {
			continue
		}
		for ; next < len(parts) && known(parts[next]); next++ { // an index key that is also in the primary key
			directions = append(directions, i)
		}
		if next == len(parts) {
			break
		}
		if column < 0 || parts[next] != column {
			return directions, i
		}
		directions, next = append(directions, i), next+1
	}
	return directions, len(terms)
}
