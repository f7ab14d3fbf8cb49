package sqlfn

import (
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// TextOf returns the text form of a non-NULL value. It estimates the size first, and builds a large text in pieces.
func (e *Env) TextOf(v datum.Datum, t datum.Type) (string, error) {
	if t.IsOIDAlias() && (e.Format == nil || e.Format.Names == nil) {
		return "", pgerror.NotSupported("converting %s to text in a context without catalog access", t)
	}
	if (e.Format == nil || e.Format.Names == nil) && hasOIDAlias(v) {
		return "", pgerror.NotSupported("converting a row with OID alias fields to text in a context without catalog access")
	}
	switch v.Kind() {
	case datum.KindInt, datum.KindJSON, datum.KindJSONB, datum.KindCIText:
		return datum.TextOf(v, t, e.Format), nil
	case datum.KindText:
		if t.OID != datum.Char.OID {
			return v.Text(), nil
		}
	}
	if TextSize(v, t) <= PieceBytes {
		return datum.TextOf(v, t, e.Format), nil
	}
	w := TextBuilder{Env: e}
	w.value(v, t)
	s := w.String()
	return s, w.Err
}

// hasOIDAlias reports whether a row has a field of an OID alias type such as regclass, whose text form requires a
// catalog lookup.
func hasOIDAlias(v datum.Datum) bool {
	row, fields := v.Record()
	for i := range fields {
		if row.Types[i].IsOIDAlias() || hasOIDAlias(fields[i]) {
			return true
		}
	}
	return false
}

// TextSize returns the approximate length of a value's text form, not counting escapes.
func TextSize(v datum.Datum, t datum.Type) int {
	switch v.Kind() {
	case datum.KindText, datum.KindJSON, datum.KindJSONB, datum.KindCIText:
		if n, ok := t.MaxLen(); ok && t.OID == datum.Char.OID {
			return len(v.Text()) + n
		}
		return int(v.MinOutputBytes())
	case datum.KindBytes:
		return 2 * len(v.ByteString())
	case datum.KindNumeric:
		return v.Numeric().Coeff.BitLen()/3 + datum.Scale(v.Numeric())
	case datum.KindArray:
		elem, _ := t.Elem()
		n := 2
		for _, x := range v.Array().Elems {
			n += TextSize(x, elem) + 1
		}
		return n
	case datum.KindRecord:
		return int(v.MemoryBytes())
	case datum.KindRange:
		return 3 * int(v.MemoryBytes())
	}
	return 32
}

// value writes the text form of a value.
func (w *TextBuilder) value(v datum.Datum, t datum.Type) {
	small := TextSize(v, t) <= PieceBytes
	switch {
	case small:
		w.Write(datum.TextOf(v, t, w.Env.Format))
	case v.Kind() == datum.KindText:
		w.Write(v.Text())
		if t.OID == datum.Char.OID {
			filled := v.BlankPadded(t)
			w.Repeat(" ", filled.MinOutputBytes()-int64(len(v.Text())))
		}
	case t.OID == datum.Bytea.OID:
		w.bytea(v.ByteString())
	case v.Kind() == datum.KindArray:
		w.array(v.Array(), t)
	case v.Kind() == datum.KindRecord:
		w.record(v)
	case v.Kind() == datum.KindNumeric || v.Kind() == datum.KindRange:
		w.Write(string(datum.AppendTextMetered(nil, &v, t, w.Env.Format, w.Env)))
	default:
		w.Write(datum.TextOf(v, t, w.Env.Format))
	}
}

func (w *TextBuilder) bytea(s string) {
	prefix := ""
	for at := 0; at < len(s) && w.Err == nil; at += PieceBytes {
		piece := datum.TextOf(datum.NewByteString(s[at:min(at+PieceBytes, len(s))]), datum.Bytea, w.Env.Format)
		w.Write(strings.TrimPrefix(piece, prefix))
		if w.Env.Format == nil || !w.Env.Format.ByteaEscape {
			prefix = `\x`
		}
		w.Spend(4 * PieceBytes)
	}
}

// array writes a large array in pieces. Runs of short elements are formatted by package datum.
func (w *TextBuilder) array(a *datum.Array, t datum.Type) {
	bounds := false
	for _, d := range a.Dims {
		bounds = bounds || d.Lower != 1
	}
	for i := 0; bounds && i < len(a.Dims); i++ {
		d := a.Dims[i]
		w.Write("[" + strconv.Itoa(int(d.Lower)) + ":" + strconv.FormatInt(int64(d.Lower)+int64(d.Len)-1, 10) + "]")
	}
	if bounds {
		w.Write("=")
	}
	elem, ok := t.Elem()
	if !ok {
		elem = a.Elem
	}
	w.level(a.Dims, a.Elems, elem)
}

func (w *TextBuilder) level(dims []datum.Dim, elems []datum.Datum, elem datum.Type) {
	w.Byte('{')
	if len(dims) > 1 {
		size := len(elems) / int(dims[0].Len)
		for i := 0; i < int(dims[0].Len) && w.Err == nil; i++ {
			if i > 0 {
				w.Byte(',')
			}
			w.level(dims[1:], elems[i*size:(i+1)*size], elem)
		}
		w.Byte('}')
		return
	}
	for first := true; len(elems) > 0 && w.Err == nil; first = false {
		if !first {
			w.Byte(',')
		}
		n, size := 0, 0
		for n < len(elems) && size < PieceBytes {
			if size += TextSize(elems[n], elem) + 8; size >= PieceBytes && n > 0 {
				break
			}
			n++
		}
		if n > 1 || size < PieceBytes {
			s := datum.TextOf(datum.NewArray(elem, elems[:n]), datum.Type{}, w.Env.Format)
			w.Write(s[1 : len(s)-1])
		} else {
			w.element(elems[0], elem)
		}
		elems = elems[n:]
		w.Spend(4 * int64(size))
	}
	w.Byte('}')
}

// record writes a large row.
func (w *TextBuilder) record(v datum.Datum) {
	row, fields := v.Record()
	w.Byte('(')
	for i, x := range fields {
		if i > 0 {
			w.Byte(',')
		}
		if !x.IsNull() {
			w.part(x, row.Types[i], datum.FieldNeedsQuotes, datum.EscapeField)
		}
		if w.Spend(CallWork); w.Err != nil {
			return
		}
	}
	w.Byte(')')
}

// element writes a large array element.
func (w *TextBuilder) element(v datum.Datum, t datum.Type) {
	w.part(v, t, func(piece string) bool { return strings.ContainsAny(piece, "\"\\{}, \t\n\r\v\f") }, func(piece string) string {
		return strings.ReplaceAll(strings.ReplaceAll(piece, `\`, `\\`), `"`, `\"`)
	})
}

// part writes an array element or a row field, quoted if necessary.
func (w *TextBuilder) part(v datum.Datum, t datum.Type, needsQuotes func(piece string) bool, escape func(piece string) string) {
	s, err := w.Env.TextOf(v, t)
	if err != nil {
		w.Err = err
		return
	}
	quotes := s == ""
	for piece := range w.Env.Pieces(s, 1) {
		if quotes = needsQuotes(piece); quotes {
			break
		}
	}
	if !quotes {
		w.Write(s)
		return
	}
	w.Byte('"')
	w.Escaped(s, escape)
	w.Byte('"')
}

// Escaped writes escape(piece) for each piece of s.
func (w *TextBuilder) Escaped(s string, escape func(piece string) string) {
	for piece := range w.Env.Pieces(s, 4) {
		if w.Write(escape(piece)); w.Err != nil {
			return
		}
	}
}

// JSONString writes a text as a JSON string.
func (w *TextBuilder) JSONString(s string) {
	w.Byte('"')
	w.Escaped(s, func(piece string) string {
		q := datum.QuoteJSON(piece)
		return q[1 : len(q)-1]
	})
	w.Byte('"')
}

// ConcatValue writes a value as concat does, with booleans as t and f.
func (w *TextBuilder) ConcatValue(v datum.Datum, t datum.Type) {
	if v.Kind() == datum.KindText && t.OID != datum.Char.OID {
		w.Write(v.Text())
		return
	}
	w.value(v, t)
}
