package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// LiteralParser creates the quoted literals of a statement. As in PostgreSQL, a literal is parsed as soon as its
// context determines its type, using the session's settings (time zone, date order and interval style). The bound
// expression therefore no longer depends on those settings.
type LiteralParser struct {
	format                 *datum.Format
	timeless               datum.Format // format without the current time and catalog access
	dependsOnTimeOrCatalog bool
	observer               func(datum.Datum, datum.Type) // called for each parsed literal; may be nil
}

// NewLiteralParser returns a parser that uses the settings in format, which may be nil.
func NewLiteralParser(format *datum.Format) *LiteralParser {
	l := &LiteralParser{format: format}
	if format != nil {
		l.timeless = *format
		l.timeless.Now, l.timeless.Names = 0, nil
	}
	return l
}

// String returns a quoted literal, whose type is determined by its context.
func (l *LiteralParser) String(text string) *Const {
	return &Const{Value: datum.NewText(text), Typ: datum.Unknown, literals: l}
}

// WithObserver returns a copy of the parser that calls observe with the value and type of each literal that it parses.
func (l LiteralParser) WithObserver(observe func(datum.Datum, datum.Type)) *LiteralParser {
	l.observer = observe
	return &l
}

// DependsOnTimeOrCatalog reports whether parsing a literal needed the current time, as 'now' and 'today' do, or the
// catalog, as a regclass name does. The value of such a literal is valid only for the current execution.
func (l *LiteralParser) DependsOnTimeOrCatalog() bool { return l.dependsOnTimeOrCatalog }

// read parses an untyped literal as a value of type to.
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
	if l := e.literals; l != nil && l.observer != nil {
		l.observer(v, to)
	}
	parsed := &Const{Value: v, Typ: to}
	parsed.keepLabels(e.literals)
	return parsed, nil
}

// keepLabels lets a constant show the current labels of its enum values in EXPLAIN, which has no catalog. l may be nil.
func (e *Const) keepLabels(l *LiteralParser) {
	if l != nil && l.format != nil && l.format.Labels != nil && e.Typ.MayHoldEnums() {
		e.literals = &LiteralParser{format: &datum.Format{Labels: l.format.Labels}} // a plan must not retain the session
	}
}

// Shown returns the value with the current labels of its enum values, if it has been parsed from a literal.
func (e *Const) Shown() datum.Datum {
	if e.literals == nil {
		return e.Value
	}
	return e.literals.format.WithLabels(e.Value, e.Typ)
}

func (l *LiteralParser) read(text string, to datum.Type, explicit bool) (datum.Datum, error) {
	if l == nil || l.format == nil {
		return readLiteral(text, to, explicit, nil)
	}
	v, err := readLiteral(text, to, explicit, &l.timeless)
	if pgerror.HasCode(err, pgerror.FeatureNotSupported) && (l.format.Now != 0 || l.format.Names != nil) {
		l.dependsOnTimeOrCatalog = true
		return readLiteral(text, to, explicit, l.format)
	}
	return v, err
}

// ReadLiteral parses the text of an untyped literal as a value of the given type, as if the literal appeared in a
// context that requires that type.
func ReadLiteral(text string, to datum.Type, format *datum.Format) (datum.Datum, error) {
	return readLiteral(text, to, false, format)
}

// readLiteral implements ReadLiteral. If explicit is true, it behaves like an explicit cast and truncates a value
// that is too long.
func readLiteral(text string, to datum.Type, explicit bool, format *datum.Format) (datum.Datum, error) {
	input := base(to)
	if to.OID == datum.Interval.OID {
		input = to // the modifier's fields give the unit of a bare number
	}
	v, err := datum.ParseText(text, input, format)
	if err != nil || to.Mod < 0 {
		return v, err
	}
	return datum.ApplyModMetered(v, to, explicit, format)
}
