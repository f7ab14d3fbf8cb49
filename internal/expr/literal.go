package expr

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Literals makes the quoted literals of a statement. They are read with the settings
// of the session (time zone, date order, interval style) once their places have
// decided their types, as in PostgreSQL: an expression that is bound does not depend
// on these settings any more.
type Literals struct {
	format   *datum.Format
	timeless datum.Format // format without a clock, and without the catalog
	readNow  bool
	tell     func(datum.Datum, datum.Type) // may be nil
}

// NewLiterals reads literals with a format, which may be nil.
func NewLiterals(format *datum.Format) *Literals {
	l := &Literals{format: format}
	if format != nil {
		l.timeless = *format
		l.timeless.Now, l.timeless.Names = 0, nil
	}
	return l
}

// String makes a quoted literal, whose type is decided by where it stands.
func (l *Literals) String(text string) *Const {
	return &Const{Value: datum.NewText(text), Typ: datum.Unknown, literals: l}
}

// Telling returns literals that are read alike, and tell what they are read as.
func (l Literals) Telling(tell func(datum.Datum, datum.Type)) *Literals {
	l.tell = tell
	return &l
}

// ReadNow reports whether the value of a literal holds for now alone: 'now' and 'today', or a name
// as regclass.
func (l *Literals) ReadNow() bool { return l.readNow }

// read gives an untyped literal its type.
func (e *Const) read(to datum.Type, explicit bool) (Expr, error) {
	if e.Value.IsNull() {
		return &Const{Typ: to}, nil
	}
	v, err := e.literals.read(e.Value.Text(), to, explicit)
	if err != nil {
		return nil, err
	}
	if to.Mod < 0 {
		to = base(to)
	}
	if l := e.literals; l != nil && l.tell != nil {
		l.tell(v, to)
	}
	return &Const{Value: v, Typ: to}, nil
}

func (l *Literals) read(text string, to datum.Type, explicit bool) (datum.Datum, error) {
	if l == nil || l.format == nil {
		return readLiteral(text, to, explicit, nil)
	}
	v, err := readLiteral(text, to, explicit, &l.timeless)
	if e := pgerror.As(err); e != nil && e.Code == pgerror.FeatureNotSupported && (l.format.Now != 0 || l.format.Names != nil) {
		l.readNow = true
		return readLiteral(text, to, explicit, l.format)
	}
	return v, err
}

// ReadLiteral reads an untyped literal as one that stands in a place of the type means it.
func ReadLiteral(text string, to datum.Type, format *datum.Format) (datum.Datum, error) {
	return readLiteral(text, to, false, format)
}

// readLiteral is ReadLiteral, or that of a cast, which cuts what is too long.
func readLiteral(text string, to datum.Type, explicit bool, format *datum.Format) (datum.Datum, error) {
	input := base(to)
	if to.OID == datum.Interval.OID {
		input = to // its fields tell the unit of a number without one
	}
	v, err := datum.ParseText(text, input, format)
	if err != nil || to.Mod < 0 {
		return v, err
	}
	return datum.ApplyModLong(v, to, explicit, format)
}
