package datum

import (
	"slices"
	"testing"
)

// Network addresses sort as in PostgreSQL, both as values and as encoded keys, and survive a round trip through
// each encoding.
func TestNetworks(t *testing.T) {
	ordered := []string{
		"0.0.0.0/0", "9.255.255.255", "10.0.0.0/8", "10.0.0.1/8", "10.0.0.5/8", "10.0.0.0/16", "10.0.0.0", "10.128.0.0/9",
		"::/0", "::", "::1", "::1.2.3.4", "::ffff:10.0.0.1", "1::/16", "2001:db8::1/64",
	}
	var last Datum
	var lastKey []byte
	for i, text := range ordered {
		d, err := ParseText(text, Inet, nil)
		if err != nil {
			t.Fatal(err)
		}
		key, err := AppendKey(nil, d, Inet)
		if err != nil {
			t.Fatal(err)
		}
		if i > 0 && (Compare(last, d) >= 0 || slices.Compare(lastKey, key) >= 0) {
			t.Errorf("%s is not behind %s", text, ordered[i-1])
		}
		last, lastKey = d, key
		if got := TextOf(d, Inet, nil); got != text {
			t.Errorf("%s is written as %s", text, got)
		}
		read, err := ParseBinary(AppendBinary(nil, d, Inet), Inet, nil)
		if err != nil || !Equal(read, d) {
			t.Errorf("%s is %v, %v in binary", text, read, err)
		}
	}
	// Formatting a malformed inet value must not panic.
	for _, bytes := range []string{"", "\x04", "\x04\xff\xff\xff\xff\xff", "\x06abc", "\x07\x00"} {
		_ = TextOf(NewByteString(bytes), Inet, nil)
		_ = AppendBinary(nil, NewByteString(bytes), CIDR)
	}
}
