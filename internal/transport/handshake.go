package transport

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// In the handshake, the dialing side sends the magic, the version and four strings: the cluster name, its own node
// name, the target node name and the purpose. Each string has a one-byte length prefix. The other side replies with
// one string, which is empty to accept the connection and otherwise is the reason for rejecting it.
//
// The version is the lowest format version that the caller accepts; see version.go. The layout of the handshake must
// be the same in all versions, so that nodes of different versions can report the mismatch.
const (
	handshakeMagic   = "SSMR"
	handshakeTimeout = 5 * time.Second

	purposeCalls = "calls"
	purposeVisit = "visit"

	notMemberRejection = "the caller is not in this node's member list"
)

type handshakeRequest struct {
	versions format.Range // the zero value means all supported versions
	cluster  string
	from     object.NodeID
	to       object.NodeID
	purpose  string
}

func (h handshakeRequest) write(w io.Writer) error {
	h.versions = cmp.Or(h.versions, format.Supported())
	b := append([]byte(handshakeMagic), byte(h.versions.Min))
	for _, s := range []string{h.cluster, string(h.from), string(h.to), joinVersions(h.purpose, h.versions)} {
		if len(s) > 255 {
			return fmt.Errorf("handshake: %q is longer than 255 bytes", s)
		}
		b = append(b, byte(len(s)))
		b = append(b, s...)
	}
	_, err := w.Write(b)
	return err
}

func readHandshake(r io.Reader) (handshakeRequest, error) {
	var h handshakeRequest
	var head [len(handshakeMagic) + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return h, err
	}
	if string(head[:len(handshakeMagic)]) != handshakeMagic {
		return h, errors.New("not a connection from an ssmr node")
	}
	var fields [4]string
	for i := range fields {
		s, err := readShortString(r)
		if err != nil {
			return h, err
		}
		fields[i] = s
	}
	h = handshakeRequest{cluster: fields[0], from: object.NodeID(fields[1]), to: object.NodeID(fields[2])}
	h.purpose, h.versions = splitVersions(fields[3], int(head[len(handshakeMagic)]))
	return h, nil
}

func readShortString(r io.Reader) (string, error) {
	var n [1]byte
	if _, err := io.ReadFull(r, n[:]); err != nil {
		return "", err
	}
	b := make([]byte, n[0])
	_, err := io.ReadFull(r, b)
	return string(b), err
}

func writeShortString(w io.Writer, s string) error {
	if len(s) > 255 {
		s = s[:255]
	}
	_, err := w.Write(append([]byte{byte(len(s))}, s...))
	return err
}

// RejectedError reports that a node was reached, but that one side of the connection did not accept the other.
type RejectedError struct {
	Reason string
}

// Error returns the reason.
func (e *RejectedError) Error() string { return "rejected: " + e.Reason }

// clientHandshake performs the dialing side of the handshake.
func clientHandshake(conn net.Conn, h handshakeRequest) error {
	_ = conn.SetDeadline(time.Now().Add(handshakeTimeout))
	defer func() { _ = conn.SetDeadline(time.Time{}) }()
	unsent := h.write(conn)
	rejection, err := readShortString(conn) // even after a failed write, because the peer may have sent a reason
	if err != nil {
		return errors.Join(err, unsent)
	}
	if strings.ContainsRune(rejection, 0) {
		return errors.New("the address is not a cluster port")
	} else if rejection != "" {
		return &RejectedError{Reason: rejection}
	}
	return nil
}

// A frame consists of the length of the rest of the frame (4 bytes), the kind (1 byte), the call ID (8 bytes) and
// the body.
const (
	frameHeader   = 4 + 1 + 8
	maxFrameBytes = 64 << 20

	frameRequest  byte = 1 // body: method (2), timeout in microseconds or 0 (8), request
	frameResponse byte = 2 // body: the response
	frameError    byte = 3 // body: see appendError
	frameCancel   byte = 4 // no body

	frameRequestMore byte = 5 // like frameRequest, and another request of the same round follows
	frameClock       byte = 6 // no body; the call ID is the sender's hlc.Timestamp
)

func appendFrame(dst []byte, kind byte, id uint64, parts ...[]byte) []byte {
	n := 1 + 8
	for _, p := range parts {
		n += len(p)
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(n))
	dst = append(dst, kind)
	dst = binary.BigEndian.AppendUint64(dst, id)
	for _, p := range parts {
		dst = append(dst, p...)
	}
	return dst
}

// readFrame reads one frame; the body is freshly allocated.
func readFrame(r *bufio.Reader) (kind byte, id uint64, body []byte, err error) {
	kind, id, size, err := readFrameHeader(r)
	if err == nil {
		body, err = wire.ReadFull(r, nil, size)
	}
	return kind, id, body, err
}

// readFrameHeader reads a frame's header, and returns its kind, call ID and body size.
func readFrameHeader(r *bufio.Reader) (kind byte, id uint64, size int, err error) {
	var head [frameHeader]byte
	if _, err = io.ReadFull(r, head[:]); err != nil {
		return 0, 0, 0, err
	}
	n := binary.BigEndian.Uint32(head[:4])
	if n < 1+8 || n > maxFrameBytes {
		return 0, 0, 0, fmt.Errorf("invalid frame length %d", n)
	}
	return head[4], binary.BigEndian.Uint64(head[5:]), int(n - (1 + 8)), nil
}
