package expr

import (
	"crypto/md5"
	"encoding/hex"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// MaxValueBytes is the maximum size of a text or bytea value that a function may produce.
const MaxValueBytes = 64 << 20

func tooLarge() error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "requested length too large")
}

func text(s string) (datum.Datum, error) {
	if len(s) > MaxValueBytes {
		return datum.Datum{}, tooLarge()
	}
	return datum.NewText(s), nil
}

func textCat(env *Env, a, b datum.Datum) (datum.Datum, error) {
	s, err := env.concat(a.Text(), b.Text())
	return datum.NewText(s), err
}

// anyCat implements || between a text and a value of any type.
func anyCat(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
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
func castText(env *Env, c *Call, a []datum.Datum, i int) (string, error) {
	if v := a[i]; v.Kind() == datum.KindBool {
		return strconv.FormatBool(v.Bool()), nil
	}
	if a[i].Kind() == datum.KindText {
		return a[i].Text(), nil
	}
	if category(argType(c, i)) == 'I' {
		return maskedText(a[i]), nil
	}
	return env.textOf(a[i], argType(c, i))
}

// argType returns the type of argument i of a call.
func argType(c *Call, i int) datum.Type {
	if i < len(c.Args) {
		return c.Args[i].Type()
	}
	return datum.Text
}

func textLen(env *Env, a datum.Datum) (datum.Datum, error) {
	return datum.NewInt(env.runeCount(a.Text())), nil
}

func octetLen(a datum.Datum) (datum.Datum, error) { return datum.NewInt(int64(len(a.Text()))), nil }

// bpcharOctets implements octet_length(bpchar), which includes the padding.
func bpcharOctets(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	s, err := env.textOf(a[0], argType(c, 0))
	return datum.NewInt(int64(len(s))), err
}

// columnSize implements pg_column_size. It returns the size of the value in ssmr's row encoding, before the store
// compresses it.
func columnSize(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	if err := env.ChargeCopies(1, datum.TupleBytes(a)); err != nil {
		return datum.Datum{}, err
	}
	stored, err := datum.AppendValuesCancelable(env.Stopper(), nil, a)
	return datum.NewInt(int64(len(stored))), err
}

func byteLen(a datum.Datum) (datum.Datum, error) {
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

func upper(env *Env, a datum.Datum) (datum.Datum, error) {
	return env.mapText(a.Text(), caseWork, func(s string) string { return mapCase(s, upperByte, unicode.ToUpper) })
}

func lower(env *Env, a datum.Datum) (datum.Datum, error) {
	return env.mapText(a.Text(), caseWork, func(s string) string { return mapCase(s, lowerByte, unicode.ToLower) })
}

func initcap(env *Env, a datum.Datum) (datum.Datum, error) {
	inWord := false
	return env.mapText(a.Text(), caseWork, func(s string) string {
		return strings.Map(func(r rune) rune {
			was := inWord
			inWord = unicode.IsLetter(r) || unicode.IsDigit(r)
			if was {
				return unicode.ToLower(r)
			}
			return unicode.ToUpper(r)
		}, s)
	})
}

// runeCount returns the number of characters in s.
func (e *Env) runeCount(s string) int64 {
	if len(s) <= pieceBytes {
		return int64(utf8.RuneCountInString(s))
	}
	n := 0
	for piece := range e.pieces(s, 1) {
		n += utf8.RuneCountInString(piece)
	}
	return int64(n)
}

// runeOffset is like the function runeOffset, but charges the work and can be interrupted if n is large.
func (e *Env) runeOffset(s string, n int64) int {
	at := 0
	for n > pieceBytes && len(s)-at > pieceBytes {
		if e.Spend(pieceBytes) != nil {
			return at
		}
		piece := s[at : at+textPiece(s[at:])]
		n -= int64(utf8.RuneCountInString(piece))
		at += len(piece)
	}
	return at + runeOffset(s[at:], n)
}

// runeOffset returns the byte offset of character n, counted from 0, or len(s) if s has fewer characters.
func runeOffset(s string, n int64) int {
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

func substr(env *Env, a, start, length datum.Datum) (datum.Datum, error) {
	n := length.Int()
	from, to, ok := substringRange(start.Int(), &n)
	if !ok {
		return datum.Datum{}, negativeSubstring()
	}
	return text(env.runes(a.Text(), from, to))
}

func substrFrom(env *Env, a, start datum.Datum) (datum.Datum, error) {
	from, to, _ := substringRange(start.Int(), nil)
	return text(env.runes(a.Text(), from, to))
}

// runes returns the characters of s in the range [from, to).
func (e *Env) runes(s string, from, to int64) string {
	s = s[e.runeOffset(s, from):]
	if to-from >= int64(len(s)) {
		return s
	}
	return s[:e.runeOffset(s, to-from)]
}

func byteSubstr(a, start, length datum.Datum) (datum.Datum, error) {
	n := length.Int()
	from, to, ok := substringRange(start.Int(), &n)
	if !ok {
		return datum.Datum{}, negativeSubstring()
	}
	return byteWindow(a.ByteString(), from, to), nil
}

func byteSubstrFrom(a, start datum.Datum) (datum.Datum, error) {
	from, to, _ := substringRange(start.Int(), nil)
	return byteWindow(a.ByteString(), from, to), nil
}

func byteWindow(s string, from, to int64) datum.Datum {
	from, to = min(from, int64(len(s))), min(to, int64(len(s)))
	return datum.NewByteString(s[from:to])
}

func left(env *Env, a, n datum.Datum) (datum.Datum, error) {
	s, k := a.Text(), n.Int()
	if k < 0 {
		k = max(env.runeCount(s)+k, 0)
	}
	return text(s[:env.runeOffset(s, k)])
}

func right(env *Env, a, n datum.Datum) (datum.Datum, error) {
	s, k := a.Text(), n.Int()
	if k >= 0 {
		k = env.runeCount(s) - k
	} else {
		k = -k
	}
	return text(s[env.runeOffset(s, k):])
}

func trimLeft(env *Env, a, set datum.Datum) (datum.Datum, error) {
	return text(env.trim(a.Text(), set.Text(), true, false))
}

func trimRight(env *Env, a, set datum.Datum) (datum.Datum, error) {
	return text(env.trim(a.Text(), set.Text(), false, true))
}

func trimBoth(env *Env, a, set datum.Datum) (datum.Datum, error) {
	return text(env.trim(a.Text(), set.Text(), true, true))
}

func trimLeft1(env *Env, a datum.Datum) (datum.Datum, error) {
	return text(env.trim(a.Text(), " ", true, false))
}

func trimRight1(env *Env, a datum.Datum) (datum.Datum, error) {
	return text(env.trim(a.Text(), " ", false, true))
}

func trimBoth1(env *Env, a datum.Datum) (datum.Datum, error) {
	return text(env.trim(a.Text(), " ", true, true))
}

// trimWork is the work charged for looking up one character in the set of characters to trim.
const trimWork = 16

// trim removes the characters in set from the left end, the right end or both ends of s.
func (e *Env) trim(s, set string, left, right bool) string {
	var ascii [utf8.RuneSelf]bool
	var others map[rune]bool
	for piece := range e.pieces(set, trimWork) {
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

func byteTrim(left, right bool) meteredFn2 {
	return func(env *Env, a, set datum.Datum) (datum.Datum, error) {
		var has [256]bool
		for piece := range env.pieces(set.ByteString(), 1) {
			for i := range len(piece) {
				has[piece[i]] = true
			}
		}
		s := a.ByteString()
		for left && s != "" && has[s[0]] && (len(s)%pieceBytes != 0 || env.Spend(pieceBytes) == nil) {
			s = s[1:]
		}
		for right && s != "" && has[s[len(s)-1]] && (len(s)%pieceBytes != 0 || env.Spend(pieceBytes) == nil) {
			s = s[:len(s)-1]
		}
		return datum.NewByteString(s), nil
	}
}

func lpad(env *Env, a, n, fill datum.Datum) (datum.Datum, error) {
	return env.pad(a.Text(), n.Int(), fill.Text(), true)
}

func rpad(env *Env, a, n, fill datum.Datum) (datum.Datum, error) {
	return env.pad(a.Text(), n.Int(), fill.Text(), false)
}

func lpad1(env *Env, a, n datum.Datum) (datum.Datum, error) {
	return env.pad(a.Text(), n.Int(), " ", true)
}

func rpad1(env *Env, a, n datum.Datum) (datum.Datum, error) {
	return env.pad(a.Text(), n.Int(), " ", false)
}

// pad truncates or pads s to n characters.
func (e *Env) pad(s string, n int64, fill string, left bool) (datum.Datum, error) {
	n = max(n, 0)
	have := e.runeCount(s)
	if have >= n || fill == "" {
		return text(s[:e.runeOffset(s, n)])
	}
	unit := max(e.runeCount(fill), 1) // runeCount may return 0 if evaluation was stopped
	times, rest := (n-have)/unit, fill[:e.runeOffset(fill, (n-have)%unit)]
	if times > int64(MaxValueBytes/len(fill)) {
		return datum.Datum{}, tooLarge()
	}
	w := textWriter{env: e}
	w.ensureCapacity(len(s) + int(times)*len(fill) + len(rest))
	if !left {
		w.write(s)
	}
	w.repeat(fill, times)
	w.write(rest)
	if left {
		w.write(s)
	}
	return w.text()
}

// replace implements replace(text, from, to). It counts the matches first, so that it allocates only once.
func replace(env *Env, a, from, to datum.Datum) (datum.Datum, error) {
	s, f, t := a.Text(), from.Text(), to.Text()
	if f == "" {
		return a, nil
	}
	count := env.count(s, f)
	if count == 0 {
		return a, nil
	}
	w := textWriter{env: env}
	w.ensureCapacity(len(s) + count*(len(t)-len(f)))
	for w.err == nil {
		i := env.find(s, f)
		if i < 0 {
			break
		}
		w.write(s[:i])
		w.write(t)
		s = s[i+len(f):]
		w.spend(findWork)
	}
	w.write(s)
	return w.text()
}

func translate(env *Env, a, from, to datum.Datum) (datum.Datum, error) {
	by := map[rune]rune{}
	t := to.Text()
	for piece := range env.pieces(from.Text(), 64) {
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
	return env.mapText(a.Text(), 2*caseWork, func(s string) string {
		return strings.Map(func(r rune) rune {
			if other, ok := by[r]; ok {
				return other
			}
			return r
		}, s)
	})
}

func position(env *Env, a, sub datum.Datum) (datum.Datum, error) {
	i := env.find(a.Text(), sub.Text())
	if i < 0 {
		return datum.NewInt(0), nil
	}
	return datum.NewInt(env.runeCount(a.Text()[:i]) + 1), nil
}

func bytePosition(env *Env, a, sub datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(env.find(a.ByteString(), sub.ByteString()) + 1)), nil
}

func splitPart(env *Env, a, sep, n datum.Datum) (datum.Datum, error) {
	s, d, k := a.Text(), sep.Text(), n.Int()
	if k == 0 {
		return datum.Datum{}, pgerror.New(pgerror.InvalidParameterValue, "field position must not be zero")
	}
	if s == "" {
		return text("")
	}
	if d == "" {
		if k == 1 || k == -1 {
			return a, nil
		}
		return text("")
	}
	if k < 0 {
		k += int64(env.count(s, d)) + 2
	}
	for ; k > 1; k-- {
		i := env.find(s, d)
		if i < 0 || env.Spend(findWork) != nil {
			return text("")
		}
		s = s[i+len(d):]
	}
	if k < 1 {
		return text("")
	}
	if i := env.find(s, d); i >= 0 {
		s = s[:i]
	}
	return text(s)
}

func repeat(env *Env, a, n datum.Datum) (datum.Datum, error) {
	w := textWriter{env: env}
	w.repeat(a.Text(), n.Int())
	return w.text()
}

func reverse(env *Env, a datum.Datum) (datum.Datum, error) {
	s := a.Text()
	w := textWriter{env: env}
	w.ensureCapacity(len(s))
	for count := 0; s != "" && w.err == nil; count++ {
		_, n := utf8.DecodeLastRuneInString(s)
		w.b.WriteString(s[len(s)-n:])
		s = s[:len(s)-n]
		if count%4096 == 0 {
			w.spend(4096 * caseWork)
		}
	}
	return w.text()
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
		return text(string(rune(n)))
	}
}

func ascii(a datum.Datum) (datum.Datum, error) {
	if a.Text() == "" {
		return datum.NewInt(0), nil
	}
	r, _ := utf8.DecodeRuneInString(a.Text())
	return datum.NewInt(int64(r)), nil
}

func md5Text(env *Env, a datum.Datum) (datum.Datum, error) {
	return text(hex.EncodeToString(env.hash(md5.New(), a.Text())))
}

func md5Bytes(env *Env, a datum.Datum) (datum.Datum, error) {
	return text(hex.EncodeToString(env.hash(md5.New(), a.ByteString())))
}

func startsWith(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewBool(strings.HasPrefix(a.Text(), b.Text())), nil
}

func overlay3(env *Env, a, by, from datum.Datum) (datum.Datum, error) {
	return overlay(env, a.Text(), by.Text(), from.Int(), env.runeCount(by.Text()))
}

func overlay4(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	return overlay(env, a[0].Text(), a[1].Text(), a[2].Int(), a[3].Int())
}

func overlay(env *Env, s, by string, from, length int64) (datum.Datum, error) {
	if from <= 0 {
		return datum.Datum{}, negativeSubstring()
	}
	if _, err := intArith(opInt4Add, from, length); err != nil {
		return datum.Datum{}, err
	}
	out, err := env.concat(s[:env.runeOffset(s, from-1)], by, s[env.runeOffset(s, from-1+length):])
	return datum.NewText(out), err
}
