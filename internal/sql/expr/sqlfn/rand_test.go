package sqlfn

import (
	"fmt"
	"testing"
)

// A random UUID takes all of its bits from the source, except for the version and variant bits.
func TestRandFrom(t *testing.T) {
	numbers := []uint64{0x0123456789abcdef, 0xfedcba9876543210, 0}
	r := RandFrom(func() uint64 {
		n := numbers[0]
		numbers = numbers[1:]
		return n
	})
	if got, want := fmt.Sprintf("%x", r.UUID()), "0123456789ab4defbedcba9876543210"; got != want {
		t.Errorf("the UUID is %s, not %s", got, want)
	}
	if len(numbers) != 1 {
		t.Errorf("%d numbers are left", len(numbers))
	}
}
