package collatefn

import "bytes"

// Most characters have no accent and are in lower case, so they have the same secondary and tertiary weights.
const (
	commonSecondary = "\x00\x20"
	commonTertiary  = "\x02"
	// maxRun is the number of repetitions after which a new run begins.
	maxRun = 128
)

// appendPacked appends weights with each run of a common weight replaced by one copy and a length byte, as in section 9.1.4 of
// Unicode Technical Standard #10. It preserves the order of any byte strings, so it need not know where the levels begin.
//
// If a run is followed by lower bytes, a longer run sorts after it. Otherwise a longer run sorts before it. The length therefore
// counts up from 0 in the first case, and down from 256 in the second.
func appendPacked(dst, weights []byte) []byte {
	for len(weights) > 0 {
		common := commonSecondary
		if weights[0] != common[0] {
			common = commonTertiary
		}
		run := 0
		for run < maxRun && len(weights) >= len(common) && weights[0] == common[0] && string(weights[:len(common)]) == common {
			weights = weights[len(common):]
			run++
		}
		if run == 0 {
			dst, weights = append(dst, weights[0]), weights[1:]
			continue
		}
		if bytes.Compare(weights, []byte(common)) > 0 {
			run = 2*maxRun - run
		}
		dst = append(append(dst, common...), byte(run))
	}
	return dst
}
