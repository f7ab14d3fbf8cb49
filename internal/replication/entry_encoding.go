package replication

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/s2"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// The first byte of a log entry's data is its kind. These values are stored on disk, so never renumber them.
const (
	// entryCommands is followed by the number of proposals. Each proposal is a command count and then, for each
	// command, the state machine ID, the length and the bytes. All numbers are uvarints. A proposal with several
	// commands is a single-entry commit.
	entryCommands   byte = 1
	entryChecksum   byte = 2 // followed by the ID of the state machine to hash (uvarint)
	entryCompressed byte = 3 // an entryCommands entry, compressed as one S2 block
	// entryBackgroundChecksum is like entryChecksum, but the checksum is computed at a limited rate.
	entryBackgroundChecksum byte = 4
	entrySplit              byte = 5 // followed by a splitEntry, as JSON
	// entryStamped is followed by the leader's timestamp (8 bytes), and then by an entryCommands or entryCompressed entry. If
	// nothing follows, the entry only advances the clock.
	entryStamped byte = 6
	// entryLeaderNote is followed by the proposer's term (8 bytes) and the note.
	entryLeaderNote byte = 7
)

const stampBytes = 1 + 8

// cutStamp returns the timestamp of a log entry's data, or 0 if it has none, and the rest of the data.
func cutStamp(data []byte) (hlc.Timestamp, []byte) {
	if len(data) < stampBytes || data[0] != entryStamped {
		return 0, data
	}
	return min(hlc.Timestamp(binary.BigEndian.Uint64(data[1:])), hlc.Max), data[stampBytes:]
}

// appendStamp appends the header of an entryStamped entry, unless t is 0.
func appendStamp(dst []byte, t hlc.Timestamp) []byte {
	if t == 0 {
		return dst
	}
	return binary.BigEndian.AppendUint64(append(dst, entryStamped), uint64(t))
}

// entryKind returns the kind of a log entry, or 0 for the entries that Raft itself appends.
func entryKind(l *raft.Log) byte {
	if l.Type != raft.LogCommand || len(l.Data) == 0 {
		return 0
	}
	return l.Data[0]
}

// maxEntryCommands limits the counts that the decoder accepts, which bounds its allocations.
const maxEntryCommands = 1 << 20

var errEntry = errors.New("could not decode log entry")

// commandOverhead is the maximum number of bytes that encoding adds to a command.
const commandOverhead = 3 * binary.MaxVarintLen32

// appendCommandsHeader appends the header of an entryCommands entry with count proposals.
func appendCommandsHeader(dst []byte, count int) []byte {
	return binary.AppendUvarint(append(dst, entryCommands), uint64(count))
}

// appendProposal appends the commands of one proposal.
func appendProposal(dst []byte, commands []AddressedCommand) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(commands)))
	for _, c := range commands {
		dst = binary.AppendUvarint(dst, uint64(c.To))
		dst = append(binary.AppendUvarint(dst, uint64(len(c.Command))), c.Command...)
	}
	return dst
}

// Log entries between these sizes are compressed, because every replica writes them twice and the leader sends them
// to each follower. Smaller entries gain little, and compressing a larger one would block the log for too long.
const minCompressBytes, maxCompressBytes = 32 << 10, 2 << 20

// compressEntry compresses an entryCommands entry if its size is in range and compression saves at least an eighth.
// Otherwise it returns data unchanged.
func compressEntry(data []byte) []byte {
	if len(data) < minCompressBytes || len(data) > maxCompressBytes {
		return data
	}
	buf := compressionBuffers.Get().(*[]byte)
	defer compressionBuffers.Put(buf)
	*buf = slices.Grow((*buf)[:0], s2.MaxEncodedLen(len(data)))
	block := s2.Encode((*buf)[:cap(*buf)], data)
	if len(block) > len(data)-len(data)/8 {
		return data
	}
	return append(append(make([]byte, 0, 1+len(block)), entryCompressed), block...)
}

var compressionBuffers = sync.Pool{New: func() any { return new([]byte) }}

// compressionSavings returns the number of bytes that compression removed from a log entry.
func compressionSavings(l *raft.Log) int {
	_, data := cutStamp(l.Data)
	if l.Type != raft.LogCommand || len(data) == 0 || data[0] != entryCompressed {
		return 0
	}
	n, _ := s2.DecodedLen(data[1:]) // an error is reported when the entry is applied
	return max(min(n, maxCompressBytes)-len(data), 0)
}

// decompressEntry is the inverse of compressEntry.
func decompressEntry(data []byte) ([]byte, error) {
	if len(data) == 0 || data[0] != entryCompressed {
		return data, nil
	}
	if n, err := s2.DecodedLen(data[1:]); err != nil || n > maxCompressBytes {
		return nil, fmt.Errorf("%w: invalid uncompressed size", errEntry)
	}
	data, err := s2.Decode(nil, data[1:])
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errEntry, err)
	}
	return data, nil
}

// appendChecksumEntry encodes a log entry that requests a checksum.
func appendChecksumEntry(dst []byte, kind byte, of object.StateMachineID) []byte {
	return binary.AppendUvarint(append(dst, kind), uint64(of))
}

// decodeCommands appends the commands of a log entry to dst, and the command count of each proposal to sizes. The
// commands may share memory with data.
func decodeCommands(dst []AddressedCommand, sizes []int, data []byte) ([]AddressedCommand, []int, error) {
	_, data = cutStamp(data)
	data, err := decompressEntry(data)
	if err != nil {
		return dst, sizes, err
	}
	if len(data) == 0 || data[0] != entryCommands {
		return dst, sizes, fmt.Errorf("%w: not a command entry", errEntry)
	}
	r := wire.NewReader(data[1:], errEntry)
	for range r.CountAtMost(maxEntryCommands) {
		n := r.CountAtMost(maxEntryCommands)
		if n == 0 {
			r.Reject("proposal has no commands")
		}
		for range n {
			dst = append(dst, AddressedCommand{object.StateMachineID(r.Uvarint32()), r.Bytes()})
		}
		sizes = append(sizes, n)
		if r.Err() != nil {
			return dst, sizes, r.Err()
		}
	}
	return dst, sizes, r.Done()
}

// decodeChecksum decodes a log entry that requests a checksum.
func decodeChecksum(data []byte) (object.StateMachineID, error) {
	r := wire.NewReader(data[1:], errEntry)
	id := object.StateMachineID(r.Uvarint32())
	return id, r.Done()
}
