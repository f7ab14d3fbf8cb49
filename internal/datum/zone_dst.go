package datum

import (
	"encoding/binary"
	"time"
)

// posixDSTZone builds a POSIX zone with daylight saving time. winter and offset are the name and offset (seconds
// west of UTC) of standard time, and summer is the rest of the specification. It returns nil if that is invalid.
func posixDSTZone(name, winter string, offset int, summer string) *time.Location {
	label, rest, ok := posixName(summer)
	if !ok || label == "" {
		return nil
	}
	// Package time parses such rules only in the footer of a TZif file (RFC 8536, 3.3), so build a file without
	// transitions. Its only offset has a placeholder name, which shows up in the result if the footer could not be
	// parsed.
	const unread = "?"
	file := append(zoneFileHeader(0, 0), zoneFileHeader(1, 2)...)
	file = binary.BigEndian.AppendUint32(file, uint32(int32(-offset)))
	file = append(file, 0, 0, unread[0], 0)
	file = append(file, "\n<"+winter+">"+offsetText(offset)+"<"+label+">"+rest+"\n"...)
	loc, err := time.LoadLocationFromTZData(name, file)
	if err != nil {
		return nil
	}
	if now, _ := time.Unix(unix2000, 0).In(loc).Zone(); now == unread {
		return nil
	}
	return loc
}

// zoneFileHeader returns an RFC 8536 header for a data block without transitions.
func zoneFileHeader(offsets, letters uint32) []byte {
	head := append([]byte("TZif2"), make([]byte, 15+4*4)...)
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(head, offsets), letters)
}
