package replication

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// RPC methods on the cluster port. The numbers are part of the wire format, so never change them.
const (
	methodAppend      uint16 = 0x0401
	methodVote        uint16 = 0x0402
	methodPreVote     uint16 = 0x0403
	methodInstall     uint16 = 0x0404
	methodTimeoutNow  uint16 = 0x0405
	methodChecksum    uint16 = 0x0406
	methodReadIndex   uint16 = 0x0407
	methodCommitted   uint16 = 0x0408
	methodConflict    uint16 = 0x0409
	streamState              = "ssmr.state"
	raftProtocol             = raft.ProtocolVersionMax
	maxEntriesPerCall        = 1 << 12
)

// A message consists of the Raft group ID followed by fixed-size big-endian numbers. The connection identifies the
// sending node.

var errMalformedMessage = errors.New("malformed replication message")

// messageReader decodes a message.
type messageReader struct{ wire.Reader }

func newMessageReader(b []byte) messageReader {
	return messageReader{wire.NewReader(b, errMalformedMessage)}
}

// bytes32 is the inverse of appendBytes32.
func (r *messageReader) bytes32() []byte { return r.Take(uint64(r.Fixed32())) }

// appendBytes32 appends the length of b in 4 bytes, followed by b.
func appendBytes32(dst, b []byte) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(b))), b...)
}

func appendU64(dst []byte, values ...uint64) []byte {
	for _, v := range values {
		dst = binary.BigEndian.AppendUint64(dst, v)
	}
	return dst
}

func bitIf(b bool, bit byte) byte {
	if b {
		return bit
	}
	return 0
}

func rpcHeader(from MemberID) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raftProtocol, ID: []byte(from), Addr: []byte(from)}
}

// groupOf returns the Raft group ID at the start of a message, and the rest of the message.
func groupOf(b []byte) (object.RaftGroupID, []byte, error) {
	if len(b) < 4 {
		return 0, nil, errMalformedMessage
	}
	return object.RaftGroupID(binary.BigEndian.Uint32(b)), b[4:], nil
}

func startMessage(group object.RaftGroupID, size int) []byte {
	return binary.BigEndian.AppendUint32(make([]byte, 0, 4+size), uint32(group))
}

// encodeNumber encodes a request that consists of one number: the term of TimeoutNow, or the index of a checksum or of a
// state transfer.
func encodeNumber(group object.RaftGroupID, n uint64) []byte {
	return appendU64(startMessage(group, 8), n)
}

// encodeReadIndexRequest encodes the request of methodReadIndex. The reply has 8 bytes for each Raft group.
func encodeReadIndexRequest(groups []object.RaftGroupID, granting bool) []byte {
	b := append(make([]byte, 0, 1+4*len(groups)), bitIf(granting, 1))
	for _, g := range groups {
		b = binary.BigEndian.AppendUint32(b, uint32(g))
	}
	return b
}

// encodeChecksumReply encodes the reply of methodChecksum. A replica that has no checksum replies with a zero byte instead.
func encodeChecksumReply(sum Checksum) []byte {
	return appendU64([]byte{1}, sum.Index, sum.Hash, sum.Keys, sum.Bytes)
}

// encodeAppend encodes an AppendEntries request with as many entries as fit in limit bytes, but at least one. It
// truncates req.Entries accordingly, so that Raft continues after the last entry that was sent.
func encodeAppend(group object.RaftGroupID, req *raft.AppendEntriesRequest, limit int) ([]byte, error) {
	size := 36
	for i, l := range req.Entries {
		n := len(l.Data) + len(l.Extensions) + 32
		if i > 0 && size+n > limit {
			req.Entries = req.Entries[:i]
			break
		}
		size += n
	}
	b := startMessage(group, size)
	b = appendU64(b, req.Term, req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex)
	b = binary.BigEndian.AppendUint32(b, uint32(len(req.Entries)))
	for i, l := range req.Entries {
		if l.Index != req.PrevLogEntry+1+uint64(i) {
			return nil, fmt.Errorf("log entries to send are not contiguous: found %d, expected %d", l.Index, req.PrevLogEntry+1+uint64(i))
		}
		at := len(b)
		b = append(b, 0, 0, 0, 0)
		b = appendLog(b, l)
		binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-4))
	}
	return b, nil
}

func decodeAppend(from MemberID, b []byte) (*raft.AppendEntriesRequest, error) {
	r := newMessageReader(b)
	req := &raft.AppendEntriesRequest{
		RPCHeader: rpcHeader(from),
		Term:      r.Fixed64(), PrevLogEntry: r.Fixed64(), PrevLogTerm: r.Fixed64(), LeaderCommitIndex: r.Fixed64(),
	}
	count := r.Fixed32()
	if count > maxEntriesPerCall {
		return nil, errMalformedMessage
	}
	if count > 0 {
		req.Entries = make([]*raft.Log, 0, min(int(count), len(b)/8+1))
	}
	for i := range count {
		l := new(raft.Log)
		text := r.bytes32()
		if r.Err() != nil {
			return nil, errMalformedMessage
		}
		if err := decodeLog(l, req.PrevLogEntry+1+uint64(i), text); err != nil {
			return nil, fmt.Errorf("%w: %v", errMalformedMessage, err)
		}
		req.Entries = append(req.Entries, l)
	}
	return req, r.Done()
}

const (
	flagSuccess byte = 1 << iota
	flagNoBackoff
)

// encodeAppendAnswer encodes an AppendEntries response. promise is how long the follower will not vote for another
// node, or 0 if it makes no promise.
func encodeAppendAnswer(resp *raft.AppendEntriesResponse, promise time.Duration) []byte {
	b := make([]byte, 0, 25)
	b = appendU64(b, resp.Term, resp.LastLog, uint64(promise.Microseconds()))
	return append(b, bitIf(resp.Success, flagSuccess)|bitIf(resp.NoRetryBackoff, flagNoBackoff))
}

func decodeAppendAnswer(from MemberID, b []byte, resp *raft.AppendEntriesResponse) (promise time.Duration, err error) {
	r := newMessageReader(b)
	resp.RPCHeader = rpcHeader(from)
	resp.Term, resp.LastLog = r.Fixed64(), r.Fixed64()
	promise = time.Duration(r.Fixed64()) * time.Microsecond
	flags := r.Byte()
	resp.Success = flags&flagSuccess != 0
	resp.NoRetryBackoff = flags&flagNoBackoff != 0
	return promise, r.Done()
}

// encodeVote encodes a RequestVote or RequestPreVote request.
func encodeVote(group object.RaftGroupID, term, lastIndex, lastTerm uint64, transfer bool) []byte {
	b := appendU64(startMessage(group, 25), term, lastIndex, lastTerm)
	return append(b, bitIf(transfer, 1))
}

func decodeVote(b []byte) (term, lastIndex, lastTerm uint64, transfer bool, err error) {
	r := newMessageReader(b)
	term, lastIndex, lastTerm = r.Fixed64(), r.Fixed64(), r.Fixed64()
	transfer = r.Byte() != 0
	return term, lastIndex, lastTerm, transfer, r.Done()
}

func encodeVoteAnswer(term uint64, granted bool) []byte {
	return append(appendU64(make([]byte, 0, 9), term), bitIf(granted, 1))
}

func decodeVoteAnswer(b []byte) (term uint64, granted bool, err error) {
	r := newMessageReader(b)
	term = r.Fixed64()
	granted = r.Byte() != 0
	return term, granted, r.Done()
}

func encodeInstall(group object.RaftGroupID, req *raft.InstallSnapshotRequest, token []byte) []byte {
	b := startMessage(group, 64+len(req.Configuration)+len(token))
	b = append(b, byte(req.SnapshotVersion))
	b = appendU64(b, req.Term, req.LastLogIndex, req.LastLogTerm, req.ConfigurationIndex)
	b = appendBytes32(b, req.Configuration)
	return appendBytes32(b, token)
}

func decodeInstall(from MemberID, b []byte) (req *raft.InstallSnapshotRequest, token []byte, err error) {
	r := newMessageReader(b)
	req = &raft.InstallSnapshotRequest{
		RPCHeader: rpcHeader(from), SnapshotVersion: raft.SnapshotVersion(r.Byte()),
		Term: r.Fixed64(), LastLogIndex: r.Fixed64(), LastLogTerm: r.Fixed64(), ConfigurationIndex: r.Fixed64(),
	}
	req.Configuration = r.bytes32()
	token = r.bytes32()
	req.Size = int64(len(token))
	return req, token, r.Done()
}
