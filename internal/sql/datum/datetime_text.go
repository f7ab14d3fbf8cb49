package datum

import (
	"strconv"
	"time"
)

func appendTwo(dst []byte, n int64) []byte { return append(dst, byte('0'+n/10%10), byte('0'+n%10)) }

// appendDate appends a date in the style of f, followed by BC for years before 1 AD.
func appendDate(dst []byte, days int64, f *Format) []byte {
	switch days {
	case DateInfinity:
		return append(dst, "infinity"...)
	case DateMinusInfinity:
		return append(dst, "-infinity"...)
	}
	dst, bc := appendDay(dst, days, f)
	if bc {
		dst = append(dst, " BC"...)
	}
	return dst
}

func appendDay(dst []byte, days int64, f *Format) (_ []byte, bc bool) {
	year, month, day := DateOf(days)
	if f == nil || f.DateStyle == DateISO {
		dst, bc = appendYear(dst, year)
		dst = appendTwo(append(dst, '-'), int64(month))
		return appendTwo(append(dst, '-'), int64(day)), bc
	}
	separator := [...]byte{DateSQL: '/', DatePostgres: '-', DateGerman: '.'}[f.DateStyle]
	if f.DateStyle == DateGerman || f.DateOrder == DMY {
		month, day = day, month
	}
	dst = append(appendTwo(dst, int64(month)), separator)
	return appendYear(append(appendTwo(dst, int64(day)), separator), year)
}

func appendYear(dst []byte, year int) (_ []byte, bc bool) {
	if year <= 0 {
		year, bc = 1-year, true
	}
	if year < 10000 {
		return appendTwo(appendTwo(dst, int64(year/100)), int64(year%100)), bc
	}
	return strconv.AppendInt(dst, int64(year), 10), bc
}

// appendDayTime appends a date and a time in the style of f.
func appendDayTime(dst []byte, days, micros int64, f *Format) (_ []byte, bc bool) {
	if f == nil || f.DateStyle != DatePostgres {
		dst, bc = appendDay(dst, days, f)
		return appendTime(append(dst, ' '), micros), bc
	}
	year, month, day := DateOf(days)
	weekday := time.Weekday((days%7 + 7 + 6) % 7) // 2000-01-01 was a Saturday
	dst = append(append(dst, weekday.String()[:3]...), ' ')
	name := time.Month(month).String()[:3]
	if f.DateOrder == DMY {
		dst = append(append(appendTwo(dst, int64(day)), ' '), name...)
	} else {
		dst = appendTwo(append(append(dst, name...), ' '), int64(day))
	}
	dst = appendTime(append(dst, ' '), micros)
	return appendYear(append(dst, ' '), year)
}

// appendTime appends HH:MM:SS and the fractional seconds without trailing zeros.
func appendTime(dst []byte, micros int64) []byte {
	seconds := micros / microsPerSecond
	dst = appendTwo(dst, seconds/3600)
	dst = appendTwo(append(dst, ':'), seconds/60%60)
	dst = appendTwo(append(dst, ':'), seconds%60)
	return appendFraction(dst, micros%microsPerSecond)
}

// appendFraction appends a decimal point and up to six digits. It appends nothing if micros is 0.
func appendFraction(dst []byte, micros int64) []byte {
	if micros == 0 {
		return dst
	}
	dst = append(dst, '.')
	for unit := int64(100000); micros > 0; unit /= 10 {
		dst = append(dst, byte('0'+micros/unit%10))
		micros %= unit
	}
	return dst
}

func appendInfinite(dst []byte, micros int64) ([]byte, bool) {
	switch micros {
	case TimestampInfinity:
		return append(dst, "infinity"...), true
	case TimestampMinusInfinity:
		return append(dst, "-infinity"...), true
	}
	return dst, false
}

func appendTimestamp(dst []byte, micros int64, f *Format) []byte {
	dst, done := appendInfinite(dst, micros)
	if done {
		return dst
	}
	days, rest := splitMicros(micros)
	dst, bc := appendDayTime(dst, days, rest, f)
	if bc {
		dst = append(dst, " BC"...)
	}
	return dst
}

func appendTimestampTZ(dst []byte, micros int64, f *Format) []byte {
	dst, done := appendInfinite(dst, micros)
	if done {
		return dst
	}
	loc := f.location()
	offset := offsetAt(micros, loc)
	days, rest := splitMicros(micros)
	rest += offset * microsPerSecond
	for ; rest < 0; days-- {
		rest += microsPerDay
	}
	for ; rest >= microsPerDay; days++ {
		rest -= microsPerDay
	}
	dst, bc := appendDayTime(dst, days, rest, f)
	if f == nil || f.DateStyle == DateISO {
		dst = appendOffset(dst, int(offset))
	} else {
		name := ZoneNameAt(micros, loc)
		dst = append(append(dst, ' '), name[:min(len(name), 10)]...)
	}
	if bc {
		dst = append(dst, " BC"...)
	}
	return dst
}

// appendOffset appends an offset given in seconds east of UTC, for example +02, -03:30 or +00:19:32.
func appendOffset(dst []byte, offset int) []byte {
	if offset < 0 {
		dst, offset = append(dst, '-'), -offset
	} else {
		dst = append(dst, '+')
	}
	h, m, s := offset/3600, offset/60%60, offset%60
	if h >= 100 {
		dst = strconv.AppendInt(dst, int64(h), 10)
	} else {
		dst = appendTwo(dst, int64(h))
	}
	if m != 0 || s != 0 {
		dst = appendTwo(append(dst, ':'), int64(m))
	}
	if s != 0 {
		dst = appendTwo(append(dst, ':'), int64(s))
	}
	return dst
}
