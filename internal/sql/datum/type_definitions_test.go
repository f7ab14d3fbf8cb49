package datum

import (
	"bytes"
	"strings"
	"testing"
)

// TestDefinitions fails if a definition lacks a part, or has one that would never be used.
func TestDefinitions(t *testing.T) {
	for _, i := range types {
		typ := Type{i.oid, -1}
		if infoOf(i.oid) != i {
			t.Errorf("%s and %s have the same OID %d", i.name, typ.Name(), i.oid)
		}
		for _, name := range append([]string{i.name, strings.Trim(i.sql, `"`)}, i.aliases...) {
			if got, err := ByName(name, nil); err != nil || !got.Is(typ) {
				t.Errorf("the name %q of %s resolves to %s, %v", name, i.name, got, err)
			}
		}
	}
	for _, i := range definitions {
		ownBytes := i.kind == KindBytes && i.oid != Bytea.OID
		for problem, found := range map[string]bool{
			"has no name":       i.name == "",
			"has no kind":       i.kind == KindNull && i.oid != Void.OID,
			"has no length":     i.len == 0,
			"has no category":   i.category == 0,
			"has no text input": i.parse == nil,
			"needs appendText if and only if it is KindBytes":          ownBytes != (i.appendText != nil),
			"has an appendBinary that its kind never calls":            i.appendBinary != nil && i.kind != KindBytes && i.kind != KindText,
			"has a binary output without the matching input":           i.appendBinary != nil && i.parseBinary == nil,
			"needs fit if and only if it is KindBytes with a modifier": (ownBytes && i.modifier != 0) != (i.fit != nil),
			"has no values in formatSamples":                           formatSamples[i.name] == nil && needsSamples(Type{i.oid, -1}),
		} {
			if found {
				t.Errorf("type %d (%s) %s", i.oid, i.name, problem)
			}
		}
	}
}

// needsSamples is false for types without input or storage, and for OID aliases, which share their functions.
func needsSamples(t Type) bool {
	return !t.IsPseudo() && !t.IsOIDAlias() && !t.Is(NodeTree) && !t.Is(ACLItem)
}

// TestInputAndOutputAgree checks that the text and the binary input of every type read the type's output, also
// within an array.
func TestInputAndOutputAgree(t *testing.T) {
	check := func(d Datum, typ Type) {
		text, binary := AppendText(nil, d, typ, nil), AppendBinary(nil, d, typ)
		if got, err := ParseText(string(text), typ, nil); err != nil || !bytes.Equal(AppendDatum(nil, got), AppendDatum(nil, d)) {
			t.Errorf("%s: the text output %q is read as %v, %v", typ, text, got, err)
		}
		if got, err := ParseBinary(binary, typ, nil); err != nil || !bytes.Equal(AppendDatum(nil, got), AppendDatum(nil, d)) {
			t.Errorf("%s: the binary output %x of %q is read as %v, %v", typ, binary, text, got, err)
		}
		if n := int(typ.Len()); n > 0 && typ.Kind() != KindText && len(binary) != n {
			t.Errorf("%s: the binary output of %q has %d bytes, want %d", typ, text, len(binary), n)
		}
	}
	for _, typ := range BuiltinTypes() {
		for _, text := range formatSamples[typ.Name()] {
			d, err := ParseText(text, typ, nil)
			if err != nil {
				t.Fatalf("%s %q: %v", typ, text, err)
			}
			check(d, typ)
			if array, ok := typ.Array(); ok {
				check(NewArray(typ, []Datum{d, Null}), array)
			}
		}
	}
}
