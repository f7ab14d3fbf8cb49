package formatfn

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/timefn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// dateReader parses a text according to a date template.
type dateReader struct {
	*dateTemplate
	s, whole string

	// The fields parsed so far. 0 means that a field has not been set.
	year, century, month, day, yday, julian, week, monthWeek int
	weekday                                                  int // 1 is Monday
	calendar                                                 string
	hour, minute, second, ms, us                             int64 // ms and us are both in microseconds
	pm, bc, clock12, shortYear                               bool
	offset                                                   int64
	precision                                                int // fractional digits requested by FF1 to FF6
	negative, hasZone, minus                                 bool
}

func toDate(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	r, err := readDate(env, c, a[0].Text(), a[1].Text())
	if err != nil {
		return datum.Datum{}, err
	}
	days, err := r.date()
	if err == nil {
		_, err = r.clock()
	}
	if err != nil {
		return datum.Datum{}, err
	}
	return timefn.DateOf(days)
}

func toTimestamp(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	r, err := readDate(env, c, a[0].Text(), a[1].Text())
	if err != nil {
		return datum.Datum{}, err
	}
	days, err := r.date()
	if err != nil {
		return datum.Datum{}, err
	}
	us, err := r.clock()
	if err != nil {
		return datum.Datum{}, err
	}
	if days >= timefn.EndTimestamp/timefn.MicroDay || days < timefn.MinDate {
		return datum.Datum{}, timefn.TimestampRange()
	}
	local := days*timefn.MicroDay + us
	var v datum.Datum
	if r.hasZone {
		o := r.offset
		if r.negative {
			o = -o
		}
		v, err = timefn.TimestampTZOf(timefn.CheckTimestamp(local - o*timefn.MicroSecond))
	} else {
		v, err = timefn.TimestampTZOf(timefn.ToUTC(env, local))
	}
	if err != nil || r.precision == 0 {
		return v, err
	}
	return datum.ApplyMod(v, datum.TimestampTZ.WithMod(int32(r.precision)), false)
}

func readDate(env *sqlfn.Env, c sqlfn.Call, s, template string) (*dateReader, error) {
	t, err := dateTemplateOf(env, c, template)
	if err != nil {
		return nil, err
	}
	r := &dateReader{dateTemplate: t, s: s, whole: s}
	extra := 0
	for i := range r.items {
		if r.s == "" {
			break
		}
		it := &r.items[i]
		if !r.fx && (it.field != "" || it.blank() || i == 0) {
			n := len(r.s)
			r.s = strings.TrimLeft(r.s, " \t\n\v\f\r")
			extra += n - len(r.s)
			if r.s == "" && i > 0 && r.items[i-1].field != "" {
				break // blanks after a field do not begin the next one
			}
		}
		if it.field == "" {
			extra = r.literal(it, extra)
			continue
		}
		// A minus that was skipped as a separator may be the sign of a time zone offset.
		r.minus = extra > 0 && strings.HasSuffix(r.whole[:len(r.whole)-len(r.s)], "-")
		extra = 0
		if err := r.field(i); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// blank reports whether the item is a space or separator, which matches any space or separator in the input.
func (it *dateItem) blank() bool {
	return it.field == "" && it.written == "" && (unicode.IsSpace(it.literal) || separator(it.literal))
}

func separator(r rune) bool {
	return r > 0x20 && r < 0x7f && !unicode.IsLetter(r) && !unicode.IsDigit(r)
}

// literal skips the input that corresponds to a literal character of the template. The parameter extra counts the
// input characters that have been skipped since the last field, minus those that the template's literals account
// for. The result is the new value of that count.
func (r *dateReader) literal(it *dateItem, extra int) int {
	if r.s == "" {
		return extra
	}
	c, n := utf8.DecodeRuneInString(r.s)
	if it.blank() && !r.fx {
		extra--
		if unicode.IsSpace(c) || separator(c) {
			r.s = r.s[n:]
			extra++
		}
		return extra
	}
	if !r.fx && extra > 0 {
		return extra - 1
	}
	r.s = r.s[n:]
	return extra
}

func (r *dateReader) bad(it *dateItem, found, detail string) error {
	return pgerror.New(pgerror.InvalidDatetimeFormat, "invalid value \"%s\" for \"%s\"", found, it.written).WithDetail("%s", detail)
}

func (r *dateReader) outOfRange() error {
	return pgerror.New(pgerror.DatetimeFieldOverflow, "date/time field value out of range: \"%s\"", r.whole)
}

// nextEnds reports whether the number for template item i has a clear end in the input. That is the case if the item
// has a TH suffix, if it is the last item, or if the next item is neither a numeric field nor a digit.
func (r *dateReader) nextEnds(i int) bool {
	if r.items[i].th != "" || i+1 == len(r.items) {
		return true
	}
	next := &r.items[i+1]
	if next.field != "" {
		return !next.numericField()
	}
	return !unicode.IsDigit(next.literal)
}

// int reads a number of at most width digits. If the number is delimited (see nextEnds), it reads all digits.
func (r *dateReader) int(i, width int) (n, digits int, err error) {
	it := &r.items[i]
	r.s = strings.TrimLeft(r.s, " \t\n\v\f\r")
	end := len(r.s)
	if !it.fill && !r.nextEnds(i) {
		end = min(end, width)
	}
	k := 0
	if k < end && (r.s[k] == '-' || r.s[k] == '+') {
		k++
	}
	for k < end && r.s[k] >= '0' && r.s[k] <= '9' {
		k++
	}
	n64, perr := strconv.ParseInt(r.s[:k], 10, 32)
	fixed := !it.fill && !r.nextEnds(i) && it.field != "J"
	switch {
	case fixed && len(r.s) < width:
		return 0, 0, pgerror.New(pgerror.InvalidDatetimeFormat, "source string too short for \"%s\" formatting field", it.written)
	case perr != nil && k > 0 && r.s[k-1] >= '0' && r.s[k-1] <= '9':
		return 0, 0, pgerror.New(pgerror.DatetimeFieldOverflow, "value for \"%s\" in source string is out of range", it.written).
			WithDetail("Value must be in the range -2147483648 to 2147483647.")
	case perr != nil:
		return 0, 0, r.bad(it, sqlfn.CutRunes(r.s, width), "Value must be an integer.")
	case fixed && k < width:
		return 0, 0, r.bad(it, sqlfn.CutRunes(r.s, width), fmt.Sprintf("Field requires %d characters, but only %d could be parsed.", width, k))
	}
	r.s = r.s[k:]
	if it.th != "" && len(r.s) >= 2 {
		r.s = r.s[2:]
	}
	return int(n64), k, nil
}

// oneOf reads one of names and returns its index, or -1 if none matches. If short is not 0, it matches only the
// first short letters of each name.
func (r *dateReader) oneOf(names []string, short int) int {
	for i, n := range names {
		if short > 0 {
			n = n[:short]
		}
		if len(r.s) >= len(n) && strings.EqualFold(r.s[:len(n)], n) {
			r.s = r.s[len(n):]
			return i
		}
	}
	return -1
}

// nameLength returns the length of the abbreviated names for MON and DY. For other fields it returns 0, which means
// the full name.
func nameLength(field string) int {
	if field == "MON" || field == "DY" {
		return 3
	}
	return 0
}

// calendarOf returns the calendar that a field belongs to: "Gregorian", "ISO" for the ISO week calendar, or "" if
// the field can be used with both.
func calendarOf(field string) string {
	switch field {
	case "IYYY", "IYY", "IY", "I", "IW", "ID", "IDDD":
		return "ISO"
	case "Y,YYY", "YYYY", "YYY", "YY", "Y", "MONTH", "MON", "MM", "RM", "DDD", "DD", "D", "WW", "W":
		return "Gregorian"
	}
	return ""
}

// set stores a parsed value in field. It fails if the field already has a different value.
func (r *dateReader) set(field *int, n int, it *dateItem) error {
	if *field != 0 && *field != n {
		return pgerror.New(pgerror.InvalidDatetimeFormat, "conflicting values for \"%s\" field in formatting string", it.written).
			WithDetail("This value contradicts a previous setting for the same field type.")
	}
	*field = n
	return nil
}

func (r *dateReader) field(i int) error {
	it := &r.items[i]
	if c := calendarOf(it.field); c != "" {
		if r.calendar != "" && r.calendar != c {
			return pgerror.New(pgerror.InvalidDatetimeFormat, "invalid combination of date conventions").
				WithHint("Do not mix Gregorian and ISO week date conventions in a formatting template.")
		}
		r.calendar = c
	}
	switch it.field {
	case "YYYY", "MM", "DD", "DDD", "J", "YYY", "YY", "Y", "HH24", "HH12", "HH", "MI", "SS", "MS", "US",
		"FF1", "FF2", "FF3", "FF4", "FF5", "FF6", "SSSS", "SSSSS", "D", "ID", "Q", "W", "WW", "CC", "TZH", "TZM",
		"IYYY", "IYY", "IY", "I", "IW", "IDDD":
		return r.numberField(i)
	case "Y,YYY":
		head, rest, ok := strings.Cut(r.s, ",")
		n, err := strconv.Atoi(head + rest[:min(3, len(rest))])
		if !ok || err != nil || len(rest) < 3 {
			return pgerror.New(pgerror.InvalidDatetimeFormat, "invalid input string for \"Y,YYY\"")
		}
		r.s = rest[3:]
		if it.th != "" {
			r.s = r.s[min(2, len(r.s)):]
		}
		return r.set(&r.year, n, it)
	case "MONTH", "MON":
		month := r.oneOf(monthNames[:], nameLength(it.field)) + 1
		if month == 0 {
			return r.badName(it)
		}
		return r.set(&r.month, month, it)
	case "DAY", "DY":
		day := r.oneOf(dayNames[:], nameLength(it.field))
		if day < 0 {
			return r.badName(it)
		}
		return r.set(&r.weekday, (day+6)%7+1, it)
	case "RM":
		for k := range slices.Backward(romanMonths[:]) { // largest first, since no numeral is a prefix of a smaller one
			if r.oneOf(romanMonths[k:k+1], 0) == 0 {
				return r.set(&r.month, k+1, it)
			}
		}
		return r.badName(it)
	case "AM", "PM", "A.M.", "P.M.":
		names := []string{"AM", "PM"}
		if len(it.field) == 4 {
			names = []string{"A.M.", "P.M."}
		}
		k := r.oneOf(names, 0)
		if k < 0 {
			return r.badName(it)
		}
		r.pm, r.clock12 = k == 1, true
	case "AD", "BC", "A.D.", "B.C.":
		names := []string{"AD", "BC"}
		if len(it.field) == 4 {
			names = []string{"A.D.", "B.C."}
		}
		k := r.oneOf(names, 0)
		if k < 0 {
			return r.badName(it)
		}
		r.bc = k == 1
	case "TZ", "OF":
		return pgerror.New(pgerror.FeatureNotSupported, "formatting field \"%s\" is only supported in to_char", it.written)
	default:
		return pgerror.NotSupported("formatting field \"%s\" in to_date and to_timestamp", it.written)
	}
	return nil
}

func (r *dateReader) badName(it *dateItem) error {
	word := r.s
	if i := strings.IndexAny(word, " \t\n"); i >= 0 {
		word = word[:i]
	}
	return r.bad(it, word, "The given value did not match any of the allowed values for this field.")
}

// fieldWidth returns the number of digits of a field.
func fieldWidth(f string) int {
	switch f {
	case "YYYY", "IYYY", "SSSS", "SSSSS":
		return 4 + len(f)/5
	case "YYY", "IYY", "DDD", "IDDD", "MS", "FF3":
		return 3
	case "Y", "I", "D", "ID", "Q", "W", "FF1":
		return 1
	case "J":
		return 9
	case "US", "FF6":
		return 6
	case "FF4":
		return 4
	case "FF5":
		return 5
	}
	return 2
}

func (r *dateReader) numberField(i int) error {
	it := &r.items[i]
	if it.field == "TZH" {
		r.hasZone, r.negative = true, r.minus
		if r.s != "" && (r.s[0] == '+' || r.s[0] == '-' || r.s[0] == ' ') {
			r.negative, r.s = r.s[0] == '-', r.s[1:]
		}
	}
	n, digits, err := r.int(i, fieldWidth(it.field))
	if err != nil {
		return err
	}
	switch it.field {
	case "YYYY", "IYYY":
		return r.set(&r.year, n, it)
	case "YYY", "YY", "Y", "IYY", "IY", "I":
		if digits < 4 {
			n = completeYear(n)
		}
		r.shortYear = len(it.field) <= 2
		return r.set(&r.year, n, it)
	case "CC":
		return r.set(&r.century, n, it)
	case "MM":
		return r.set(&r.month, n, it)
	case "DD":
		return r.set(&r.day, n, it)
	case "DDD", "IDDD":
		return r.set(&r.yday, n, it)
	case "J":
		return r.set(&r.julian, n, it)
	case "WW", "IW":
		return r.set(&r.week, n, it)
	case "W":
		return r.set(&r.monthWeek, n, it)
	case "ID":
		return r.set(&r.weekday, n, it)
	case "HH24":
		r.hour = int64(n)
	case "HH12", "HH":
		r.hour, r.clock12 = int64(n), true
	case "MI":
		r.minute = int64(n)
	case "SS":
		r.second = int64(n)
	case "SSSS", "SSSSS":
		r.hour, r.minute, r.second = int64(n/3600), int64(n/60%60), int64(n%60)
	case "MS", "US", "FF1", "FF2", "FF3", "FF4", "FF5", "FF6":
		if it.field == "MS" { // even more than three digits are a number of milliseconds
			digits = min(digits, 3)
		}
		us := int64(n)
		for ; digits < 6; digits++ {
			us *= 10
		}
		if it.field == "MS" {
			r.ms = us
		} else if r.us = us; it.field[0] == 'F' {
			r.precision = int(it.field[2] - '0')
		}
	case "TZH", "TZM":
		hours := it.field == "TZH"
		if n < 0 || n > pick(hours, 15, 59) {
			return pgerror.New("22009", "time zone displacement out of range: \"%s\"", r.whole)
		}
		r.hasZone = true
		r.offset += int64(n * pick(hours, 3600, 60))
	}
	return nil
}

// completeYear expands a year of fewer than four digits to the matching year nearest to 2020.
func completeYear(n int) int {
	switch {
	case n < 0:
		return n
	case n < 70:
		return n + 2000
	case n < 100:
		return n + 1900
	case n < 520:
		return n + 2000
	case n < 1000:
		return n + 1000
	}
	return n
}

// fullYear returns the astronomical year, in which 0 is 1 BC.
func (r *dateReader) fullYear() int {
	sign := pick(r.bc, -1, 1) // a negative year means BC, and the BC field inverts the sign
	y := sign * r.year
	if c := sign * r.century; c != 0 && (y == 0 || r.shortYear) {
		within := cmp.Or(r.year%100, 100)
		if y == 0 { // the century's first year
			within = pick(c > 0, 1, 100)
		}
		y = pick(c > 0, (c-1)*100+within, (c+1)*100-within)
	}
	if y < 0 {
		return y + 1
	}
	return y
}

// date returns the day number. If several fields specify the day, the order of precedence is Julian day, week, day
// of the month, day of the year.
func (r *dateReader) date() (int64, error) {
	if r.julian != 0 {
		return int64(r.julian) - timefn.JulianDay2000, nil
	}
	y := r.fullYear()
	if y > 5874897 || y < -4713 {
		return 0, r.outOfRange()
	}
	yday, day := r.yday, r.day
	firstWeek := datum.DaysOf(y, 1, 4)
	firstWeek -= (timefn.Weekday(firstWeek) + 6) % 7 // Monday of the first ISO week
	switch {
	case r.week != 0 && r.calendar == "ISO":
		return firstWeek + int64(r.week-1)*7 + int64(max(r.weekday, 1)-1), nil
	case r.week != 0:
		yday = (r.week-1)*7 + 1
	}
	if r.monthWeek != 0 {
		day = (r.monthWeek-1)*7 + 1
	}
	if yday != 0 && (r.month <= 1 || day <= 1) {
		switch {
		case r.year == 0 && r.century == 0 && !r.bc:
			return 0, pgerror.New(pgerror.InvalidDatetimeFormat, "cannot calculate day of year without year information")
		case r.calendar == "ISO":
			return firstWeek + int64(yday) - 1, nil
		case yday < 1 || yday > 366 || yday == 366 && timefn.MonthDays(y, 2) != 29:
			return 0, r.outOfRange()
		}
		return datum.DaysOf(y, 1, 1) + int64(yday) - 1, nil
	}
	month := cmp.Or(r.month, 1)
	day = cmp.Or(day, 1)
	if month < 1 || month > 12 || day < 1 || day > timefn.MonthDays(y, month) {
		return 0, r.outOfRange()
	}
	return datum.DaysOf(y, month, day), nil
}

func (r *dateReader) clock() (int64, error) {
	h := r.hour
	if r.clock12 {
		if h < 1 || h > 12 {
			return 0, pgerror.New(pgerror.InvalidDatetimeFormat, "hour \"%d\" is invalid for the 12-hour clock", h).
				WithHint("Use the 24-hour clock, or give an hour between 1 and 12.")
		}
		switch {
		case r.pm && h < 12:
			h += 12
		case !r.pm && h == 12:
			h = 0
		}
	}
	if h < 0 || h > 23 || r.minute < 0 || r.minute > 59 || r.second < 0 || r.second > 59 || r.ms < 0 || r.us < 0 || r.ms+r.us >= timefn.MicroSecond {
		return 0, r.outOfRange()
	}
	return h*timefn.MicroHour + r.minute*timefn.MicroMinute + r.second*timefn.MicroSecond + r.ms + r.us, nil
}
