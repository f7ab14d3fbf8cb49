package textfn

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"math/bits"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// ByteCat concatenates two byte strings.
func ByteCat(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
	s, err := env.Concat(a.ByteString(), b.ByteString())
	return datum.NewByteString(s), err
}

// send returns the function that converts a value of a fixed-size type to its binary format.
func send(t datum.Type) sqlfn.Fn1 {
	return func(a datum.Datum) (datum.Datum, error) { return datum.NewBytes(datum.AppendBinary(nil, a, t)), nil }
}

func sha224(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return datum.NewBytes(env.Digest(sha256.New224(), a.ByteString())), nil
}

func sha256Sum(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return datum.NewBytes(env.Digest(sha256.New(), a.ByteString())), nil
}

func sha384(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return datum.NewBytes(env.Digest(sha512.New384(), a.ByteString())), nil
}

func sha512Sum(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	return datum.NewBytes(env.Digest(sha512.New(), a.ByteString())), nil
}

func unknownEncoding(name string) error {
	return pgerror.New(pgerror.InvalidParameterValue, "unrecognized encoding: %q", name)
}

// encode implements encode(bytea, format).
func encode(env *sqlfn.Env, a, format datum.Datum) (datum.Datum, error) {
	s := a.ByteString()
	w := sqlfn.TextBuilder{Env: env}
	switch sqlfn.FoldName(format.Text()) {
	case "hex":
		w.EnsureCapacity(2 * len(s))
		writeEncoded(&w, s, sqlfn.PieceBytes, func(piece string) string { return hex.EncodeToString([]byte(piece)) })
	case "base64":
		first := true
		writeEncoded(&w, s, 57, func(piece string) string { // 57 bytes make one line of 76 characters
			line := base64.StdEncoding.EncodeToString([]byte(piece))
			if !first {
				return "\n" + line
			}
			first = false
			return line
		})
	case "escape":
		writeEncoded(&w, s, sqlfn.PieceBytes, escapeBytes)
	default:
		return datum.Datum{}, unknownEncoding(format.Text())
	}
	return w.Text()
}

// writeEncoded splits s into pieces and writes f(piece) for every piece. The parameter each is the size of a piece
// in bytes.
func writeEncoded(w *sqlfn.TextBuilder, s string, each int, f func(piece string) string) {
	for s != "" && w.Err == nil {
		n := min(each, len(s))
		w.Write(f(s[:n]))
		s = s[n:]
		w.Spend(4 * int64(n))
	}
}

func escapeBytes(s string) string {
	var b strings.Builder
	for _, c := range []byte(s) {
		switch {
		case c == 0 || c >= 0x80:
			b.Write([]byte{'\\', '0' + c>>6, '0' + c>>3&7, '0' + c&7})
		case c == '\\':
			b.WriteString(`\\`)
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}

// decode implements decode(text, format), the inverse of encode.
func decode(env *sqlfn.Env, a, format datum.Datum) (datum.Datum, error) {
	switch sqlfn.FoldName(format.Text()) {
	case "hex":
		return decodeHex(env, a.Text())
	case "base64":
		return decodeBase64(env, a.Text())
	case "escape":
		return decodeEscape(env, a.Text())
	}
	return datum.Datum{}, unknownEncoding(format.Text())
}

func blank(c rune) bool { return c == ' ' || c == '\n' || c == '\t' || c == '\r' }

// writeDigits writes s without its white space. The callback ok reports whether a character is a valid digit.
// writeDigits returns the first invalid character, or 0 if there is none.
func writeDigits(w *sqlfn.TextBuilder, s string, ok func(r rune) bool) (bad rune) {
	w.Escaped(s, func(piece string) string {
		return strings.Map(func(r rune) rune {
			switch {
			case blank(r):
				return -1
			case !ok(r) && bad == 0:
				bad = r
			}
			return r
		}, piece)
	})
	return bad
}

func decodeHex(env *sqlfn.Env, s string) (datum.Datum, error) {
	w := sqlfn.TextBuilder{Env: env}
	if bad := writeDigits(&w, s, func(r rune) bool {
		return r >= '0' && r <= '9' || r >= 'a' && r <= 'f' || r >= 'A' && r <= 'F'
	}); bad != 0 {
		return datum.Datum{}, pgerror.New(pgerror.InvalidParameterValue, "invalid hexadecimal digit: \"%c\"", bad)
	}
	if w.Len()%2 != 0 {
		return datum.Datum{}, pgerror.New(pgerror.InvalidParameterValue, "invalid hexadecimal data: odd number of digits")
	}
	code := w.String()
	out := sqlfn.TextBuilder{Env: env, Err: w.Err}
	writeEncoded(&out, code, sqlfn.PieceBytes, func(piece string) string {
		b, _ := hex.DecodeString(piece)
		return string(b)
	})
	return out.Bytes()
}

func decodeBase64(env *sqlfn.Env, s string) (datum.Datum, error) {
	w := sqlfn.TextBuilder{Env: env}
	if bad := writeDigits(&w, s, func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '+' || r == '/' || r == '='
	}); bad != 0 {
		return datum.Datum{}, pgerror.New(pgerror.InvalidParameterValue, "invalid symbol \"%c\" found while decoding base64 sequence", bad)
	}
	var err error
	code := w.String()
	out := sqlfn.TextBuilder{Env: env, Err: w.Err}
	ended := false // true after the padding has been read
	writeEncoded(&out, code, sqlfn.PieceBytes, func(piece string) string {
		b, failed := base64.StdEncoding.DecodeString(piece)
		if failed != nil || ended {
			err = pgerror.New(pgerror.InvalidParameterValue, "invalid base64 end sequence").
				WithHint("Input data is missing padding, is truncated, or is otherwise corrupted.")
		}
		ended = strings.HasSuffix(piece, "=")
		return string(b)
	})
	if err != nil {
		return datum.Datum{}, err
	}
	return out.Bytes()
}

func decodeEscape(env *sqlfn.Env, s string) (datum.Datum, error) {
	w := sqlfn.TextBuilder{Env: env}
	for s != "" && w.Err == nil {
		i := env.Find(s, `\`)
		if i < 0 {
			w.Write(s)
			break
		}
		w.Write(s[:i])
		s = s[i:]
		switch {
		case len(s) > 1 && s[1] == '\\':
			w.Byte('\\')
			s = s[2:]
		case len(s) > 3 && s[1] >= '0' && s[1] <= '3' && octal(s[2]) && octal(s[3]):
			w.Byte((s[1]-'0')<<6 | (s[2]-'0')<<3 | (s[3] - '0'))
			s = s[4:]
		default:
			return datum.Datum{}, pgerror.New(pgerror.InvalidTextRepresentation, "invalid input syntax for type bytea")
		}
		w.Spend(sqlfn.FindWork)
	}
	return w.Bytes()
}

func octal(c byte) bool { return c >= '0' && c <= '7' }

func encodingUTF8(name string) bool {
	n := strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(name))
	return n == "utf8" || n == "unicode"
}

func convertFrom(env *sqlfn.Env, a, name datum.Datum) (datum.Datum, error) {
	if !encodingUTF8(name.Text()) {
		return datum.Datum{}, pgerror.NotSupported("encoding %q", name.Text())
	}
	for piece := range env.Pieces(a.ByteString(), 4) {
		for i, r := range piece {
			if r == utf8.RuneError && !strings.HasPrefix(piece[i:], "\uFFFD") || r == 0 {
				return datum.Datum{}, pgerror.New(pgerror.CharacterNotInRepertoire,
					"invalid byte sequence for encoding \"UTF8\": 0x%02x", piece[i])
			}
		}
	}
	return sqlfn.CheckedText(a.ByteString())
}

func convertTo(a, name datum.Datum) (datum.Datum, error) {
	if !encodingUTF8(name.Text()) {
		return datum.Datum{}, pgerror.NotSupported("encoding %q", name.Text())
	}
	return datum.NewByteString(a.Text()), nil
}

func byteIndex(n int64, length int) error {
	if n < 0 || n >= int64(length) {
		return pgerror.New(pgerror.ArraySubscriptError, "index %d out of valid range, 0..%d", n, length-1)
	}
	return nil
}

func getByte(a, n datum.Datum) (datum.Datum, error) {
	s := a.ByteString()
	if err := byteIndex(n.Int(), len(s)); err != nil {
		return datum.Datum{}, err
	}
	return datum.NewInt(int64(s[n.Int()])), nil
}

// withByte returns a copy of the bytea s in which s[at] is set to b.
func withByte(e *sqlfn.Env, s string, at int64, b byte) (datum.Datum, error) {
	out, err := e.Concat(s[:at], string([]byte{b}), s[at+1:])
	return datum.NewByteString(out), err
}

func setByte(env *sqlfn.Env, a, n, v datum.Datum) (datum.Datum, error) {
	s := a.ByteString()
	if err := byteIndex(n.Int(), len(s)); err != nil {
		return datum.Datum{}, err
	}
	return withByte(env, s, n.Int(), byte(v.Int()))
}

func getBit(a, n datum.Datum) (datum.Datum, error) {
	s := a.ByteString()
	if err := byteIndex(n.Int(), len(s)*8); err != nil {
		return datum.Datum{}, err
	}
	return datum.NewInt(int64(s[n.Int()/8] >> (n.Int() % 8) & 1)), nil
}

func setBit(env *sqlfn.Env, a, n, v datum.Datum) (datum.Datum, error) {
	s := a.ByteString()
	if err := byteIndex(n.Int(), len(s)*8); err != nil {
		return datum.Datum{}, err
	}
	if v.Int() != 0 && v.Int() != 1 {
		return datum.Datum{}, pgerror.New(pgerror.InvalidParameterValue, "new bit must be 0 or 1")
	}
	at, bit := n.Int()/8, n.Int()%8
	return withByte(env, s, at, s[at]&^(1<<bit)|byte(v.Int())<<bit)
}

// ByteOverlay implements overlay for byte strings.
func ByteOverlay(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	s, by, from := a[0].ByteString(), a[1].ByteString(), a[2].Int()
	n := int64(len(by))
	if len(a) == 4 {
		n = a[3].Int()
	}
	if from <= 0 {
		return datum.Datum{}, negativeSubstring()
	}
	if _, err := mathfn.IntArith(sqlfn.OpInt4Add, from, n); err != nil {
		return datum.Datum{}, err
	}
	head := byteWindow(s, 0, from-1)
	tail := byteWindow(s, max(from-1+n, 0), 1<<40)
	out, err := env.Concat(head.ByteString(), by, tail.ByteString())
	return datum.NewByteString(out), err
}

func bitCount(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	n := 0
	for piece := range env.Pieces(a.ByteString(), 1) {
		for i := range len(piece) {
			n += bits.OnesCount8(piece[i])
		}
	}
	return datum.NewInt(int64(n)), nil
}
