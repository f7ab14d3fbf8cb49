package expr

import (
	"math"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/datum"
)

// formatG formats a float with the given number of significant digits, like C's %g.
func formatG(f float64, digits, bits int) string {
	return strconv.FormatFloat(f, 'g', digits, bits)
}

func clockText(h, m int64, s float64) string {
	return pad2(h) + ":" + pad2(m) + ":" + strings.TrimSpace(trimFloat(s))
}

func trimFloat(s float64) string {
	t := strconv.FormatFloat(s, 'f', -1, 64)
	if s < 10 && s >= 0 {
		t = "0" + t
	}
	return t
}

func pad2(n int64) string {
	if n >= 0 && n < 10 {
		return "0" + strconv.FormatInt(n, 10)
	}
	return strconv.FormatInt(n, 10)
}

func concat(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	return joinArgs(env, c, a, 0, "")
}

func concatWS(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Datum{}, nil
	}
	return joinArgs(env, c, a, 1, a[0].Text())
}

// concatValue writes a value as concat does, with booleans as t and f.
func (w *textWriter) concatValue(v datum.Datum, t datum.Type) {
	if v.Kind() == datum.KindText && t.OID != datum.Char.OID {
		w.write(v.Text())
		return
	}
	w.value(v, t)
}

func joinArgs(env *Env, c *Call, a []datum.Datum, from int, between string) (datum.Datum, error) {
	w := textWriter{env: env}
	some := false
	for i := from; i < len(a) && w.err == nil; i++ {
		if a[i].IsNull() {
			continue
		}
		if some {
			w.write(between)
		}
		some = true
		w.concatValue(a[i], argType(c, i))
	}
	return w.text()
}

func numNulls(want bool) generalFn {
	return func(_ *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
		n := 0
		for _, v := range a {
			if v.IsNull() == want {
				n++
			}
		}
		return datum.NewInt(int64(n)), nil
	}
}

// pgTypeof implements pg_typeof.
func pgTypeof(_ *Env, c *Call, _ []datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(argType(c, 0).OID)), nil
}

func formatType(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Datum{}, nil
	}
	t, ok := datum.ByOID(uint32(a[0].Int()))
	if !ok || t.IsUserDefined() {
		if a[0].Int() == 0 {
			return text("-")
		}
		if env.Format != nil && env.Format.Names != nil {
			if name := env.Format.Names.NameOf(datum.RegType, uint32(a[0].Int())); name != "" {
				return text(name)
			}
		}
		return text("???")
	}
	if !a[1].IsNull() {
		t.Mod = int32(a[1].Int())
	}
	if !a[1].IsNull() && t.Mod < 0 { // "character" would imply a length of 1
		switch t.OID {
		case datum.Char.OID:
			return text("bpchar")
		case datum.CharArray.OID:
			return text("bpchar[]")
		}
	}
	return text(t.String())
}

func sizePretty(_ *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	n := a[0].Int()
	units := []string{"bytes", "kB", "MB", "GB", "TB", "PB"}
	i := 0
	abs := func(n int64) int64 { return int64(math.Abs(float64(n))) }
	if abs(n) >= 10*1024 {
		n >>= 9 // keep one bit for rounding
		for i = 1; i < len(units)-1 && abs(n) >= 20*1024-1; i++ {
			n >>= 10
		}
		n = (n + 1) / 2
		if a[0].Int() < 0 {
			n = (a[0].Int()>>(9+10*(i-1)) - 1) / 2
		}
	}
	return text(strconv.FormatInt(n, 10) + " " + units[i])
}
