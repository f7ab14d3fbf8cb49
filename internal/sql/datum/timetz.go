package datum

import (
	"encoding/binary"
	"time"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// A timetz is stored as the following bytes, which sort in PostgreSQL's order: by UTC time, then by offset. Both
// fields have their sign bit flipped.
//
//	time of day in UTC (microseconds, 8 bytes), offset west of UTC (seconds, 4 bytes)

// NewTimeTZ returns a timetz from microseconds since midnight (24:00 is allowed) and an offset in seconds east of
// UTC.
func NewTimeTZ(micros int64, offset int) Datum {
	var b [12]byte
	binary.BigEndian.PutUint64(b[:], uint64(micros-int64(offset)*microsPerSecond)^1<<63)
	binary.BigEndian.PutUint32(b[8:], uint32(-offset)^1<<31)
	return NewBytes(b[:])
}

// TimeTZ is the inverse of NewTimeTZ.
func (d Datum) TimeTZ() (micros int64, offset int) {
	if d.kind != KindBytes || len(d.s) != 12 {
		return 0, 0
	}
	b := []byte(d.s)
	offset = -int(int32(binary.BigEndian.Uint32(b[8:]) ^ 1<<31))
	return int64(binary.BigEndian.Uint64(b)^1<<63) + int64(offset)*microsPerSecond, offset
}

func appendTimeTZ(dst []byte, d Datum, _ Type, _ WorkMeter) []byte {
	micros, offset := d.TimeTZ()
	return appendOffset(appendTime(dst, micros), offset)
}

// parseTimeTZ parses a timetz. Without an explicit zone, it uses the offset of the session's time zone on the given
// date, or today if there is no date.
func parseTimeTZ(s string, _ Type, f *Format) (Datum, error) {
	d, err := decodeDateTime(s, "time with time zone", true, f)
	if err != nil {
		return Datum{}, err
	}
	zone := Zone{Location: f.location()}
	switch {
	case d.mask&maskZone != 0 && d.zone == nil:
		return NewTimeTZ(d.timeOfDay(), d.offset), nil
	case d.zone != nil:
		zone = *d.zone
	}
	if d.mask&maskDate == maskDate {
		local := joinMicros(DaysOf(d.year, d.month, d.day), d.timeOfDay())
		return NewTimeTZ(d.timeOfDay(), int((local-zone.UTC(local))/microsPerSecond)), nil
	}
	now := int64(0)
	if f != nil {
		now = f.Now
	}
	offset, ok := zone.OffsetToday(d.timeOfDay(), now)
	if !ok {
		return Datum{}, dateNoNow.error(s, "time with time zone", "")
	}
	return NewTimeTZ(d.timeOfDay(), offset), nil
}

// OffsetToday returns the zone's offset, in seconds east of UTC, on today's date at the time of day micros. The
// second argument is the current time as a timestamptz, which determines today's date. If that argument is 0, the
// date is unknown, and ok is true only for a zone with a fixed offset.
func (z Zone) OffsetToday(micros, now int64) (offset int, ok bool) {
	if now == 0 {
		if z.abbreviation != "" || z.Location != time.UTC && !isFixed(z.Location) {
			return 0, false
		}
		return int(offsetAt(0, z.Location)), true
	}
	today, _ := splitMicros(z.Local(now))
	local := joinMicros(today, micros)
	return int((local - z.UTC(local)) / microsPerSecond), true
}

func fitTimeTZ(d Datum, t Type, _ bool) (Datum, error) {
	p, ok := t.FractionDigits()
	if !ok {
		return d, nil
	}
	micros, offset := d.TimeTZ()
	return NewTimeTZ(roundMicros(micros, p), offset), nil
}

func parseTimeTZBinary(b []byte, _ Type, _ *Format) (Datum, error) {
	if err := checkLength(b, 12); err != nil {
		return Datum{}, err
	}
	micros, west := int64(binary.BigEndian.Uint64(b)), int32(binary.BigEndian.Uint32(b[8:]))
	if micros < 0 || micros > microsPerDay {
		return Datum{}, pgerror.New(pgerror.DatetimeFieldOverflow, "time out of range")
	}
	if west <= -16*3600 || west >= 16*3600 {
		return Datum{}, pgerror.New("22009", "time zone displacement out of range")
	}
	return NewTimeTZ(micros, -int(west)), nil
}

func appendTimeTZBinary(dst []byte, d Datum, _ Type, _ WorkMeter) []byte {
	micros, offset := d.TimeTZ()
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(dst, uint64(micros)), uint32(-offset))
}
