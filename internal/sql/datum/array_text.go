package datum

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// appendArrayText appends an array literal {...}. It is preceded by explicit bounds if any lower bound is not 1.
func appendArrayText(dst []byte, a *Array, t Type, f *Format, m WorkMeter) []byte {
	if len(a.Elems) == 0 {
		return append(dst, "{}"...)
	}
	elem := a.Elem
	if e, ok := t.Elem(); ok && e.OID == elem.OID {
		elem = e
	}
	for _, dim := range a.Dims {
		if dim.Lower != 1 {
			return appendArrayLevel(appendBounds(dst, a.Dims), a.Dims, a.Elems, elem, f, m)
		}
	}
	return appendArrayLevel(dst, a.Dims, a.Elems, elem, f, m)
}

func appendBounds(dst []byte, dims []Dim) []byte {
	for _, dim := range dims {
		dst = strconv.AppendInt(append(dst, '['), int64(dim.Lower), 10)
		dst = strconv.AppendInt(append(dst, ':'), int64(dim.Lower)+int64(dim.Len)-1, 10)
		dst = append(dst, ']')
	}
	return append(dst, '=')
}

func appendArrayLevel(dst []byte, dims []Dim, elems []Datum, elem Type, f *Format, m WorkMeter) []byte {
	dst = append(dst, '{')
	pace := meteredProgress{meter: m, charged: len(dst)}
	if len(dims) > 1 && dims[0].Len > 0 {
		size := len(elems) / int(dims[0].Len)
		for i := range int(dims[0].Len) {
			if pace.reached(len(dst)) != nil {
				break
			}
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = appendArrayLevel(dst, dims[1:], elems[i*size:(i+1)*size], elem, f, m)
		}
		return append(dst, '}')
	}
	for i, e := range elems {
		if pace.reached(len(dst)) != nil {
			break
		}
		if i > 0 {
			dst = append(dst, ',')
		}
		if e.IsNull() {
			dst = append(dst, "NULL"...)
			continue
		}
		start := len(dst)
		dst = quoteElement(AppendTextMetered(dst, &e, elem, f, m), start, m)
	}
	return append(dst, '}')
}

// quoteElement quotes dst[start:] if the array syntax requires it.
func quoteElement(dst []byte, start int, m WorkMeter) []byte {
	s := dst[start:]
	for len(s) > meterChunkBytes && !slices.ContainsFunc(s[:meterChunkBytes], needsArrayQuoting) {
		if s = s[meterChunkBytes:]; chargeFails(m, meterChunkBytes) {
			return dst
		}
	}
	if n := len(dst) - start; n == 0 || n == 4 && equalFold(string(s), "null") || slices.ContainsFunc(s, needsArrayQuoting) {
		return quote(dst, start, '\\', m)
	}
	return dst
}

func needsArrayQuoting(c byte) bool {
	return c == '"' || c == '\\' || c == '{' || c == '}' || c == ',' || isSpace(c)
}

// quote wraps dst[start:] in double quotes. It puts escape before each embedded quote and doubles each backslash.
func quote(dst []byte, start int, escape byte, m WorkMeter) []byte {
	text, pace := string(dst[start:]), meteredProgress{meter: m}
	dst = append(dst[:start], '"')
	for i := 0; i < len(text) && pace.reached(i) == nil; i++ {
		switch text[i] {
		case '"':
			dst = append(dst, escape)
		case '\\':
			dst = append(dst, '\\')
		}
		dst = append(dst, text[i])
	}
	return append(dst, '"')
}

// arrayParser parses an array literal.
type arrayParser struct {
	text string
	pos  int
	elem Type
	f    *Format

	dims       [MaxDims]int32 // length of each dimension; -1 until known
	depth      int            // number of dimensions; 0 until the first element is seen
	elems      []Datum
	growth     int // total growth of the numerics; see MaxNumericGrowth
	chargedPos int // position up to which the meter has been charged
	// err is the first error from parsing an element. Syntax errors in the array take precedence over it.
	err error
}

func (p *arrayParser) syntaxError(detail string, args ...any) error {
	return pgerror.New(pgerror.InvalidTextRepresentation, "malformed array literal: \"%s\"", p.text).
		WithDetail(detail, args...)
}

func (p *arrayParser) skipSpace() {
	for p.pos < len(p.text) && isSpace(p.text[p.pos]) {
		p.pos++
	}
}

// peek returns the next byte, or 0 at the end of the input.
func (p *arrayParser) peek() byte {
	if p.pos < len(p.text) {
		return p.text[p.pos]
	}
	return 0
}

func parseArrayText(s string, t Type, f *Format) (Datum, error) {
	elem, _ := t.Elem()
	p := arrayParser{text: s, elem: elem, f: f}
	for i := range p.dims {
		p.dims[i] = -1
	}
	if err := CheckTextMetered(s, f.meter()); err != nil {
		return Datum{}, err
	}
	p.skipSpace()
	bounds, err := p.bounds()
	if err != nil {
		return Datum{}, err
	}
	if p.peek() != '{' {
		if bounds != nil {
			return Datum{}, p.syntaxError("Array contents must start with \"{\".")
		}
		return Datum{}, p.syntaxError("Array value must start with \"{\" or dimension information.")
	}
	if err := p.level(0); err != nil {
		return Datum{}, err
	}
	p.skipSpace()
	if p.pos < len(s) {
		return Datum{}, p.syntaxError("Junk after closing right brace.")
	}
	if p.err != nil {
		return Datum{}, p.err
	}
	return p.finish(bounds)
}

// finish builds the array, after checking any explicit bounds against its contents.
func (p *arrayParser) finish(bounds []Dim) (Datum, error) {
	if len(p.elems) == 0 {
		if bounds != nil {
			return Datum{}, p.syntaxError("Specified array dimensions do not match array contents.")
		}
		return NewArray(p.elem, nil), nil
	}
	dims := make([]Dim, p.depth)
	for i := range dims {
		dims[i] = Dim{p.dims[i], 1}
	}
	if bounds != nil {
		if len(bounds) != len(dims) {
			return Datum{}, p.syntaxError("Specified array dimensions do not match array contents.")
		}
		for i := range dims {
			if bounds[i].Len != dims[i].Len {
				return Datum{}, p.syntaxError("Specified array dimensions do not match array contents.")
			}
		}
		dims = bounds
	}
	d := NewArrayDims(p.elem, dims, p.elems)
	return d, d.CacheSize(p.f.meter())
}

// bounds parses optional explicit bounds, such as "[1:2][0:3]=".
func (p *arrayParser) bounds() ([]Dim, error) {
	var dims []Dim
	for p.peek() == '[' {
		p.pos++
		if len(dims) >= MaxDims {
			return nil, tooManyDims(len(dims) + 1)
		}
		v, ok := p.integer()
		if !ok {
			return nil, p.syntaxError("\"[\" must introduce explicitly-specified array dimensions.")
		}
		lower, upper := int64(1), v
		if p.peek() == ':' {
			p.pos++
			lower = v
			if upper, ok = p.integer(); !ok {
				return nil, p.syntaxError("Missing array dimension value.")
			}
		}
		if p.peek() != ']' {
			return nil, p.syntaxError("Missing \"%s\" after array dimensions.", "]")
		}
		p.pos++
		if upper < lower {
			return nil, pgerror.New(pgerror.ArraySubscriptError, "upper bound cannot be less than lower bound")
		}
		if upper == math.MaxInt32 || upper-lower >= math.MaxInt32 {
			return nil, pgerror.New(pgerror.ArraySubscriptError, "array upper bound is too large: %d", upper)
		}
		dims = append(dims, Dim{int32(upper - lower + 1), int32(lower)})
	}
	if dims == nil {
		return nil, nil
	}
	p.skipSpace()
	if p.peek() != '=' {
		return nil, p.syntaxError("Missing \"%s\" after array dimensions.", "=")
	}
	p.pos++
	p.skipSpace()
	return dims, nil
}

func tooManyDims(n int) error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "number of array dimensions (%d) exceeds the maximum allowed (%d)", n, MaxDims)
}

// MaxNumericGrowth limits the total number of bytes by which the numerics of one array may grow when they are
// parsed. A short input such as "1e100000" expands to a large value.
const MaxNumericGrowth = 4 << 20

// numericGrowth returns how many bytes larger the numeric d is than the input that it was parsed from, which had the
// given size. It returns 0 for other kinds.
func numericGrowth(d Datum, size int) int {
	if d.kind != KindNumeric {
		return 0
	}
	var buf apd.Decimal
	return max(d.decimal(&buf).Coeff.BitLen()/8-size, 0)
}

func checkNumericGrowth(bytes int) error {
	if bytes <= MaxNumericGrowth {
		return nil
	}
	return pgerror.New(pgerror.ProgramLimitExceeded, "array size exceeds the maximum allowed")
}

func (p *arrayParser) integer() (int64, bool) {
	start := p.pos
	if c := p.peek(); c == '-' || c == '+' {
		p.pos++
	}
	for isDigit(p.peek()) {
		p.pos++
	}
	n, err := strconv.ParseInt(p.text[start:p.pos], 10, 32)
	return n, err == nil
}

// level parses a "{...}" at the given nesting depth.
func (p *arrayParser) level(depth int) error {
	if depth >= MaxDims {
		return tooManyDims(depth + 1)
	}
	p.pos++ // skip the opening brace
	count := int32(0)
	p.skipSpace()
	if depth > 0 && p.peek() == '}' {
		return p.unexpected("")
	}
	for p.peek() != '}' {
		if count > 0 {
			if p.peek() != ',' {
				return p.unexpected("Unexpected array element.")
			}
			p.pos++
			p.skipSpace()
		}
		if p.peek() == '{' {
			if p.depth != 0 && p.depth <= depth+1 {
				return p.syntaxError("Unexpected \"{\" character.")
			}
			if err := p.level(depth + 1); err != nil {
				return err
			}
		} else if err := p.element(depth); err != nil {
			return err
		}
		count++
		p.skipSpace()
	}
	p.pos++
	if p.dims[depth] >= 0 && p.dims[depth] != count {
		return p.syntaxError("Multidimensional arrays must have sub-arrays with matching dimensions.")
	}
	p.dims[depth] = count
	return nil
}

// unexpected returns a syntax error for the input at the current position.
func (p *arrayParser) unexpected(detail string) error {
	switch c := p.peek(); {
	case p.pos >= len(p.text):
		return p.syntaxError("Unexpected end of input.")
	case strings.IndexByte("{},\\", c) >= 0:
		return p.syntaxError("Unexpected \"%c\" character.", c)
	}
	return p.syntaxError("%s", detail)
}

func (p *arrayParser) element(depth int) error {
	if p.pos >= len(p.text) || p.peek() == ',' || p.peek() == '}' {
		return p.unexpected("")
	}
	if p.depth == 0 {
		p.depth = depth + 1
	}
	if p.depth != depth+1 {
		return p.syntaxError("Unexpected array element.")
	}
	text, quoted, err := p.elementText()
	if err != nil {
		return err
	}
	var d Datum
	if quoted || !equalFold(text, "null") {
		if d, err = ParseText(text, p.elem, p.f); err != nil && p.err == nil {
			p.err = err
		}
	}
	if err := p.grow(); err != nil {
		return err
	}
	if p.elems = append(p.elems, d); p.pos-p.chargedPos > meterChunkBytes || len(p.elems)%256 == 0 {
		if m := p.f.meter(); m != nil {
			work := 8 * int64(p.pos-p.chargedPos)
			if p.elem.IsFloat() { // very small floats take a hundred times longer to parse
				work *= 8
			}
			if err := m.Spend(work); err != nil {
				return err
			}
		}
		p.chargedPos = p.pos
	}
	p.growth += numericGrowth(d, len(text))
	return checkNumericGrowth(p.growth)
}

// grow ensures capacity for one more element.
func (p *arrayParser) grow() (err error) {
	n := len(p.elems)
	if err := CheckElements(n + 1); err != nil || n < cap(p.elems) {
		return err
	}
	more := max(n/2, 8)
	if err := p.f.reserve(int64(more) * SlotBytes); err != nil {
		return err
	}
	p.elems, err = grow(p.f.meter(), p.elems, more)
	return err
}

// elementText reads one element and removes its quotes and escapes.
func (p *arrayParser) elementText() (text string, quoted bool, err error) {
	if p.peek() == '"' {
		return p.quotedText()
	}
	var b []byte
	end := 0 // length of b without trailing whitespace
	pace := meteredProgress{meter: p.f.meter()}
	for p.pos < len(p.text) {
		if err := pace.reached(len(b)); err != nil {
			return "", false, err
		}
		switch c := p.text[p.pos]; {
		case c == ',' || c == '}':
			return string(b[:end]), quoted, nil
		case c == '{':
			return "", false, p.syntaxError("Unexpected \"%c\" character.", c)
		case c == '"':
			return "", false, p.syntaxError("Unexpected array element.")
		case c == '\\':
			p.pos++
			if p.pos >= len(p.text) {
				return "", false, p.syntaxError("Unexpected end of input.")
			}
			b = append(b, p.text[p.pos])
			end, quoted = len(b), true
		default:
			b = append(b, c)
			if !isSpace(c) {
				end = len(b)
			}
		}
		p.pos++
	}
	return "", false, p.syntaxError("Unexpected end of input.")
}

func (p *arrayParser) quotedText() (string, bool, error) {
	var b []byte
	pace := meteredProgress{meter: p.f.meter()}
	for p.pos++; p.pos < len(p.text); p.pos++ {
		if err := pace.reached(len(b)); err != nil {
			return "", false, err
		}
		switch c := p.text[p.pos]; c {
		case '"':
			p.pos++
			p.skipSpace()
			if c := p.peek(); p.pos < len(p.text) && c != ',' && c != '}' {
				return "", false, p.unexpected("Unexpected array element.")
			}
			return string(b), true, nil
		case '\\':
			p.pos++
			if p.pos < len(p.text) {
				b = append(b, p.text[p.pos])
			}
		default:
			b = append(b, c)
		}
	}
	return "", false, p.syntaxError("Unexpected end of input.")
}
