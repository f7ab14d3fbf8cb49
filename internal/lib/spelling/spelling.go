// Package spelling computes edit distances, in order to suggest corrections for misspelled names.
package spelling

// Distance compares a misspelled word, wrong, with a candidate name. The result whole is their Levenshtein distance
// in characters. The result beginning is the smallest distance between the misspelled word and any prefix of name.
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
