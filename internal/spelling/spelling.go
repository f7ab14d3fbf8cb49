// Package spelling computes edit distances, in order to suggest corrections for misspelled names.
package spelling

// Distance returns the Levenshtein distance in characters between wrong and name. It also returns, as beginning,
// the smallest distance between wrong and any prefix of name.
func Distance(wrong, name string) (whole, beginning int) {
	from := []rune(wrong)
	// row[i] is the distance between from[:i] and the prefix of name processed so far.
	row := make([]int, len(from)+1)
	for i := range row {
		row[i] = i
	}
	beginning = len(from)
	for j, to := range []rune(name) {
		diagonal := row[0]
		row[0] = j + 1
		for i := range from {
			change := diagonal
			if from[i] != to {
				change++
			}
			diagonal = row[i+1]
			row[i+1] = min(change, row[i]+1, row[i+1]+1)
		}
		beginning = min(beginning, row[len(from)])
	}
	return row[len(from)], beginning
}
