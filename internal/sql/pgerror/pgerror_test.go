package pgerror

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestLongValuesAreTruncated(t *testing.T) {
	long := "x" + strings.Repeat("é", 1<<20)
	e := New(InvalidTextRepresentation, "invalid input syntax for type %s: \"%s\"", "real", long).WithDetail("%q", long).WithHint("%d", 5)
	for _, s := range []string{e.Message, e.Detail} {
		if len(s) > 2*maxArgBytes || !utf8.ValidString(s) || !strings.HasSuffix(s, "é...\"") {
			t.Errorf("%d bytes, ending in %q", len(s), s[len(s)-20:])
		}
	}
	if e.Hint != "5" || !strings.HasPrefix(e.Message, "invalid input syntax for type real: \"xé") {
		t.Error(e.Hint, e.Message[:50])
	}
}

func TestQuotingDoesNotEscape(t *testing.T) {
	e := New(UndefinedTable, "relation %q does not exist", `a"b\c`).WithDetail("%q", "line\n").WithHint("%q", "ü")
	if e.Message != `relation "a"b\c" does not exist` || e.Detail != "\"line\n\"" || e.Hint != `"ü"` {
		t.Errorf("%+v", e)
	}
}
