package datum

import (
	"math/big"
	"strings"
	"testing"

	"github.com/cockroachdb/apd/v3"
)

// TestLongDigits: a long number is read in parts, and is the same.
func TestLongDigits(t *testing.T) {
	all := "1" + strings.Repeat("9081726354", 15_000)
	for _, n := range []int{chunkDigits, chunkDigits + 1, 2*chunkDigits - 1, 2 * chunkDigits, 2*chunkDigits + 1, 7 * chunkDigits, MaxNumericDigits + MaxNumericScale} {
		for _, digits := range []string{all[:n], strings.Repeat("9", n), "1" + strings.Repeat("0", n-1)} {
			want, _ := new(big.Int).SetString(digits, 10)
			var got apd.BigInt
			if !setCoeff(&got, digits, nil) || got.MathBigInt().Cmp(want) != 0 {
				t.Errorf("%d digits, %.3s...: another number", n, digits)
			}
		}
	}
}

func BenchmarkLongDigits(b *testing.B) {
	digits := strings.Repeat("7", 100_000)
	for b.Loop() {
		var c apd.BigInt
		setCoeff(&c, digits, nil)
	}
}
