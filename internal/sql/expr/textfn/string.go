package textfn

import (
	"crypto/md5"
	"encoding/hex"
	"math/big"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/netfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func textCat(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	s, err := env.Concat(a.Text(), b.Text())
	return datum.NewText(s), err
}

// anyCat implements || between a text and a value of any type.
func anyCat(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	x, err := castText(env, c, a, 0)
	if err != nil {
		return datum.Datum{}, err
	}
	y, err := castText(env, c, a, 1)
	if err != nil {
		return datum.Datum{}, err
	}
	return textCat(env, datum.NewText(x), datum.NewText(y))
}

// castText returns argument i of a call, cast to text.
func castText(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum, i int) (string, error) {
	if v := a[i]; v.Kind() == datum.KindBool {
		return strconv.FormatBool(v.Bool()), nil
	}
	if a[i].Kind() == datum.KindText {
		return a[i].Text(), nil
	}
	if t := c.ArgType(i); t.OID == datum.Inet.OID || t.OID == datum.CIDR.OID {
		return netfn.MaskedText(a[i]), nil
	}
	return env.TextOf(a[i], c.ArgType(i))
}

func textLen(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return datum.NewInt(env.RuneCount(a.Text())), nil
}

func octetLen(a datum.Datum) (datum.Datum, error) { return datum.NewInt(int64(len(a.Text()))), nil }

// bpcharOctets implements octet_length(bpchar), which includes the padding.
func bpcharOctets(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	s, err := env.TextOf(a[0], c.ArgType(0))
	return datum.NewInt(int64(len(s))), err
}

// columnSize implements pg_column_size. It returns the size of the value in ssmr's row encoding, before the store
// compresses it.
func columnSize(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if err := env.ChargeCopies(1, datum.TupleBytes(a)); err != nil {
		return datum.Datum{}, err
	}
	stored, err := datum.AppendValuesCancelable(env.Stopper(), nil, a)
	return datum.NewInt(int64(len(stored))), err
}

// ByteLen returns the length of a byte string.
func ByteLen(a datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(len(a.ByteString()))), nil
}

func bitLen(a datum.Datum) (datum.Datum, error) { return datum.NewInt(int64(len(a.Text()) * 8)), nil }

func byteBitLen(a datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(len(a.ByteString()) * 8)), nil
}

// asciiOnly applies a case mapping to ASCII letters only, as PostgreSQL does under the C collation.
func asciiOnly(s string, f func(byte) byte) string {
	for i := 0; i < len(s); i++ {
		if f(s[i]) != s[i] {
			b := []byte(s)
			for ; i < len(b); i++ {
				b[i] = f(b[i])
			}
			return string(b)
		}
	}
	return s
}

func upperByte(c byte) byte {
	if c >= 'a' && c <= 'z' {
		return c - 32
	}
	return c
}

func lowerByte(c byte) byte {
	if c >= 'A' && c <= 'Z' {
		return c + 32
	}
	return c
}

// mapCase changes the case of s. It maps each non-ASCII letter to a single character by Unicode rules, as the
// collations that PostgreSQL uses for UTF-8 databases do.
func mapCase(s string, ascii func(byte) byte, f func(rune) rune) string {
	for i := 0; i < len(s); i++ {
		if s[i] >= utf8.RuneSelf {
			return strings.Map(f, s)
		}
	}
	return asciiOnly(s, ascii)
}

// caseWork is the work charged for mapping one byte of a text.
const caseWork = 8

func upper(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return env.MapText(a.Text(), caseWork, func(s string) string { return mapCase(s, upperByte, unicode.ToUpper) })
}

func lower(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return env.MapText(a.Text(), caseWork, func(s string) string { return mapCase(s, lowerByte, unicode.ToLower) })
}

func initcap(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	next := capitalizer(unicode.ToUpper, unicode.ToLower)
	return env.MapText(a.Text(), caseWork, func(s string) string { return strings.Map(next, s) })
}

// meteredRuneOffset is like the function RuneOffset, but charges the work and can be interrupted if n is large.
func meteredRuneOffset(e *sqlfn.Env, s string, n int64) int {
	at := 0
	for n > sqlfn.PieceBytes && len(s)-at > sqlfn.PieceBytes {
		if e.Spend(sqlfn.PieceBytes) != nil {
			return at
		}
		piece := s[at : at+sqlfn.TextPiece(s[at:])]
		n -= int64(utf8.RuneCountInString(piece))
		at += len(piece)
	}
	return at + sqlfn.RuneOffset(s[at:], n)
}

// substringRange converts SQL's one-based start and optional length to a zero-based range [from, to). ok is false
// if the length is negative.
func substringRange(start int64, length *int64) (from, to int64, ok bool) {
	from, to = max(start, 1)-1, 1<<40
	if length != nil {
		if *length < 0 {
			return 0, 0, false
		}
		to = max(start+*length-1, from)
	}
	return from, to, true
}

func negativeSubstring() error {
	return pgerror.New(pgerror.SubstringError, "negative substring length not allowed")
}

func substr(env *sqlfn.Env, a, start, length datum.Datum) (datum.Datum, error) {
	n := length.Int()
	from, to, ok := substringRange(start.Int(), &n)
	if !ok {
		return datum.Datum{}, negativeSubstring()
	}
	return sqlfn.CheckedText(runeRange(env, a.Text(), from, to))
}

func substrFrom(env *sqlfn.Env, a, start datum.Datum) (datum.Datum, error) {
	from, to, _ := substringRange(start.Int(), nil)
	return sqlfn.CheckedText(runeRange(env, a.Text(), from, to))
}

// runeRange returns the characters of s in the range [from, to).
func runeRange(e *sqlfn.Env, s string, from, to int64) string {
	s = s[meteredRuneOffset(e, s, from):]
	if to-from >= int64(len(s)) {
		return s
	}
	return s[:meteredRuneOffset(e, s, to-from)]
}

// ByteSubstr implements substr for a byte string.
func ByteSubstr(a, start, length datum.Datum) (datum.Datum, error) {
	n := length.Int()
	from, to, ok := substringRange(start.Int(), &n)
	if !ok {
		return datum.Datum{}, negativeSubstring()
	}
	return byteWindow(a.ByteString(), from, to), nil
}

// ByteSubstrFrom is like ByteSubstr, but extends to the end of the string.
func ByteSubstrFrom(a, start datum.Datum) (datum.Datum, error) {
	from, to, _ := substringRange(start.Int(), nil)
	return byteWindow(a.ByteString(), from, to), nil
}

func byteWindow(s string, from, to int64) datum.Datum {
	from, to = min(from, int64(len(s))), min(to, int64(len(s)))
	return datum.NewByteString(s[from:to])
}

func left(env *sqlfn.Env, a, n datum.Datum) (datum.Datum, error) {
	s, k := a.Text(), n.Int()
	if k < 0 {
		k = max(env.RuneCount(s)+k, 0)
	}
	return sqlfn.CheckedText(s[:meteredRuneOffset(env, s, k)])
}

func right(env *sqlfn.Env, a, n datum.Datum) (datum.Datum, error) {
	s, k := a.Text(), n.Int()
	if k >= 0 {
		k = env.RuneCount(s) - k
	} else {
		k = -k
	}
	return sqlfn.CheckedText(s[meteredRuneOffset(env, s, k):])
}

func trimLeft(env *sqlfn.Env, a, set datum.Datum) (datum.Datum, error) {
	return sqlfn.CheckedText(trim(env, a.Text(), set.Text(), true, false))
}

func trimRight(env *sqlfn.Env, a, set datum.Datum) (datum.Datum, error) {
	return sqlfn.CheckedText(trim(env, a.Text(), set.Text(), false, true))
}

func trimBoth(env *sqlfn.Env, a, set datum.Datum) (datum.Datum, error) {
	return sqlfn.CheckedText(trim(env, a.Text(), set.Text(), true, true))
}

func trimLeft1(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return sqlfn.CheckedText(trim(env, a.Text(), " ", true, false))
}

func trimRight1(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return sqlfn.CheckedText(trim(env, a.Text(), " ", false, true))
}

func trimBoth1(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return sqlfn.CheckedText(trim(env, a.Text(), " ", true, true))
}

// trimWork is the work charged for looking up one character in the set of characters to trim.
const trimWork = 16

// trim removes the characters in set from the left end, the right end or both ends of s.
func trim(e *sqlfn.Env, s, set string, left, right bool) string {
	var ascii [utf8.RuneSelf]bool
	var others map[rune]bool
	for piece := range e.Pieces(set, trimWork) {
		for _, r := range piece {
			if r < utf8.RuneSelf {
				ascii[r] = true
				continue
			}
			if others == nil {
				others = map[rune]bool{}
			}
			others[r] = true
		}
	}
	has := func(r rune) bool { return r < utf8.RuneSelf && ascii[r] || r >= utf8.RuneSelf && others[r] }
	count := 0
	more := func() bool {
		count++
		return count%4096 != 0 || e.Spend(4096*trimWork) == nil
	}
	for left && s != "" && more() {
		r, n := utf8.DecodeRuneInString(s)
		if !has(r) {
			break
		}
		s = s[n:]
	}
	for right && s != "" && more() {
		r, n := utf8.DecodeLastRuneInString(s)
		if !has(r) {
			break
		}
		s = s[:len(s)-n]
	}
	return s
}

func byteTrim(left, right bool) sqlfn.MeteredFn2 {
	return func(env *sqlfn.Env, a, set datum.Datum) (datum.Datum, error) {
		var has [256]bool
		for piece := range env.Pieces(set.ByteString(), 1) {
			for i := range len(piece) {
				has[piece[i]] = true
			}
		}
		s := a.ByteString()
		for left && s != "" && has[s[0]] && (len(s)%sqlfn.PieceBytes != 0 || env.Spend(sqlfn.PieceBytes) == nil) {
			s = s[1:]
		}
		for right && s != "" && has[s[len(s)-1]] && (len(s)%sqlfn.PieceBytes != 0 || env.Spend(sqlfn.PieceBytes) == nil) {
			s = s[:len(s)-1]
		}
		return datum.NewByteString(s), nil
	}
}

func lpad(env *sqlfn.Env, a, n, fill datum.Datum) (datum.Datum, error) {
	return pad(env, a.Text(), n.Int(), fill.Text(), true)
}

func rpad(env *sqlfn.Env, a, n, fill datum.Datum) (datum.Datum, error) {
	return pad(env, a.Text(), n.Int(), fill.Text(), false)
}

func lpad1(env *sqlfn.Env, a, n datum.Datum) (datum.Datum, error) {
	return pad(env, a.Text(), n.Int(), " ", true)
}

func rpad1(env *sqlfn.Env, a, n datum.Datum) (datum.Datum, error) {
	return pad(env, a.Text(), n.Int(), " ", false)
}

// pad truncates or pads s to n characters.
func pad(e *sqlfn.Env, s string, n int64, fill string, left bool) (datum.Datum, error) {
	n = max(n, 0)
	have := e.RuneCount(s)
	if have >= n || fill == "" {
		return sqlfn.CheckedText(s[:meteredRuneOffset(e, s, n)])
	}
	unit := max(e.RuneCount(fill), 1) // RuneCount may return 0 if evaluation was stopped
	times, rest := (n-have)/unit, fill[:meteredRuneOffset(e, fill, (n-have)%unit)]
	if times > int64(sqlfn.MaxValueBytes/len(fill)) {
		return datum.Datum{}, sqlfn.ErrTooLarge()
	}
	w := sqlfn.TextBuilder{Env: e}
	w.EnsureCapacity(len(s) + int(times)*len(fill) + len(rest))
	if !left {
		w.Write(s)
	}
	w.Repeat(fill, times)
	w.Write(rest)
	if left {
		w.Write(s)
	}
	return w.Text()
}

// replace implements replace(text, from, to). It counts the matches first, so that it allocates only once.
func replace(env *sqlfn.Env, a, from, to datum.Datum) (datum.Datum, error) {
	s, f, t := a.Text(), from.Text(), to.Text()
	if f == "" {
		return a, nil
	}
	count := env.Count(s, f)
	if count == 0 {
		return a, nil
	}
	w := sqlfn.TextBuilder{Env: env}
	w.EnsureCapacity(len(s) + count*(len(t)-len(f)))
	for w.Err == nil {
		i := env.Find(s, f)
		if i < 0 {
			break
		}
		w.Write(s[:i])
		w.Write(t)
		s = s[i+len(f):]
		w.Spend(sqlfn.FindWork)
	}
	w.Write(s)
	return w.Text()
}

func translate(env *sqlfn.Env, a, from, to datum.Datum) (datum.Datum, error) {
	by := map[rune]rune{}
	t := to.Text()
	for piece := range env.Pieces(from.Text(), 64) {
		for _, r := range piece {
			other, n := utf8.DecodeRuneInString(t)
			if t = t[n:]; n == 0 {
				other = -1
			}
			if _, twice := by[r]; !twice {
				by[r] = other
			}
		}
	}
	return env.MapText(a.Text(), 2*caseWork, func(s string) string {
		return strings.Map(func(r rune) rune {
			if other, ok := by[r]; ok {
				return other
			}
			return r
		}, s)
	})
}

func position(env *sqlfn.Env, a, sub datum.Datum) (datum.Datum, error) {
	i := env.Find(a.Text(), sub.Text())
	if i < 0 {
		return datum.NewInt(0), nil
	}
	return datum.NewInt(env.RuneCount(a.Text()[:i]) + 1), nil
}

// BytePosition returns the position of sub in the byte string a, counting from 1, or 0 if sub does not occur.
func BytePosition(env *sqlfn.Env, a, sub datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(env.Find(a.ByteString(), sub.ByteString()) + 1)), nil
}

func splitPart(env *sqlfn.Env, a, sep, n datum.Datum) (datum.Datum, error) {
	s, d, k := a.Text(), sep.Text(), n.Int()
	if k == 0 {
		return datum.Datum{}, pgerror.New(pgerror.InvalidParameterValue, "field position must not be zero")
	}
	if s == "" {
		return sqlfn.CheckedText("")
	}
	if d == "" {
		if k == 1 || k == -1 {
			return a, nil
		}
		return sqlfn.CheckedText("")
	}
	if k < 0 {
		k += int64(env.Count(s, d)) + 2
	}
	for ; k > 1; k-- {
		i := env.Find(s, d)
		if i < 0 || env.Spend(sqlfn.FindWork) != nil {
			return sqlfn.CheckedText("")
		}
		s = s[i+len(d):]
	}
	if k < 1 {
		return sqlfn.CheckedText("")
	}
	if i := env.Find(s, d); i >= 0 {
		s = s[:i]
	}
	return sqlfn.CheckedText(s)
}

func repeat(env *sqlfn.Env, a, n datum.Datum) (datum.Datum, error) {
	w := sqlfn.TextBuilder{Env: env}
	w.Repeat(a.Text(), n.Int())
	return w.Text()
}

func reverse(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	s := a.Text()
	w := sqlfn.TextBuilder{Env: env}
	w.EnsureCapacity(len(s))
	for count := 0; s != "" && w.Err == nil; count++ {
		_, n := utf8.DecodeLastRuneInString(s)
		w.WriteUnchecked(s[len(s)-n:])
		s = s[:len(s)-n]
		if count%4096 == 0 {
			w.Spend(4096 * caseWork)
		}
	}
	return w.Text()
}

func chr(a datum.Datum) (datum.Datum, error) {
	switch n := a.Int(); {
	case n == 0:
		return datum.Datum{}, pgerror.New(pgerror.ProgramLimitExceeded, "null character not permitted")
	case n < 0:
		return datum.Datum{}, pgerror.New(pgerror.InvalidParameterValue, "character number must be positive")
	case n > unicode.MaxRune:
		return datum.Datum{}, pgerror.New(pgerror.ProgramLimitExceeded, "requested character too large for encoding: %d", n)
	case !utf8.ValidRune(rune(n)):
		return datum.Datum{}, pgerror.New(pgerror.ProgramLimitExceeded, "requested character not valid for encoding: %d", n)
	default:
		return sqlfn.CheckedText(string(rune(n)))
	}
}

func ascii(a datum.Datum) (datum.Datum, error) {
	if a.Text() == "" {
		return datum.NewInt(0), nil
	}
	r, _ := utf8.DecodeRuneInString(a.Text())
	return datum.NewInt(int64(r)), nil
}

func md5Text(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return sqlfn.CheckedText(hex.EncodeToString(env.Digest(md5.New(), a.Text())))
}

func md5Bytes(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return sqlfn.CheckedText(hex.EncodeToString(env.Digest(md5.New(), a.ByteString())))
}

func startsWith(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewBool(strings.HasPrefix(a.Text(), b.Text())), nil
}

func overlay3(env *sqlfn.Env, a, by, from datum.Datum) (datum.Datum, error) {
	return overlay(env, a.Text(), by.Text(), from.Int(), env.RuneCount(by.Text()))
}

func overlay4(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	return overlay(env, a[0].Text(), a[1].Text(), a[2].Int(), a[3].Int())
}

func overlay(env *sqlfn.Env, s, by string, from, length int64) (datum.Datum, error) {
	if from <= 0 {
		return datum.Datum{}, negativeSubstring()
	}
	if _, err := mathfn.IntArith(sqlfn.OpInt4Add, from, length); err != nil {
		return datum.Datum{}, err
	}
	out, err := env.Concat(s[:meteredRuneOffset(env, s, from-1)], by, s[meteredRuneOffset(env, s, from-1+length):])
	return datum.NewText(out), err
}

func toHex32(a datum.Datum) (datum.Datum, error) { return hexOf(uint64(uint32(a.Int()))), nil }

func toHex64(a datum.Datum) (datum.Datum, error) { return hexOf(uint64(a.Int())), nil }

func hexOf(n uint64) datum.Datum {
	return datum.NewText(new(big.Int).SetUint64(n).Text(16))
}

func concat(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	return joinArgs(env, c, a, 0, "")
}

func concatWS(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Datum{}, nil
	}
	return joinArgs(env, c, a, 1, a[0].Text())
}

func joinArgs(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum, from int, between string) (datum.Datum, error) {
	w := sqlfn.TextBuilder{Env: env}
	some := false
	for i := from; i < len(a) && w.Err == nil; i++ {
		if a[i].IsNull() {
			continue
		}
		if some {
			w.Write(between)
		}
		some = true
		w.ConcatValue(a[i], c.ArgType(i))
	}
	return w.Text()
}

func numNulls(want bool) sqlfn.GeneralFn {
	return func(_ *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		n := 0
		for _, v := range a {
			if v.IsNull() == want {
				n++
			}
		}
		return datum.NewInt(int64(n)), nil
	}
}
