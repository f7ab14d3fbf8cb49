package outcomes

import "testing"

// FuzzDecode checks that decoding arbitrary stored outcomes does not panic.
func FuzzDecode(f *testing.F) {
	w := New(7)
	f.Add(w.keyOf("node", 9)[1:], []byte{1, 2, 3, 4, 2, 'o', 'k', 5, 0})
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if _, r, err := decode(key, value); err == nil {
			_, _ = new(senderWindow).decodeResults(r.results)
		}
	})
}
