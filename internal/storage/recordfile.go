package storage

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"
)

// Pebble stores its write-ahead logs and its manifest as record files. A record file is a sequence of
// 32 KiB blocks, and a record consists of one or more chunks that do not cross a block boundary. A chunk
// header has a checksum (4 bytes), the payload length (2) and a type (1). In a write-ahead log the file
// number (4) follows, and in the newer encoding a sync offset (8). See Pebble's package record.
//
// This file reads that format independently of Pebble, because Pebble treats most invalid records as the
// end of the file and silently drops the records that follow.
const (
	recordBlockBytes = 32 << 10

	manifestHeaderBytes = 7
	walHeaderBytes      = 11
	walSyncHeaderBytes  = 19
)

// chunk is the decoded header of a chunk.
type chunk struct {
	headerBytes, payloadBytes int
	first, last               bool   // the chunk begins, or ends, a record
	fileNumber                uint32 // zero in a manifest
	synced                    int64  // a lower bound on the length that was durable when the chunk was written
}

func (c chunk) bytes() int { return c.headerBytes + c.payloadBytes }

// parseChunkHeader decodes the header at the start of b. It does not verify the checksum.
func parseChunkHeader(b []byte) (c chunk, ok bool) {
	if len(b) < manifestHeaderBytes || b[6] < 1 || b[6] > 12 {
		return c, false
	}
	// Each of the three encodings has four types: full, first, middle and last.
	encoding, position := (b[6]-1)/4, (b[6]-1)%4
	c = chunk{
		headerBytes:  [...]int{manifestHeaderBytes, walHeaderBytes, walSyncHeaderBytes}[encoding],
		payloadBytes: int(binary.LittleEndian.Uint16(b[4:])),
		first:        position <= 1,
		last:         position == 0 || position == 3,
	}
	if len(b) < c.headerBytes {
		return c, false
	}
	if encoding > 0 {
		c.fileNumber = binary.LittleEndian.Uint32(b[7:])
	}
	if encoding > 1 {
		c.synced = int64(binary.LittleEndian.Uint64(b[11:]))
	}
	return c, true
}

// parseChunk decodes the chunk at the start of b, and reports whether it is a valid chunk of the given file.
func parseChunk(b []byte, fileNumber uint32) (c chunk, ok bool) {
	c, ok = parseChunkHeader(b)
	return c, ok && c.fileNumber == fileNumber && c.bytes() <= len(b) &&
		pebbleChecksum(b[6:c.bytes()]) == binary.LittleEndian.Uint32(b)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// pebbleChecksum is the masked CRC-32C that Pebble stores with chunks and with table blocks.
func pebbleChecksum(b []byte) uint32 {
	sum := crc32.Checksum(b, castagnoli)
	return (sum>>15 | sum<<17) + 0xa282ead8
}

// recordScan describes how far a record file is valid.
type recordScan struct {
	// end is the offset at which the valid records end.
	end int64
	// closed is true if the end-of-file marker of a write-ahead log directly follows the valid records.
	closed bool
	// partial is true if a recognizable part of another record directly follows the valid records.
	partial bool
	// validAfter is true if another valid record begins somewhere after the invalid data at offset end.
	validAfter bool
	// synced is the highest sync offset in the valid chunks after offset end.
	synced int64
}

// scanRecords reads a record file. fileNumber is the number of a write-ahead log, or zero for a manifest.
// If visit is not nil, it receives the first chunk's payload of each complete, valid record.
func scanRecords(r io.Reader, fileNumber uint32, visit func(start []byte)) (recordScan, error) {
	var scan recordScan
	var start []byte
	inRecord, stopped := false, false
	buffer := make([]byte, recordBlockBytes)
	for base := int64(0); ; base += recordBlockBytes {
		n, err := io.ReadFull(r, buffer)
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return scan, err
		}
		block := buffer[:n]
		for at := 0; at < n; {
			c, valid := parseChunk(block[at:], fileNumber)
			switch {
			case stopped && valid:
				scan.validAfter = scan.validAfter || c.first
				scan.synced = max(scan.synced, c.synced)
				at += c.bytes()
			case stopped:
				at++
			case valid && c.first != inRecord:
				if c.first && visit != nil {
					start = append(start[:0], block[at+c.headerBytes:at+c.bytes()]...)
				}
				at += c.bytes()
				if inRecord = !c.last; c.last {
					scan.end = base + int64(at)
					if visit != nil {
						visit(start)
					}
				}
			case n == recordBlockBytes && isPadding(block[at:]):
				if at = n; !inRecord {
					scan.end = base + recordBlockBytes
				}
			default:
				stopped = true
				scan.closed = !inRecord && fileNumber != 0 && c.fileNumber == fileNumber+1
				scan.partial = inRecord || c.fileNumber == fileNumber
			}
		}
		if n < recordBlockBytes {
			scan.partial = scan.partial || inRecord
			return scan, nil
		}
	}
}

// isPadding reports whether the rest of a block is the filler that is left when no chunk header fits.
func isPadding(rest []byte) bool {
	return len(rest) < manifestHeaderBytes ||
		len(rest) < walSyncHeaderBytes && !slices.ContainsFunc(rest, func(b byte) bool { return b != 0 })
}

// lastRecordStart returns the offset in b of the last record, or end-of-file marker, that begins there.
// b is the data of one write to a write-ahead log, which consists of whole chunks.
func lastRecordStart(b []byte, fileNumber uint32) (offset int, found bool) {
	for at := 0; at < len(b); {
		c, ok := parseChunkHeader(b[at:])
		if !ok || c.fileNumber != fileNumber && c.fileNumber != fileNumber+1 {
			break
		}
		if c.first {
			offset, found = at, true
		}
		at += c.bytes()
	}
	return offset, found
}

// parseOldestLiveWAL returns the number of the oldest write-ahead log that has not been flushed. b is the start of a
// manifest record, which is a list of tagged fields. Only the optional name of the comparer can precede the field
// with the log number.
func parseOldestLiveWAL(b []byte) (number uint64, found bool) {
	const tagComparer, tagOldestLiveWAL = 1, 2
	if len(b) > 1 && b[0] == tagComparer && 2+int(b[1]) <= len(b) {
		b = b[2+int(b[1]):]
	}
	if len(b) == 0 || b[0] != tagOldestLiveWAL {
		return 0, false
	}
	number, n := binary.Uvarint(b[1:])
	return number, n > 0
}
