package formatfn

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/timefn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// dateFields lists the template patterns of to_char and to_date, ordered so that the first match is the longest.
var dateFields = strings.Fields("A.D. A.M. AD AM B.C. BC CC DAY DDD DD DY D FF1 FF2 FF3 FF4 FF5 FF6 HH24 HH12 HH IDDD ID IW IYYY IYY IY I J " +
	"MI MM MONTH MON MS OF P.M. PM Q RM SSSSS SSSS SS TZH TZM TZ US WW W Y,YYY YYYY YYY YY Y")

// dateTemplate is a parsed template for dates and times. fx is true in fixed-format (FX) mode.
type dateTemplate struct {
	items              []dateItem
	fx                 bool
	hasTranslatedNames bool // TM precedes the name of a month or a day
}

// templateOf returns the parsed date or number template for source, using the call's cached pattern if it matches.
func templateOf[T any](c sqlfn.Call, source string, parse func(string) (*T, error)) (*T, error) {
	if t, ok := c.Patterns().Get(source, "").(*T); ok {
		return t, nil
	}
	if len(source) > maxTemplate {
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "format template is longer than %d bytes", maxTemplate)
	}
	source = strings.Clone(source)
	t, err := parse(source)
	if err != nil {
		return nil, err
	}
	c.Patterns().Put(&sqlfn.Pattern{Source: source, Compiled: t})
	return t, nil
}

// dateItem is one item of a date template: a field or a literal character.
type dateItem struct {
	field   string // upper case; "" for a literal
	written string // the field as spelled in the template
	literal rune
	fill    bool // true if the field has the FM (fill mode) prefix
	th      string
}

// numericField reports whether a field begins with a digit.
func (it *dateItem) numericField() bool {
	switch it.field {
	case "", "A.D.", "A.M.", "AD", "AM", "B.C.", "BC", "P.M.", "PM", "DAY", "DY", "MONTH", "MON", "RM", "TZ", "TZH", "OF":
		return false
	}
	return true
}

// parseDateTemplate splits a template into its items.
func parseDateTemplate(s string) (*dateTemplate, error) {
	t := &dateTemplate{}
	for s != "" {
		if len(s) >= 2 && (s[:2] == "FX" || s[:2] == "fx") {
			t.fx, s = true, s[2:]
			continue
		}
		it := dateItem{}
		rest, translated := s, false
		for len(rest) >= 2 && (rest[:2] == "FM" || rest[:2] == "fm" || rest[:2] == "TM" || rest[:2] == "tm") {
			tm := rest[0] == 'T' || rest[0] == 't'
			it.fill, translated, rest = it.fill || !tm, translated || tm, rest[2:]
		}
		if f, w := dateField(rest); f != "" {
			it.field, it.written, s = f, w, rest[len(w):]
			it.fill = it.fill || translated && (f == "MONTH" || f == "DAY") // translated names are not padded
			t.hasTranslatedNames = t.hasTranslatedNames || translated && (f == "MONTH" || f == "MON" || f == "DAY" || f == "DY")
			if len(s) >= 2 && (s[:2] == "TH" || s[:2] == "th") {
				it.th, s = s[:2], s[2:]
			}
			s = strings.TrimPrefix(s, "SP") // PostgreSQL accepts SP but does not implement it
			t.items = append(t.items, it)
			continue
		}
		if rest != s && rest == "" {
			break
		}
		s = rest
		t.items, s = appendLiteral(t.items, s)
	}
	return t, nil
}

// appendLiteral consumes a double-quoted string or one character from s, and appends it to items as literals.
func appendLiteral(items []dateItem, s string) ([]dateItem, string) {
	if s[0] != '"' {
		if s[0] == '\\' && len(s) > 1 && s[1] == '"' {
			s = s[1:]
		}
		r, n := utf8.DecodeRuneInString(s)
		return append(items, dateItem{literal: r}), s[n:]
	}
	s = s[1:]
	for s != "" && s[0] != '"' {
		if s[0] == '\\' && len(s) > 1 {
			s = s[1:]
		}
		r, n := utf8.DecodeRuneInString(s)
		items, s = append(items, dateItem{literal: r, written: `"`}), s[n:]
	}
	return items, strings.TrimPrefix(s, `"`)
}

// dateField returns the field at the start of s. Fields may be in upper or lower case, and day and month names may
// also be capitalized.
func dateField(s string) (field, written string) {
	for _, f := range dateFields {
		if len(s) < len(f) || s[0]&^('a'-'A') != f[0] {
			continue
		}
		w := s[:len(f)]
		switch {
		case w == f, w == strings.ToLower(f):
			return f, w
		case (f == "DAY" || f == "DY" || f == "MONTH" || f == "MON") && w == f[:1]+strings.ToLower(f[1:]):
			return f, w
		}
	}
	return "", ""
}

// dateTimeParts is a timestamp or interval broken down into fields.
type dateTimeParts struct {
	year, month, day, yday   int
	hour, minute, second, us int64
	days                     int64 // days since 2000-01-01
	interval                 bool
	zone                     string
	offset                   int64 // UTC offset in seconds
}

func splitTimestamp(ts int64) *dateTimeParts {
	m := &dateTimeParts{days: timefn.FloorDiv64(ts, timefn.MicroDay)}
	m.year, m.month, m.day = datum.DateOf(m.days)
	m.yday = int(m.days-datum.DaysOf(m.year, 1, 1)) + 1
	m.clock(timefn.FloorMod64(ts, timefn.MicroDay))
	return m
}

func (m *dateTimeParts) clock(us int64) {
	m.hour, m.minute = us/timefn.MicroHour, us/timefn.MicroMinute%60
	m.second, m.us = us/timefn.MicroSecond%60, us%timefn.MicroSecond
}

// dateToChar implements to_char for timestamps and intervals.
func dateToChar(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[1].Text() == "" {
		return datum.Datum{}, nil
	}
	template, err := dateTemplateOf(env, c, a[1].Text())
	if err != nil {
		return datum.Datum{}, err
	}
	var m *dateTimeParts
	switch v := a[0]; v.Kind() {
	case datum.KindInterval:
		i := v.Interval()
		m = &dateTimeParts{interval: true, year: int(i.Months / 12), month: int(i.Months % 12), day: int(i.Days)}
		m.yday = int(i.Months)*timefn.DaysPerMonth + int(i.Days)
		m.days = intervalDay(m.year, m.month, m.day)
		m.clock(i.Micros)
	case datum.KindTimestampTZ:
		if timefn.Infinite(v.Int()) {
			return datum.Datum{}, nil
		}
		local := timefn.ToLocal(env, v.Int())
		m = splitTimestamp(local)
		m.offset = (local - v.Int()) / timefn.MicroSecond
		m.zone = datum.ZoneNameAt(v.Int(), timefn.Zone(env))
	default:
		if timefn.Infinite(v.Int()) {
			return datum.Datum{}, nil
		}
		m = splitTimestamp(v.Int())
	}
	var b strings.Builder
	for i := range template.items {
		if err := m.write(&b, &template.items[i]); err != nil {
			return datum.Datum{}, err
		}
		if b.Len() > sqlfn.MaxValueBytes {
			return datum.Datum{}, sqlfn.ErrTooLarge()
		}
	}
	return sqlfn.CheckedText(b.String())
}

var dayNames = [...]string{"Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"}

var monthNames = [...]string{"January", "February", "March", "April", "May", "June", "July", "August", "September",
	"October", "November", "December"}

var romanMonths = [...]string{"I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"}

// caseLike converts a day or month name to the letter case in which the field is written in the template.
func caseLike(name, written string) string {
	switch {
	case written == strings.ToUpper(written):
		return strings.ToUpper(name)
	case written == strings.ToLower(written):
		return strings.ToLower(name)
	}
	return name
}

// displayYear returns the year as it is printed. There is no year 0, and BC years are positive.
func (m *dateTimeParts) displayYear() int {
	if m.interval || m.year > 0 {
		return m.year
	}
	return -(m.year - 1)
}

func (m *dateTimeParts) write(b *strings.Builder, it *dateItem) error {
	if it.field == "" {
		b.WriteRune(it.literal)
		return nil
	}
	if m.interval && strings.Contains(" DAY DY MONTH MON D ID TZ TZH TZM OF AD A.D. BC B.C. ", " "+it.field+" ") {
		return pgerror.New(pgerror.InvalidDatetimeFormat, "invalid format specification for an interval value").
			WithHint("Intervals are not tied to specific calendar dates.")
	}
	if m.interval && it.field == "Q" && m.month == 0 {
		return nil
	}
	if n, width, ok := m.number(it.field); ok {
		fraction := it.field == "MS" || it.field == "US" || strings.HasPrefix(it.field, "FF")
		switch {
		case fraction: // fractions keep their full width and have no sign position
		case it.fill:
			width = 0
		case n < 0 && width > 0 && it.field != "DD" && it.field != "DDD" && it.field != "WW":
			width++
		}
		s := fmt.Sprintf("%0*d", width, n)
		b.WriteString(s + ordinal(s, it.th))
		return nil
	}
	s, width := m.name(it)
	if it.fill {
		width = 0
	}
	fmt.Fprintf(b, "%-*s", width, s)
	return nil
}

// number returns the value and width of a numeric field. ok is false for other fields.
func (m *dateTimeParts) number(field string) (n int64, width int, ok bool) {
	switch field {
	case "HH", "HH12":
		if n = m.hour % 12; n == 0 {
			n = 12
		}
		return n, 2, true
	case "HH24":
		return m.hour, 2, true
	case "MI":
		return m.minute, 2, true
	case "SS":
		return m.second, 2, true
	case "MS", "FF3":
		return m.us / 1000, 3, true
	case "US", "FF6":
		return m.us, 6, true
	case "FF1":
		return m.us / 100000, 1, true
	case "FF2":
		return m.us / 10000, 2, true
	case "FF4":
		return m.us / 100, 4, true
	case "FF5":
		return m.us / 10, 5, true
	case "SSSS", "SSSSS":
		return m.hour*3600 + m.minute*60 + m.second, 0, true
	case "MM":
		return int64(m.month), 2, true
	case "DD":
		return int64(m.day), 2, true
	case "DDD":
		return int64(m.yday), 3, true
	case "YYYY":
		return int64(m.displayYear()), 4, true
	case "YYY":
		return int64(m.displayYear() % 1000), 3, true
	case "YY":
		return int64(m.displayYear() % 100), 2, true
	case "Y":
		return int64(m.displayYear() % 10), 1, true
	}
	return m.calendarNumber(field)
}

// intervalDay returns the day number that results from treating the fields of an interval as a date. Like
// PostgreSQL, it applies the formula for Julian days, in which a year begins in March, also to negative fields.
func intervalDay(year, month, day int) int64 {
	y, sinceMarch := int64(year)+4800, int64(month)-3
	if sinceMarch < 0 {
		y, sinceMarch = y-1, sinceMarch+12
	}
	monthDays := (153*(sinceMarch+5)+2)/5 - 153 // five months have 153 days; sinceMarch can still be -2
	return 365*y + y/4 - y/100 + y/400 + monthDays + int64(day) - 32045 - timefn.JulianDay2000
}

// calendarNumber is like number for fields that are derived from the date, such as the week.
func (m *dateTimeParts) calendarNumber(field string) (n int64, width int, ok bool) {
	y, w := timefn.ISOWeek(m.days)
	if y <= 0 && !m.interval {
		y = -(y - 1)
	}
	switch field {
	case "IYYY":
		return y, 4, true
	case "IYY":
		return y % 1000, 3, true
	case "IY":
		return y % 100, 2, true
	case "I":
		return y % 10, 1, true
	case "IW":
		return w, 2, true
	case "ID":
		return (timefn.Weekday(m.days)+6)%7 + 1, 1, true
	case "IDDD":
		return (w-1)*7 + (timefn.Weekday(m.days)+6)%7 + 1, 3, true
	case "D":
		return timefn.Weekday(m.days) + 1, 1, true
	case "WW":
		return int64(m.yday-1)/7 + 1, 2, true
	case "W":
		return int64(m.day-1)/7 + 1, 1, true
	case "Q":
		return int64(m.month-1)/3 + 1, 1, true
	case "CC":
		if m.interval {
			return int64(m.year / 100), 2, true
		}
		return timefn.Era(int64(m.year), 100), 2, true
	case "J":
		return m.days + timefn.JulianDay2000, 0, true
	}
	return 0, 0, false
}

// name returns the text of a field that number does not handle, and the width to which it is padded.
func (m *dateTimeParts) name(it *dateItem) (s string, width int) {
	switch it.field {
	case "AM", "PM":
		return caseLike(pick(m.hour%24 >= 12, "PM", "AM"), it.written), 0
	case "A.M.", "P.M.":
		return caseLike(pick(m.hour%24 >= 12, "P.M.", "A.M."), it.written), 0
	case "AD", "BC":
		return caseLike(pick(m.year <= 0, "BC", "AD"), it.written), 0
	case "A.D.", "B.C.":
		return caseLike(pick(m.year <= 0, "B.C.", "A.D."), it.written), 0
	case "DAY":
		return caseLike(dayNames[timefn.Weekday(m.days)], it.written), 9
	case "DY":
		return caseLike(dayNames[timefn.Weekday(m.days)][:3], it.written), 0
	case "MONTH":
		return caseLike(monthNames[m.month-1], it.written), 9
	case "MON":
		return caseLike(monthNames[m.month-1][:3], it.written), 0
	case "RM":
		n := m.month
		switch { // an interval of whole years has month 0, and negative months count backwards
		case n < 0:
			n += 13
		case n == 0 && m.year == 0:
			return "", 0
		case n == 0 && m.year > 0:
			n = 12
		case n == 0:
			n = 1
		}
		return caseLike(romanMonths[n-1], it.written), 4
	case "Y,YYY":
		y := m.displayYear()
		s = fmt.Sprintf("%d,%03d", y/1000, y%1000)
		return s + ordinal(s, it.th), 0
	case "TZ":
		return caseLike(m.zone, it.written), 0
	case "TZH":
		return m.offsetText(2, false), 0
	case "OF":
		return m.offsetText(pick(it.fill, 1, 2), true), 0
	case "TZM":
		return fmt.Sprintf("%02d", max(m.offset, -m.offset)%3600/60), 0
	}
	return "", 0
}

func pick[T any](b bool, yes, no T) T {
	if b {
		return yes
	}
	return no
}

// offsetText formats the UTC offset with the given number of digits for the hours. If minutes is true, nonzero
// minutes are included.
func (m *dateTimeParts) offsetText(digits int, minutes bool) string {
	o, sign := m.offset, "+"
	if o < 0 {
		o, sign = -o, "-"
	}
	s := fmt.Sprintf("%s%0*d", sign, digits, o/3600)
	if minutes && o%3600 != 0 {
		s += fmt.Sprintf(":%02d", o%3600/60)
	}
	return s
}

// ordinal returns the English ordinal suffix for the number s. The second argument is the template modifier: "TH"
// for an uppercase suffix, "th" for a lowercase suffix, or "" for none.
func ordinal(s, th string) string {
	if th == "" || s == "" {
		return ""
	}
	end := "th"
	if len(s) < 2 || s[len(s)-2] != '1' {
		switch s[len(s)-1] {
		case '1':
			end = "st"
		case '2':
			end = "nd"
		case '3':
			end = "rd"
		}
	}
	if th == "TH" {
		return strings.ToUpper(end)
	}
	return end
}
