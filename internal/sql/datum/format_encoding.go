package datum

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Encode serializes the input and output settings of f for ParseFormat. The result starts with the zone name. If any
// other setting differs from its default, a number that packs all other settings follows. The result is stored in
// Raft logs.
func (f *Format) Encode(zone string) string {
	n := int(f.DateStyle) | int(f.DateOrder)<<2 | int(f.IntervalStyle)<<4 | int(f.Currency)<<12
	if f.ForeignNames {
		n |= 1 << 14
	}
	if f.ByteaEscape {
		n |= 1 << 6
	}
	if f.RoundFloats {
		n |= 1<<7 | -f.ExtraFloatDigits<<8
	}
	if n == 0 {
		return zone
	}
	return zone + formatMark + strconv.Itoa(n)
}

const formatMark = "\x00"

// AddTo adds the renamed values to a result of Format.Encode. They follow the packed settings as a tuple, in which the OID of
// each enum precedes its values.
func (m LabelMap) AddTo(format string) string {
	if len(m) == 0 {
		return format
	}
	if !strings.Contains(format, formatMark) {
		format += formatMark + "0"
	}
	var tuple []Datum
	for _, oid := range slices.Sorted(maps.Keys(m)) {
		tuple = append(tuple, NewInt(int64(oid)))
		tuple = append(tuple, m[oid]...)
	}
	return format + formatMark + string(AppendTuple(nil, tuple))
}

func parseLabelMap(encoded string) (LabelMap, error) {
	tuple, err := DecodeTuple([]byte(encoded), nil)
	if err != nil {
		return nil, err
	}
	m, oid := make(LabelMap), uint32(0)
	for _, v := range tuple {
		switch v.kind {
		case KindInt:
			oid = uint32(v.n)
		case KindEnum:
			m[oid] = append(m[oid], v)
		default:
			return nil, malformed("not an enum")
		}
	}
	return m, nil
}

// ParseFormat is the inverse of Format.Encode and LabelMap.AddTo. It returns nil for the default format.
func ParseFormat(text string) (*Format, error) {
	zone, rest, marked := strings.Cut(text, formatMark)
	f := &Format{}
	if zone != "" && zone != "UTC" {
		var err error
		if f.Location, err = ParseTimeZone(zone); err != nil {
			return nil, err
		}
	} else if !marked {
		return nil, nil
	}
	if !marked {
		return f, nil
	}
	rest, labels, hasLabels := strings.Cut(rest, formatMark)
	if hasLabels {
		var err error
		if f.Labels, err = parseLabelMap(labels); err != nil {
			return nil, err
		}
	}
	n, err := strconv.ParseUint(rest, 10, 16)
	if err != nil {
		return nil, pgerror.New(pgerror.InvalidParameterValue, "invalid encoded format settings: \"%s\"", rest)
	}
	f.DateStyle, f.DateOrder, f.IntervalStyle = DateStyle(n&3), DateOrder(n>>2&3), IntervalStyle(n>>4&3)
	f.ByteaEscape, f.RoundFloats, f.ExtraFloatDigits = n>>6&1 == 1, n>>7&1 == 1, -int(n>>8&15)
	f.Currency, f.ForeignNames = Currency(n>>12&3), n>>14&1 == 1
	return f, nil
}
