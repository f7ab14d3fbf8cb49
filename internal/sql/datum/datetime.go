package datum

import (
	"strconv"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// decodeDateTime parses s as a date, time or timestamp.
func decodeDateTime(s, typ string, timeOnly bool, f *Format) (dateDecoder, error) {
	d := newDateDecoder(f)
	d.timeOnly = timeOnly
	if err := CheckText(s); err != nil {
		return d, err
	}
	var l fieldList
	if !l.scan(s) {
		return d, dateBad.error(s, typ, "")
	}
	now := func() (int64, bool) {
		if f == nil || f.Now == 0 {
			return 0, false
		}
		return f.Now, true
	}
	e := d.decode(&l, now, f.location())
	if e == dateOK && d.special < 0 {
		switch {
		case timeOnly && d.mask&maskTime != maskTime, !timeOnly && d.mask&maskDate != maskDate:
			e = dateBad
		case timeOnly && d.mask&maskDate != maskDate && d.zone != nil && d.zone.abbreviation == "" && !isFixed(d.zone.Location):
			e = dateBad // the offset depends on the date
		case timeOnly && !d.validClock(): // only a time with a date may overflow into later days
			e = dateOverflow
		}
	}
	return d, e.error(s, typ, d.zoneName)
}

func parseDate(s string, _ Type, f *Format) (Datum, error) {
	if year, month, day, rest, ok := isoDate(s); ok && rest == "" {
		return NewDate(DaysOf(year, month, day)), nil
	}
	d, err := decodeDateTime(s, "date", false, f)
	if err != nil {
		return Datum{}, err
	}
	switch d.special {
	case reservedEpoch:
		return NewDate(unixEpoch), nil
	case reservedInfinity:
		return NewDate(DateInfinity), nil
	case reservedMinusInfinity:
		return NewDate(DateMinusInfinity), nil
	}
	days := DaysOf(d.year, d.month, d.day)
	if days < minDate || days >= endDate {
		return Datum{}, pgerror.New(pgerror.DatetimeFieldOverflow, "date out of range: \"%s\"", s)
	}
	return NewDate(days), nil
}

func parseTime(s string, _ Type, f *Format) (Datum, error) {
	d, err := decodeDateTime(s, "time", true, f)
	if err != nil {
		return Datum{}, err
	}
	return NewTime(d.timeOfDay()), nil
}

func parseTimestamp(s string, _ Type, f *Format) (Datum, error) {
	if n, rest, ok := isoTimestamp(s); ok && rest == "" {
		return NewTimestamp(n), nil
	}
	d, err := decodeDateTime(s, "timestamp", false, f)
	if err != nil {
		return Datum{}, err
	}
	n := d.timestamp()
	if d.special < 0 && (n < minTime || n >= endTime) {
		return Datum{}, timestampRange(s)
	}
	return NewTimestamp(n), nil
}

func timestampRange(s string) error {
	return pgerror.New(pgerror.DatetimeFieldOverflow, "timestamp out of range: \"%s\"", s)
}

// timestamp returns the decoded date and time, ignoring the zone. The result may be out of range.
func (d *dateDecoder) timestamp() int64 {
	switch d.special {
	case reservedEpoch:
		return unixEpoch * microsPerDay
	case reservedInfinity:
		return TimestampInfinity
	case reservedMinusInfinity:
		return TimestampMinusInfinity
	}
	return joinMicros(DaysOf(d.year, d.month, d.day), d.timeOfDay())
}

func parseTimestampTZ(s string, _ Type, f *Format) (Datum, error) {
	loc := f.location()
	if n, rest, ok := isoTimestamp(s); ok {
		if rest == "" {
			return checkedTimestampTZ(UTCMicros(n, loc), s)
		}
		if offset, ok := isoOffset(rest); ok {
			return checkedTimestampTZ(n-offset*microsPerSecond, s)
		}
	}
	d, err := decodeDateTime(s, "timestamp with time zone", false, f)
	if err != nil {
		return Datum{}, err
	}
	n := d.timestamp()
	if d.special >= 0 {
		return NewTimestampTZ(n), nil
	}
	switch {
	case d.mask&maskZone == 0:
		n = UTCMicros(n, loc)
	case d.zone != nil:
		n = d.zone.UTC(n)
	default:
		n -= int64(d.offset) * microsPerSecond
	}
	return checkedTimestampTZ(n, s)
}

func checkedTimestampTZ(n int64, s string) (Datum, error) {
	if n < minTime || n >= endTime {
		return Datum{}, timestampRange(s)
	}
	return NewTimestampTZ(n), nil
}

// isoDate is an allocation-free fast path that parses a valid YYYY-MM-DD prefix. Other input is left to
// dateDecoder.
func isoDate(s string) (year, month, day int, rest string, ok bool) {
	if len(s) < 10 || s[4] != '-' || s[7] != '-' || len(s) > 10 && isDigit(s[10]) {
		return 0, 0, 0, "", false
	}
	for i := range 10 {
		if i != 4 && i != 7 && !isDigit(s[i]) {
			return 0, 0, 0, "", false
		}
	}
	year = twoDigits(s)*100 + twoDigits(s[2:])
	month, day = twoDigits(s[5:]), twoDigits(s[8:])
	ok = year > 0 && month >= 1 && month <= 12 && day >= 1 && day <= DaysIn(year, month)
	return year, month, day, s[10:], ok
}

func twoDigits(s string) int { return int(s[0]-'0')*10 + int(s[1]-'0') }

// isoTimestamp parses YYYY-MM-DD, optionally followed by a space or T and HH:MM:SS[.ffffff].
func isoTimestamp(s string) (micros int64, rest string, ok bool) {
	year, month, day, rest, ok := isoDate(s)
	if !ok {
		return 0, "", false
	}
	micros = DaysOf(year, month, day) * microsPerDay
	if rest == "" {
		return micros, "", true
	}
	if len(rest) < 9 || rest[0] != ' ' && rest[0] != 'T' || rest[3] != ':' || rest[6] != ':' {
		return 0, "", false
	}
	for _, i := range [...]int{1, 2, 4, 5, 7, 8} {
		if !isDigit(rest[i]) {
			return 0, "", false
		}
	}
	h, m, sec := twoDigits(rest[1:]), twoDigits(rest[4:]), twoDigits(rest[7:])
	if h > 23 || m > 59 || sec > 59 {
		return 0, "", false
	}
	micros += int64(h)*microsPerHour + int64(m)*microsPerMinute + int64(sec)*microsPerSecond
	rest = rest[9:]
	if rest == "" || rest[0] != '.' {
		return micros, rest, true
	}
	unit, i := int64(microsPerSecond/10), 1
	for ; i < len(rest) && isDigit(rest[i]); i++ {
		if i > 6 {
			return 0, "", false
		}
		micros += int64(rest[i]-'0') * unit
		unit /= 10
	}
	return micros, rest[i:], true
}

// isoOffset parses a zone offset of the form Z, +hh or +hh:mm.
func isoOffset(s string) (seconds int64, ok bool) {
	if s == "Z" || s == "z" {
		return 0, true
	}
	if len(s) != 3 && len(s) != 6 || s[0] != '+' && s[0] != '-' || !isDigit(s[1]) || !isDigit(s[2]) {
		return 0, false
	}
	h, m := twoDigits(s[1:]), 0
	if len(s) == 6 {
		if s[3] != ':' || !isDigit(s[4]) || !isDigit(s[5]) {
			return 0, false
		}
		m = twoDigits(s[4:])
	}
	if h > 15 || m > 59 {
		return 0, false
	}
	seconds = int64(h)*3600 + int64(m)*60
	if s[0] == '-' {
		seconds = -seconds
	}
	return seconds, true
}

// fractionOf parses a decimal fraction such as ".25".
func fractionOf(s string) (float64, bool) {
	if s == "." || s == "" {
		return 0, true
	}
	for i := range len(s) {
		if i == 0 && s[i] != '.' || i > 0 && !isDigit(s[i]) {
			return 0, false
		}
	}
	v, err := strconv.ParseFloat(s, 64)
	return v, err == nil
}
