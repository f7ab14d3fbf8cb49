package datum

import (
	"reflect"
	"testing"
)

// A Format must survive encoding, so that a partition parses and formats values in the same way as the session.
func TestFormatText(t *testing.T) {
	for _, f := range []Format{
		{DateStyle: DateGerman, DateOrder: YMD, IntervalStyle: IntervalISO8601},
		{ByteaEscape: true}, {RoundFloats: true}, {RoundFloats: true, ExtraFloatDigits: -15, DateStyle: DateSQL},
	} {
		if got, err := ParseFormat(f.Encode("UTC")); err != nil || !reflect.DeepEqual(*got, f) {
			t.Errorf("%+v became %+v, %v", f, got, err)
		}
		if got, err := ParseFormat(f.Encode("Europe/Berlin")); err != nil || got.Location.String() != "Europe/Berlin" || got.DateStyle != f.DateStyle {
			t.Errorf("%+v in Berlin became %+v, %v", f, got, err)
		}
	}
	if got, err := ParseFormat((&Format{}).Encode("UTC")); err != nil || got != nil {
		t.Errorf("the default became %+v, %v", got, err)
	}
	if _, err := ParseFormat("UTC" + formatMark + "x"); err == nil {
		t.Error("garbage was decoded as a format")
	}
}
