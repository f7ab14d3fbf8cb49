package datum

import (
	"bytes"
	"cmp"
	"testing"
)

var rangeLiterals = []string{
	"empty", "(,)", "(,1)", "(,1]", "[1,1]", "[1,2)", "[1.0,2.00)", "(1,2]", "[1,)", `["2",\3]`, "[-1e30,NaN]", "[2000-01-01,infinity]",
	`("2000-01-01 10:00+02",)`, "{}", "{(,)}", "{[1,2)}", "{[1,2),[5,6)}", "{[5,6), empty, [1,5)}", "{[1,2),(2,)}", "{[2000-01-01,)}",
}

func rangeTypeAt(which uint8) Type {
	r := RangeTypes[int(which/2)%len(RangeTypes)]
	return [...]Type{r.Range, r.Multirange}[which%2]
}

// FuzzRanges checks that all encodings of two ranges or multiranges can be read back, and agree with their order.
func FuzzRanges(f *testing.F) {
	for which := range uint8(2 * len(RangeTypes)) {
		var valid []string
		for _, s := range rangeLiterals {
			if _, err := ParseText(s, rangeTypeAt(which), nil); err == nil {
				valid = append(valid, s)
			}
		}
		for _, a := range valid {
			for _, b := range valid {
				f.Add(a, b, which)
			}
		}
	}
	f.Fuzz(func(t *testing.T, a, b string, which uint8) {
		typ := rangeTypeAt(which)
		var values [2]Datum
		var keys [2][]byte
		for i, s := range [...]string{a, b} {
			d, err := ParseText(s, typ, nil)
			if err != nil {
				return
			}
			values[i] = d
			keys[i], _ = AppendUntruncatedKey(nil, d, typ, nil)
			fromText, errText := ParseText(TextOf(d, typ, nil), typ, nil)
			fromBinary, errBinary := ParseBinary(AppendBinary(nil, d, typ), typ, nil)
			fromKey, errKey := DecodeKey(keys[i], []Type{typ})
			if err := cmp.Or(errText, errBinary, errKey); err != nil || !same(d, fromText) || !same(d, fromBinary) || !Equal(d, fromKey[0]) {
				t.Fatalf("%s %q is read back as %v, %v and %v, %v", typ, s, fromText, fromBinary, fromKey, err)
			}
		}
		order := Compare(values[0], values[1])
		if byKey := bytes.Compare(keys[0], keys[1]); order != byKey || order == 0 && Hash(1, values[0]) != Hash(1, values[1]) {
			t.Fatalf("%s %q and %q compare as %d, but their keys (%d) or hashes disagree", typ, a, b, order, byKey)
		}
	})
}

// FuzzRangeDecoders checks that the decoders of ranges accept only values that can be used.
func FuzzRangeDecoders(f *testing.F) {
	for which := range uint8(2 * len(RangeTypes)) {
		typ := rangeTypeAt(which)
		for _, s := range formatSamples[typ.Name()] {
			d, _ := ParseText(s, typ, nil)
			key, _ := AppendKey(nil, d, typ)
			for _, b := range [][]byte{key, AppendBinary(nil, d, typ), AppendDatum(nil, d)} {
				f.Add(b, which)
				f.Add(b[:len(b)-1], which)
			}
		}
	}
	f.Fuzz(func(t *testing.T, b []byte, which uint8) {
		typ := rangeTypeAt(which)
		if d, err := ParseBinary(b, typ, nil); err == nil {
			use(d, typ)
		}
		if d, _, err := DecodeDatum(b); err == nil {
			use(d, typ)
		}
		if d, rest, err := DecodeKeyPart(b, typ); err == nil {
			if again, _ := AppendUntruncatedKey(nil, d, typ, nil); !bytes.Equal(again, b[:len(b)-len(rest)]) {
				t.Fatalf("%s: %x decodes to %v, which encodes to %x", typ, b, d, again)
			}
		}
	})
}
