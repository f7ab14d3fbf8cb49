package replication

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
)

// MemberID identifies a member of a Raft group, which is a node together with one particular data directory. A node
// that loses its data directory has forgotten its acknowledgements and votes, so it rejoins as a different member.
//
// A founding member's ID is its node name. A replacement's ID also contains a generation and the data directory ID.
// For example, "n3@2.DIRID" is the second member on node n3.
type MemberID string

// Successor returns the ID of the member that replaces m and uses the data directory with the given ID.
func (m MemberID) Successor(dirID string) MemberID {
	return MemberID(fmt.Sprintf("%s@%d.%s", m.Node(), m.Generation()+1, dirID))
}

// Node returns the member's node.
func (m MemberID) Node() object.NodeID {
	node, _, _ := strings.Cut(string(m), "@")
	return object.NodeID(node)
}

// Generation returns 1 for a founding member and one more for each replacement. It returns 0 for an empty ID.
func (m MemberID) Generation() uint64 {
	_, rest, replaced := strings.Cut(string(m), "@")
	if !replaced {
		return uint64(min(len(m), 1))
	}
	number, _, _ := strings.Cut(rest, ".")
	n, _ := strconv.ParseUint(number, 10, 32)
	return n
}

// DataDirID returns the ID of the member's data directory. It is empty for a founding member.
func (m MemberID) DataDirID() string {
	_, rest, _ := strings.Cut(string(m), "@")
	_, dirID, _ := strings.Cut(rest, ".")
	return dirID
}

func (m MemberID) isFounder() bool { return !strings.Contains(string(m), "@") }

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

// errOtherMember is returned if a message is addressed to a different member than the one that received it.
var errOtherMember = errors.New("message is for another member")

// parseMessageHeader decodes the header of a message from node, and verifies that it is addressed to self.
func parseMessageHeader(node object.NodeID, self MemberID, b []byte) (group object.RaftGroupID, from MemberID, rest []byte, err error) {
	r := newMessageReader(b)
	number := r.Fixed32()
	from, to := MemberID(node), MemberID(self.Node())
	if number&memberIDsBit != 0 {
		from, to = MemberID(r.bytes32()), MemberID(r.bytes32())
	}
	switch {
	case r.Err() != nil || from.Node() != node:
		return 0, "", nil, errMalformedMessage
	case to != self:
		return 0, "", nil, fmt.Errorf("%w, %q: this is %q", errOtherMember, to, self)
	}
	return object.RaftGroupID(number &^ memberIDsBit), from, r.Rest(), nil
}
