package datum

import (
	"math"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/pgerror"
)

// ParseTimeZone finds a time zone by what SET TIME ZONE accepts: a name
// ("Europe/Berlin", in any case), hours east of UTC ("2", "-3.5"), a POSIX zone
// ("<+02>-02", where west is positive). It fails with 22023. The location's
// name is what SHOW TimeZone says.
func ParseTimeZone(name string) (*time.Location, error) {
	if hours, err := strconv.ParseFloat(name, 64); err == nil && math.Abs(hours) < 168 && !strings.ContainsAny(name, "xX_") {
		return hoursZone(int(math.Round(hours * 3600))), nil
	}
	if loc := zoneByName(name); loc != nil {
		return loc, nil
	}
	return nil, pgerror.New(pgerror.InvalidParameterValue, "invalid value for parameter \"TimeZone\": \"%s\"", name)
}

// A Zone is what the name of a time zone means beside a time: a time zone, or an
// abbreviation that has stood for several offsets in one.
type Zone struct {
	Location     *time.Location
	abbreviation string // in upper case; empty: Location's offset counts
}

// FindZone finds a time zone by what AT TIME ZONE accepts: an abbreviation ("CET",
// which is an offset) or what SET TIME ZONE accepts but for hours. It fails with 22023.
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

// FindInputZone finds a time zone as make_timestamptz accepts it: by an offset with a
// sign, where east is positive ("+05:30"), or as FindZone does. It fails with 22023.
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

// Abbreviation is what the abbreviation of a time zone stands for at a time.
type Abbreviation struct {
	Name     string
	Offset   time.Duration // east of UTC
	Daylight bool          // it is one of daylight saving time
}

// Abbreviations are all that FindZone knows, by name.
func Abbreviations(now time.Time) []Abbreviation {
	list := make([]Abbreviation, len(zoneAbbreviations))
	for i := range zoneAbbreviations {
		a := &zoneAbbreviations[i]
		zone := a.find()
		at, meant := now.In(zone.Location), now.In(zone.at(Micros(now)))
		_, offset := meant.Zone()
		_, own := at.Zone()
		list[i] = Abbreviation{strings.ToUpper(a.name), time.Duration(offset) * time.Second, a.daylight || offset == own && at.IsDST()}
	}
	return list
}

// Local converts a timestamptz to the timestamp in the zone, as LocalMicros does.
func (z Zone) Local(utc int64) int64 { return LocalMicros(utc, z.at(utc)) }

// UTC converts a timestamp in the zone to a timestamptz, as UTCMicros does.
func (z Zone) UTC(local int64) int64 {
	return UTCMicros(local, z.at(UTCMicros(local, z.Location)))
}

// at is the offset that an abbreviation stands for at a time: that of its last use
// before, else of its first after; the zone's own if it has had none.
func (z Zone) at(utc int64) *time.Location {
	if z.abbreviation == "" || utc == TimestampInfinity || utc == TimestampMinusInfinity {
		return z.Location
	}
	// What holds in 2100 repeats itself for ever.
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
		if !end.After(after) { // time ends leap years that follow rules a day early
			end = after.Add(24 * time.Hour)
		}
		after = end
	}
	return z.Location
}

func badZone(name string) error {
	return pgerror.New(pgerror.InvalidParameterValue, "time zone \"%s\" not recognized", name)
}

// hoursZone is the zone that SET TIME ZONE makes of a number.
func hoursZone(offset int) *time.Location {
	if offset == 0 {
		return time.FixedZone("<+00>-00", 0)
	}
	name := "<" + offsetText(offset) + ">" + offsetText(-offset)
	return time.FixedZone(name, offset)
}

func offsetText(offset int) string { return string(appendOffset(nil, offset)) }

// zoneByName finds a zone of the database in any case, or a POSIX zone without
// daylight saving; nil if there is none.
func zoneByName(name string) *time.Location {
	if name == "" || len(name) > 64 {
		return nil
	}
	if loc := databaseZone(name); loc != nil {
		return loc
	}
	return posixZone(name)
}

// posixZone reads a POSIX zone: ABC[+-]hh[:mm[:ss]], where ABC may be missing or stand
// in <>, and west is positive; behind it perhaps the name of the summer time with its
// offset and rules. nil if it is none.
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
	return summerZone(name, winter, offset, rest)
}

// posixName cuts a name off. PostgreSQL has it end where a number or a rule begins, and takes '3.5' for 3 with the
// summer time "." of 5.
func posixName(s string) (name, rest string, ok bool) {
	if strings.HasPrefix(s, "<") {
		return strings.Cut(s[1:], ">")
	}
	end := span1(s, 0, func(c byte) bool { return !isDigit(c) && c != ',' && c != '-' && c != '+' })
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
	end := span1(s, 0, func(c byte) bool { return isDigit(c) || c == ':' })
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

// Micros is a time in microseconds since 2000-01-01 00:00 UTC: what a timestamptz holds.
func Micros(t time.Time) int64 { return t.UnixMicro() - unix2000*microsPerSecond }

// TimestampTZOf is the timestamptz of a time; NULL for the zero time.
func TimestampTZOf(t time.Time) Datum {
	if t.IsZero() {
		return Null
	}
	return NewTimestampTZ(Micros(t))
}

// offsetAt is a zone's offset, in seconds east of UTC, at a timestamptz.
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

// ZoneNameAt is a zone's abbreviation at a timestamptz.
func ZoneNameAt(utc int64, loc *time.Location) string {
	if loc == nil {
		return "UTC"
	}
	name, _ := time.Unix(utc/microsPerSecond+unix2000, 0).In(loc).Zone()
	if label, rest, ok := posixName(name); ok && (label != "" && rest != "" || strings.Contains(rest, ":")) {
		return label // of a zone without summer time, whose only name is all of it
	}
	return name
}

// LocalMicros converts a timestamptz to the timestamp in a time zone (nil is
// UTC). Infinite ones stay what they are.
func LocalMicros(utc int64, loc *time.Location) int64 {
	if loc == nil || utc == TimestampInfinity || utc == TimestampMinusInfinity {
		return utc
	}
	return utc + offsetAt(utc, loc)*microsPerSecond
}

// UTCMicros converts a timestamp in a time zone to a timestamptz: the reverse of
// LocalMicros, with PostgreSQL's choice for times that a clock change skips
// (the offset before it) or repeats (the offset after it). The result may be
// out of range, see validTimestamp.
func UTCMicros(local int64, loc *time.Location) int64 {
	if loc == nil || loc == time.UTC || local == TimestampInfinity || local == TimestampMinusInfinity {
		return local
	}
	before := offsetAt(local-microsPerDay, loc)
	after := offsetAt(local+microsPerDay, loc)
	first, second := local-before*microsPerSecond, local-after*microsPerSecond
	if before == after {
		// Nothing changes within a day, or it changes twice: see what holds then.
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
