package sqlfn

import (
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// MaxName is the maximum length of a value of type name, in bytes.
const MaxName = 63

// ApplyMod applies the target type's modifier to v. It returns v unchanged if the type has no modifier.
func ApplyMod(v datum.Datum, to datum.Type, explicit bool) (datum.Datum, error) {
	if v.IsNull() || to.Mod < 0 {
		return v, nil
	}
	return datum.ApplyMod(v, to, explicit)
}

// Parse parses s as a value of type t. For a long input it charges the work and reserves memory.
func (e *Env) Parse(s string, t datum.Type) (datum.Datum, error) {
	if len(s) <= PieceBytes {
		return datum.ParseText(s, t, e.Format)
	}
	if err := e.ReserveValue(2 * int64(len(s))); err != nil {
		return datum.Datum{}, err
	}
	f := datum.Format{}
	if e.Format != nil {
		f = *e.Format
	}
	f.Meter, f.Reserve = e, e.Reserve
	return datum.ParseText(s, t, &f)
}

// ShortText returns the text form of a value that is known to be short. Use Env.TextOf for other values.
func ShortText(env *Env, v datum.Datum, t datum.Type) string {
	if v.Kind() == datum.KindText && t.OID != datum.Char.OID {
		return v.Text()
	}
	var f *datum.Format
	if env != nil {
		f = env.Format
	}
	return datum.TextOf(v, t, f)
}

// FoldName normalizes a name like an identifier: it truncates it to MaxName bytes and converts it to lower case.
func FoldName(s string) string {
	if len(s) > MaxName {
		s = CutBytes(s, MaxName)
	}
	return strings.ToLower(s)
}

// CutBytes truncates s to at most n bytes at a character boundary. s must be longer than n.
func CutBytes(s string, n int) string {
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// MaxValueBytes is the maximum size of a text or bytea value that a function may produce.
const MaxValueBytes = 64 << 20

// ErrTooLarge returns the error for a value that exceeds MaxValueBytes.
func ErrTooLarge() error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "requested length too large")
}

// CheckedText returns s as a text value, or fails if it is longer than MaxValueBytes.
func CheckedText(s string) (datum.Datum, error) {
	if len(s) > MaxValueBytes {
		return datum.Datum{}, ErrTooLarge()
	}
	return datum.NewText(s), nil
}

// RuneCount returns the number of characters in s.
func (e *Env) RuneCount(s string) int64 {
	if len(s) <= PieceBytes {
		return int64(utf8.RuneCountInString(s))
	}
	n := 0
	for piece := range e.Pieces(s, 1) {
		n += utf8.RuneCountInString(piece)
	}
	return int64(n)
}

// RuneOffset returns the byte offset of character n, counted from 0, or len(s) if s has fewer characters.
func RuneOffset(s string, n int64) int {
	if n <= 0 {
		return 0
	}
	for i := range s {
		if n == 0 {
			return i
		}
		n--
	}
	return len(s)
}

// CutRunes returns the first n characters of s.
func CutRunes(s string, n int) string { return s[:RuneOffset(s, int64(n))] }
