package datum

import (
	"encoding/binary"
	"time"
)

// posixDSTZone builds a POSIX zone with daylight saving time. The winter and offset arguments are the abbreviation
// and offset (seconds west of UTC) of standard time. The summer argument is the rest of the specification. The
// result is nil if that part is invalid.
func posixDSTZone(name, winter string, offset int, summer string) *time.Location {
	label, rest, ok := posixName(summer)
	if !ok || label == "" {
		return nil
	}
	// Go's time package parses POSIX rules only in the footer of a TZif file (RFC 8536, 3.3), so build such a file
	// without transitions. The file's only offset has a placeholder name. If the resulting location reports that
	// name, the footer could not be parsed.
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
