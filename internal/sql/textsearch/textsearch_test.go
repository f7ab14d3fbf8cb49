package textsearch

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func TestQueryLimits(t *testing.T) {
	for text, code := range map[string]string{
		strings.Repeat("(", 1<<20): "54001", strings.Repeat("!", 1<<20): "54001", strings.Repeat("a&", 1<<20) + "a": "54000",
	} {
		if _, err := ParseQuery(Unlimited{}, text, nil); err == nil || pgerror.As(err).Code != code {
			t.Errorf("%s...: got %v, want %s", text[:4], err, code)
		}
	}
}

// noMemory is a Budget that rejects large reservations.
type noMemory struct{ Unlimited }

func (noMemory) ReserveValue(bytes int64) error {
	if bytes > 64<<10 {
		return errors.ErrUnsupported
	}
	return nil
}

func TestNestedPhrasesReserveMemory(t *testing.T) {
	b := NewBuilder(Unlimited{})
	for i := range MaxPositions {
		b.Add("a", NewPosition(i+1, 0))
	}
	v, _ := b.Vector()
	q, _ := ParseQuery(Unlimited{}, strings.Repeat("a <-> (", 200)+"a"+strings.Repeat(")", 200), nil)
	if ok, err := Match(Unlimited{}, v, q); !ok || err != nil {
		t.Errorf("with memory: %v, %v", ok, err)
	}
	if _, err := Match(noMemory{}, v, q); err != errors.ErrUnsupported {
		t.Errorf("without memory: %v", err)
	}
}

// FuzzFormats checks that values survive their text and binary formats, and that no input makes a decoder panic.
func FuzzFormats(f *testing.F) {
	f.Add(`a:1A,3 'b''c':2 d\\`, "a:*A & !d | (b <2> c)")
	f.Add("\x00\x00\x00\x01a\x00\x00\x01\xc0\x01", "\x00\x00\x00\x02\x02\x01\x01\x00\x00a\x00")
	f.Fuzz(func(t *testing.T, vector, query string) {
		var b Unlimited
		Vector(vector).AppendText(Query(query).Tree().AppendText(nil))
		v, _ := ParseBinaryVector(b, []byte(vector))
		q, _ := ParseBinaryQuery(b, []byte(query))
		if both := vector + " " + query; utf8.ValidString(both) && !strings.Contains(both, "\x00") {
			v, _ = ParseVector(b, vector)
			q, _ = ParseQuery(b, query, nil)
		}
		if v == "" || q == "" {
			return
		}
		textV, _ := ParseVector(b, string(v.AppendText(nil)))
		binaryV, _ := ParseBinaryVector(b, v.AppendBinary(nil))
		binaryQ, _ := ParseBinaryQuery(b, q.AppendBinary(nil))
		if textV != v || binaryV != v || binaryQ != q {
			t.Fatalf("%q became %q and %q; %q became %q", v, textV, binaryV, q, binaryQ)
		}
		if _, err := Match(b, v, q); err != nil {
			t.Fatal(err)
		}
	})
}
