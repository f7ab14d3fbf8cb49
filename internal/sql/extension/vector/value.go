// Package vector implements the types vector and halfvec of the extension pgvector. Searches for nearest neighbours are
// exact: they compute the distance of every candidate row.
package vector

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/x448/float16"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// precision stands for one of the two types. Its value is the size of an element in bytes.
//
// The stored form has the elements as big-endian IEEE 754 numbers. The sign bit of a positive number and all bits of a negative
// number are inverted, so that the bytes sort in the order of the numbers. Unlike in pgvector, -0 sorts before 0.
type precision int

const (
	half   precision = 2
	single precision = 4
)

const maxDimensions = 16000

// The types.
var (
	Type     = single.define(5)
	HalfType = half.define(6)
)

func (p precision) define(number uint32) datum.Type {
	return datum.Define(datum.Definition{Extension: "vector", Name: p.String(), Number: number, LongInput: true,
		Parse: p.parse, ParseBinary: p.parseBinary, AppendText: p.appendText, AppendBinary: p.appendBinary,
		Dimensions: p.dimensions, MaxDimensions: maxDimensions})
}

// String returns the name of the type.
func (p precision) String() string {
	if p == half {
		return "halfvec"
	}
	return "vector"
}

func (p precision) dimensions(stored string) int { return len(stored) / int(p) }

// decode fills dst with the first elements of a stored form, which must have that many.
func (p precision) decode(dst []float32, stored string) {
	if p == half {
		for i := range dst {
			s := stored[2*i : 2*i+2]
			bits := uint16(s[0])<<8 | uint16(s[1])
			dst[i] = float16.Frombits(bits ^ (uint16(int16(^bits)>>15) | 1<<15)).Float32()
		}
		return
	}
	for i := range dst {
		s := stored[4*i : 4*i+4]
		bits := uint32(s[0])<<24 | uint32(s[1])<<16 | uint32(s[2])<<8 | uint32(s[3])
		dst[i] = math.Float32frombits(bits ^ (uint32(int32(^bits)>>31) | 1<<31))
	}
}

func (p precision) elements(stored string) []float32 {
	list := make([]float32, p.dimensions(stored))
	p.decode(list, stored)
	return list
}

// round returns the element that is nearest to x. It is infinite if x is too large.
func (p precision) round(x float32) float32 {
	if p == half {
		return float16.Fromfloat32(x).Float32()
	}
	return x
}

func isInf(x float32) bool { return math.IsInf(float64(x), 0) }

func errData(format string, args ...any) error {
	return pgerror.New(pgerror.DataException, format, args...)
}

func (p precision) errRange(number string) error {
	return pgerror.New(pgerror.NumericValueOutOfRange, "\"%s\" is out of range for type %s", number, p)
}

func (p precision) checkDimensions(n int) error {
	switch {
	case n < 1:
		return errData("%s must have at least 1 dimension", p)
	case n > maxDimensions:
		return pgerror.New(pgerror.ProgramLimitExceeded, "%s cannot have more than %d dimensions", p, maxDimensions)
	}
	return nil
}

// encode returns the stored form. It fails unless the type can represent the elements.
func (p precision) encode(list []float32) (string, error) {
	if err := p.checkDimensions(len(list)); err != nil {
		return "", err
	}
	out := make([]byte, 0, len(list)*int(p))
	for _, x := range list {
		switch {
		case math.IsNaN(float64(x)):
			return "", errData("NaN not allowed in %s", p)
		case isInf(x):
			return "", errData("infinite value not allowed in %s", p)
		case isInf(p.round(x)):
			return "", p.errRange(string(appendElement(nil, x)))
		case p == half:
			bits := float16.Fromfloat32(x).Bits()
			out = binary.BigEndian.AppendUint16(out, bits^(uint16(int16(bits)>>15)|1<<15))
		default:
			bits := math.Float32bits(x)
			out = binary.BigEndian.AppendUint32(out, bits^(uint32(int32(bits)>>31)|1<<31))
		}
	}
	return string(out), nil
}

func (p precision) datum(list []float32) (datum.Datum, error) {
	stored, err := p.encode(list)
	return datum.NewByteString(stored), err
}

const (
	space = " \t\n\r\v\f"
	// maxTextBytes allows 128 bytes for each element.
	maxTextBytes = 128 * maxDimensions
	// textWork is the work of converting one byte of the text form.
	textWork = 4
)

func (p precision) parse(text string, b datum.Budget) (string, error) {
	if len(text) > maxTextBytes {
		return "", cmp.Or(p.checkDimensions(strings.Count(text, ",")+1),
			error(pgerror.New(pgerror.ProgramLimitExceeded, "input is too long for type %s", p)))
	}
	syntaxError := func() *pgerror.Error {
		return pgerror.New(pgerror.InvalidTextRepresentation, "invalid input syntax for type %s: \"%s\"", p, text)
	}
	rest, opened := strings.CutPrefix(strings.TrimLeft(text, space), "[")
	if !opened {
		return "", syntaxError().WithDetail("Vector contents must start with \"[\".")
	}
	numbers, rest, closed := strings.Cut(rest, "]")
	switch {
	case !closed:
		return "", syntaxError()
	case strings.Trim(numbers, space) == "":
		return p.encode(nil)
	}
	count := strings.Count(numbers, ",") + 1
	if err := cmp.Or(p.checkDimensions(count), b.Spend(textWork*int64(len(text)))); err != nil {
		return "", err
	}
	list := make([]float32, 0, count)
	for number := range strings.SplitSeq(numbers, ",") {
		number = strings.Trim(number, space)
		x, err := strconv.ParseFloat(number, 32)
		switch {
		case errors.Is(err, strconv.ErrRange), !math.IsInf(x, 0) && isInf(p.round(float32(x))):
			return "", p.errRange(number)
		case err != nil || strings.Contains(number, "_"):
			return "", syntaxError()
		}
		list = append(list, float32(x))
	}
	if strings.Trim(rest, space) != "" {
		return "", syntaxError().WithDetail("Junk after closing right brace.")
	}
	return p.encode(list)
}

func appendElement(dst []byte, x float32) []byte {
	return datum.AppendText(dst, datum.NewFloat(float64(x)), datum.Float4, nil)
}

func (p precision) appendText(dst []byte, stored string) []byte {
	dst = append(dst, '[')
	for i, x := range p.elements(stored) {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendElement(dst, x)
	}
	return append(dst, ']')
}

// parseBinary reads the number of dimensions and a zero, as 16-bit integers, and then the elements.
func (p precision) parseBinary(in *datum.BinaryInput, _ datum.Budget) (string, error) {
	n, unused := int(int16(in.Uint(2))), int16(in.Uint(2))
	if err := p.checkDimensions(n); err != nil {
		return "", err
	}
	if unused != 0 {
		return "", errData("expected unused to be 0, not %d", unused)
	}
	list := make([]float32, n)
	for i := range list {
		if bits := in.Uint(int(p)); p == half {
			list[i] = float16.Frombits(uint16(bits)).Float32()
		} else {
			list[i] = math.Float32frombits(bits)
		}
	}
	return p.encode(list)
}

func (p precision) appendBinary(dst []byte, stored string) []byte {
	dst = append(binary.BigEndian.AppendUint16(dst, uint16(p.dimensions(stored))), 0, 0)
	for _, x := range p.elements(stored) {
		if p == half {
			dst = binary.BigEndian.AppendUint16(dst, float16.Fromfloat32(x).Bits())
		} else {
			dst = binary.BigEndian.AppendUint32(dst, math.Float32bits(x))
		}
	}
	return dst
}
