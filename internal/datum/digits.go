package datum

import (
	"math/bits"
	"slices"
)

var powersOfTen = [...]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18}

// digitPairs are the numbers from 00 to 99.
var digitPairs = func() (pairs [100][2]byte) {
	for i := range pairs {
		pairs[i] = [2]byte{'0' + byte(i/10), '0' + byte(i%10)}
	}
	return pairs
}()

// appendIntText is strconv.AppendInt in base 10 without its copy: the digits are written where they stay.
func appendIntText(dst []byte, v int64) []byte {
	u := uint64(v)
	if v < 0 {
		dst, u = append(dst, '-'), -u
	}
	return appendPadded(dst, u, 1)
}

// appendPadded appends a number of up to 2^63, with zeros before it where it has fewer digits than least.
func appendPadded(dst []byte, u uint64, least int) []byte {
	n := bits.Len64(u) * 1233 >> 12 // its digits, or one fewer: 1233/4096 is about log10(2)
	if n < len(powersOfTen) && u >= uint64(powersOfTen[n]) {
		n++
	}
	n = max(n, least)
	dst = slices.Grow(dst, n)[:len(dst)+n]
	digits := dst[len(dst)-n:]
	for ; n >= 2; n, u = n-2, u/100 {
		*(*[2]byte)(digits[n-2:]) = digitPairs[u%100]
	}
	if n == 1 {
		digits[0] = '0' + byte(u)
	}
	return dst
}

// appendSmallNumeric appends coef / 10^scale.
func appendSmallNumeric(dst []byte, coef int64, scale int) []byte {
	if scale == 0 {
		return appendIntText(dst, coef)
	}
	if coef < 0 {
		dst, coef = append(dst, '-'), -coef
	}
	whole := int64(0)
	if scale < len(powersOfTen) {
		whole, coef = coef/powersOfTen[scale], coef%powersOfTen[scale]
	}
	return appendPadded(append(appendPadded(dst, uint64(whole), 1), '.'), uint64(coef), scale)
}
