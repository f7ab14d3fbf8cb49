package replication

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
)

// MemberID identifies a member of a Raft group, which is one replica in one data directory of a node. A node that loses
// its data directory or deletes a replica has forgotten its acknowledgements and votes, so it rejoins as a different
// member.
//
// A founding member's ID is its node name. A node's later data directories add a generation and the data directory
// ID, and later replicas add the replica ID. For example, "n3@2.DIRID#7" is replica 7 in the second data directory of
// node n3.
type MemberID string

// NewMemberID returns the ID of a replica in a data directory. The generation of a node's first data directory is 1.
func NewMemberID(node object.NodeID, generation uint64, dirID string, replica uint64) MemberID {
	id := string(node)
	if generation > 1 {
		id += fmt.Sprintf("@%d.%s", generation, dirID)
	}
	if replica > 0 {
		id += fmt.Sprintf("#%d", replica)
	}
	return MemberID(id)
}

// Node returns the member's node.
func (m MemberID) Node() object.NodeID {
	if i := strings.IndexAny(string(m), "@#"); i >= 0 {
		return object.NodeID(m[:i])
	}
	return object.NodeID(m)
}

// Generation returns 1 for a node's first data directory and one more for each replacement. It returns 0 for an empty ID.
func (m MemberID) Generation() uint64 {
	_, rest, replaced := strings.Cut(string(m), "@")
	if !replaced {
		return uint64(min(len(m), 1))
	}
	number, _, _ := strings.Cut(rest, ".")
	n, _ := strconv.ParseUint(number, 10, 32)
	return n
}

// ReplicaID returns the member's replica ID. A later replica of a Raft group on the same node has a higher one.
func (m MemberID) ReplicaID() uint64 {
	_, number, _ := strings.Cut(string(m), "#")
	n, _ := strconv.ParseUint(number, 10, 64)
	return n
}

func (m MemberID) isFounder() bool { return m == MemberID(m.Node()) }

// memberIDsBit is set in a message's Raft group ID if the member IDs of the sender and recipient follow. Messages
// between founding members omit them, because the node names are sufficient.
const memberIDsBit = 1 << 31

// addMemberIDs inserts the member IDs of the sender and recipient into a message, unless both are founding members.
func addMemberIDs(b []byte, from, to MemberID) []byte {
	if from.isFounder() && to.isFounder() {
		return b
	}
	out := make([]byte, 0, len(b)+len(from)+len(to)+8)
	out = binary.BigEndian.AppendUint32(out, binary.BigEndian.Uint32(b)|memberIDsBit)
	out = appendBytes32(appendBytes32(out, []byte(from)), []byte(to))
	return append(out, b[4:]...)
}

// messageHeader identifies the Raft group, the sender and the recipient of a message.
type messageHeader struct {
	group    object.RaftGroupID
	from, to MemberID
}

// parseMessageHeader decodes the header of a message that node self has received from the node sender.
func parseMessageHeader(sender, self object.NodeID, b []byte) (h messageHeader, rest []byte, err error) {
	r := newMessageReader(b)
	number := r.Fixed32()
	h = messageHeader{group: object.RaftGroupID(number &^ memberIDsBit), from: MemberID(sender), to: MemberID(self)}
	if number&memberIDsBit != 0 {
		h.from, h.to = MemberID(r.bytes32()), MemberID(r.bytes32())
	}
	if r.Err() != nil || h.from.Node() != sender {
		return h, nil, errMalformedMessage
	}
	return h, r.Rest(), nil
}

// errNoMember is returned for a message to a member that does not run on the receiving node. It may not have been
// started yet, or may have been replaced or deleted.
var errNoMember = fmt.Errorf("the member is not on this node: %w", &transport.NotLeader{})
