package datum

import (
	"math"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// ParseTimeZone parses a time zone as SET TIME ZONE does. It accepts a case-insensitive name ("Europe/Berlin"),
// hours east of UTC ("2", "-3.5"), or a POSIX zone ("<+02>-02"), in which west is positive. Invalid input is a
// 22023 error. The name of the result is the output of SHOW TimeZone.
func ParseTimeZone(name string) (*time.Location, error) {
	if hours, err := strconv.ParseFloat(name, 64); err == nil && math.Abs(hours) < 168 && !strings.ContainsAny(name, "xX_") {
		return fixedOffsetZone(int(math.Round(hours * 3600))), nil
	}
	if loc := zoneByName(name); loc != nil {
		return loc, nil
	}
	return nil, pgerror.New(pgerror.InvalidParameterValue, "invalid value for parameter \"TimeZone\": \"%s\"", name)
}

// Zone is the time zone of a date/time value. It is either a plain time zone, or an abbreviation whose offset has
// changed over the history of a time zone.
type Zone struct {
	Location     *time.Location
	abbreviation string // uppercase; empty for a plain time zone
}

// FindZone looks up a time zone as AT TIME ZONE does. It accepts an abbreviation such as "CET", which denotes an
// offset, and any input of ParseTimeZone other than a number of hours. An unknown zone is a 22023 error.
func FindZone(name string) (Zone, error) {
	if len(name) > maxShortText {
		return Zone{}, badZone(name)
	}
	if a := findAbbreviation(strings.ToLower(name)); a != nil {
		return a.find(), nil
	}
	if loc := zoneByName(name); loc != nil {
		return Zone{Location: loc}, nil
	}
	return Zone{}, badZone(name)
}

// FindInputZone looks up a time zone as make_timestamptz does. It accepts a signed offset in which east is positive
// ("+05:30"), and any input of FindZone. An unknown zone is a 22023 error.
func FindInputZone(name string) (Zone, error) {
	if name != "" && isDigit(name[0]) {
		return Zone{}, pgerror.New(pgerror.InvalidParameterValue, "invalid input syntax for type %s: \"%s\"", "numeric time zone", name).
			WithHint("Numeric time zones must have \"-\" or \"+\" as first character.")
	}
	if name != "" {
		var d dateDecoder
		switch _, e := d.offsetField(name); e {
		case dateOK:
			return Zone{Location: time.FixedZone("", d.offset)}, nil
		case dateZoneOverflow:
			return Zone{}, pgerror.New(pgerror.InvalidParameterValue, "numeric time zone \"%s\" out of range", name)
		}
	}
	return FindZone(name)
}

func (a *zoneAbbreviation) find() Zone {
	name := strings.ToUpper(a.name)
	if a.zone == "" {
		return Zone{Location: time.FixedZone(name, int(a.offset))}
	}
	return Zone{Location: databaseZone(a.zone), abbreviation: name}
}

// AbbreviationInfo describes the meaning of a time zone abbreviation at a given time.
type AbbreviationInfo struct {
	Name     string
	Offset   time.Duration // east of UTC
	Daylight bool          // true if it denotes daylight saving time
}

// Abbreviations returns all abbreviations that FindZone accepts, sorted by name, with their meaning at now.
func Abbreviations(now time.Time) []AbbreviationInfo {
	list := make([]AbbreviationInfo, len(zoneAbbreviations))
	for i := range zoneAbbreviations {
		a := &zoneAbbreviations[i]
		zone := a.find()
		at, resolved := now.In(zone.Location), now.In(zone.at(Micros(now)))
		_, offset := resolved.Zone()
		_, own := at.Zone()
		list[i] = AbbreviationInfo{strings.ToUpper(a.name), time.Duration(offset) * time.Second, a.daylight || offset == own && at.IsDST()}
	}
	return list
}

// Local converts a timestamptz to the timestamp in the zone, as LocalMicros does.
func (z Zone) Local(utc int64) int64 { return LocalMicros(utc, z.at(utc)) }

// UTC converts a timestamp in the zone to a timestamptz, as UTCMicros does.
func (z Zone) UTC(local int64) int64 {
	return UTCMicros(local, z.at(UTCMicros(local, z.Location)))
}

// at returns the location to use at the given time. For a plain time zone, that is z.Location.
//
// For an abbreviation, it is a location with a fixed offset, taken from the history of z.Location. The offset comes
// from the latest period that uses the abbreviation and starts at or before the given time. If there is none, it
// comes from the first such period after that time. If the zone never used the abbreviation, the result is
// z.Location.
func (z Zone) at(utc int64) *time.Location {
	if z.abbreviation == "" || utc == TimestampInfinity || utc == TimestampMinusInfinity {
		return z.Location
	}
	// The rules in effect in 2100 repeat forever, so the search need not go beyond that year.
	const last = 100 * 366 * 24 * 3600
	t := time.Unix(min(utc/microsPerSecond, last)+unix2000, 0).In(z.Location)
	for before := t; ; {
		if name, offset := before.Zone(); name == z.abbreviation {
			return time.FixedZone(name, offset)
		}
		start, _ := before.ZoneBounds()
		if start.IsZero() {
			break
		}
		before = start.Add(-time.Second)
	}
	for after := t; after.Unix() < last+unix2000; {
		if name, offset := after.Zone(); name == z.abbreviation {
			return time.FixedZone(name, offset)
		}
		_, end := after.ZoneBounds()
		if end.IsZero() {
			break
		}
		if !end.After(after) { // package time ends rule-based leap years one day early
			end = after.Add(24 * time.Hour)
		}
		after = end
	}
	return z.Location
}

func badZone(name string) error {
	return pgerror.New(pgerror.InvalidParameterValue, "time zone \"%s\" not recognized", name)
}

// fixedOffsetZone returns the zone that SET TIME ZONE creates for a numeric offset, given in seconds.
func fixedOffsetZone(offset int) *time.Location {
	if offset == 0 {
		return time.FixedZone("<+00>-00", 0)
	}
	name := "<" + offsetText(offset) + ">" + offsetText(-offset)
	return time.FixedZone(name, offset)
}

func offsetText(offset int) string { return string(appendOffset(nil, offset)) }

// zoneByName returns the named zone from the time zone database, ignoring case, or else parses name as a POSIX
// zone. It returns nil if both fail.
func zoneByName(name string) *time.Location {
	if name == "" || len(name) > 64 {
		return nil
	}
	if loc := databaseZone(name); loc != nil {
		return loc
	}
	return posixZone(name)
}

// posixZone parses a POSIX zone of the form ABC[+-]hh[:mm[:ss]], in which west is positive. ABC may be missing or
// enclosed in <>. A daylight saving name, offset and rules may follow. It returns nil if name is invalid.
func posixZone(name string) *time.Location {
	name = strings.ToUpper(name)
	winter, rest, ok := posixName(name)
	if !ok {
		return nil
	}
	offset, rest, ok := posixOffset(rest)
	if !ok {
		return nil
	}
	if rest == "" {
		return time.FixedZone(name, -offset)
	}
	return posixDSTZone(name, winter, offset, rest)
}

// posixName splits the leading zone abbreviation off s. As in PostgreSQL, an abbreviation that is not enclosed in <>
// ends at the first digit, sign or comma, and may contain any other character. The POSIX zone '3.5' therefore has an
// unnamed standard time with offset 3, and a daylight saving time named "." with offset 5.
func posixName(s string) (name, rest string, ok bool) {
	if strings.HasPrefix(s, "<") {
		return strings.Cut(s[1:], ">")
	}
	end := skipWhile(s, 0, func(c byte) bool { return !isDigit(c) && c != ',' && c != '-' && c != '+' })
	return s[:end], s[end:], true
}

func posixOffset(s string) (seconds int, rest string, ok bool) {
	sign := 1
	if s != "" && (s[0] == '-' || s[0] == '+') {
		if s[0] == '-' {
			sign = -1
		}
		s = s[1:]
	}
	end := skipWhile(s, 0, func(c byte) bool { return isDigit(c) || c == ':' })
	unit := 3600
	for i, part := range strings.Split(s[:end], ":") {
		n, err := strconv.Atoi(part)
		if err != nil || i > 2 || i == 0 && n > 167 || i > 0 && n > 59 {
			return 0, "", false
		}
		seconds += n * unit
		unit /= 60
	}
	return sign * seconds, s[end:], true
}

// findAbbreviation looks an abbreviation up by its lower-case name.
func findAbbreviation(name string) *zoneAbbreviation {
	i := sort.Search(len(zoneAbbreviations), func(i int) bool { return zoneAbbreviations[i].name >= name })
	if i < len(zoneAbbreviations) && zoneAbbreviations[i].name == name {
		return &zoneAbbreviations[i]
	}
	return nil
}

// unix2000 is 2000-01-01 00:00 UTC in seconds since 1970.
const unix2000 = 946684800

// Micros converts t to microseconds since 2000-01-01 00:00 UTC, the representation of a timestamptz.
func Micros(t time.Time) int64 { return t.UnixMicro() - unix2000*microsPerSecond }

// TimestampTZOf returns t as a timestamptz, or NULL if t is the zero time.
func TimestampTZOf(t time.Time) Datum {
	if t.IsZero() {
		return Null
	}
	return NewTimestampTZ(Micros(t))
}

// offsetAt returns a zone's offset at the given timestamptz, in seconds east of UTC.
func offsetAt(utc int64, loc *time.Location) int64 {
	if loc == time.UTC {
		return 0
	}
	seconds := utc / microsPerSecond
	if utc%microsPerSecond < 0 {
		seconds--
	}
	_, offset := time.Unix(seconds+unix2000, 0).In(loc).Zone()
	return int64(offset)
}

// ZoneNameAt returns a zone's abbreviation at the given timestamptz.
func ZoneNameAt(utc int64, loc *time.Location) string {
	if loc == nil {
		return "UTC"
	}
	name, _ := time.Unix(utc/microsPerSecond+unix2000, 0).In(loc).Zone()
	if label, rest, ok := posixName(name); ok && (label != "" && rest != "" || strings.Contains(rest, ":")) {
		return label // a fixed POSIX zone is named by its whole specification
	}
	return name
}

// LocalMicros converts a timestamptz to the local timestamp in loc. A nil loc means UTC. Infinite values are
// returned unchanged.
func LocalMicros(utc int64, loc *time.Location) int64 {
	if loc == nil || utc == TimestampInfinity || utc == TimestampMinusInfinity {
		return utc
	}
	return utc + offsetAt(utc, loc)*microsPerSecond
}

// UTCMicros converts a local timestamp in loc to a timestamptz. It is the inverse of LocalMicros. As in PostgreSQL,
// a time that a clock change skips uses the offset before the change, and a repeated time uses the offset after it.
// The result may be out of range (see validTimestamp).
func UTCMicros(local int64, loc *time.Location) int64 {
	if loc == nil || loc == time.UTC || local == TimestampInfinity || local == TimestampMinusInfinity {
		return local
	}
	before := offsetAt(local-microsPerDay, loc)
	after := offsetAt(local+microsPerDay, loc)
	first, second := local-before*microsPerSecond, local-after*microsPerSecond
	if before == after {
		// The offset is the same a day before and a day after. In between, it either never changes, or changes and
		// changes back. Use the offset in effect at the time itself.
		return local - offsetAt(first, loc)*microsPerSecond
	}
	if offsetAt(second, loc) == after {
		return second
	}
	return first
}

// isFixed reports whether a zone has had the same offset at all times.
func isFixed(loc *time.Location) bool {
	const halfYear = 182 * microsPerDay
	first := offsetAt(-100*2*halfYear, loc)
	for utc := int64(-100 * 2 * halfYear); utc < 30*2*halfYear; utc += halfYear {
		if offsetAt(utc, loc) != first {
			return false
		}
	}
	return true
}
