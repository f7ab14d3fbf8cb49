package cluster

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
)

// The handshake: the dialing side sends magic, version and four strings (each
// with one byte of length): cluster, own node, the node it means to reach, and
// the purpose. The other side answers with one string: empty for yes, else the
// reason of its refusal.
//
// The version is format.Version. The layout of the handshake must be the same in all versions,
// so that nodes of different versions can report the mismatch.
const (
	handshakeMagic   = "SSMR"
	handshakeVersion = byte(format.Version)
	handshakeTimeout = 5 * time.Second

	purposeCalls = "calls"
)

type hello struct {
	version byte // set by readHello; write always sends handshakeVersion
	cluster string
	from    object.NodeID
	to      object.NodeID
	purpose string
}

func (h hello) write(w io.Writer) error {
	b := append([]byte(handshakeMagic), handshakeVersion)
	for _, s := range []string{h.cluster, string(h.from), string(h.to), h.purpose} {
		if len(s) > 255 {
			return fmt.Errorf("handshake: %q is longer than 255 bytes", s)
		}
		b = append(b, byte(len(s)))
		b = append(b, s...)
	}
	_, err := w.Write(b)
	return err
}

func readHello(r io.Reader) (hello, error) {
	var h hello
	var head [len(handshakeMagic) + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return h, err
	}
	if string(head[:len(handshakeMagic)]) != handshakeMagic {
		return h, errors.New("not a connection of an ssmr node")
	}
	var fields [4]string
	for i := range fields {
		s, err := readShort(r)
		if err != nil {
			return h, err
		}
		fields[i] = s
	}
	h = hello{version: head[len(handshakeMagic)], cluster: fields[0], from: object.NodeID(fields[1]), to: object.NodeID(fields[2]), purpose: fields[3]}
	return h, nil
}

func readShort(r io.Reader) (string, error) {
	var n [1]byte
	if _, err := io.ReadFull(r, n[:]); err != nil {
		return "", err
	}
	b := make([]byte, n[0])
	_, err := io.ReadFull(r, b)
	return string(b), err
}

func writeShort(w io.Writer, s string) error {
	if len(s) > 255 {
		s = s[:255]
	}
	_, err := w.Write(append([]byte{byte(len(s))}, s...))
	return err
}

// refusedError is the answer of a node that rejects the handshake.
type refusedError struct {
	node   object.NodeID
	reason string
}

func (e *refusedError) Error() string { return fmt.Sprintf("refused by %s: %s", e.node, e.reason) }

// greet does the dialing side's part on a new connection.
func greet(conn net.Conn, h hello) error {
	_ = conn.SetDeadline(time.Now().Add(handshakeTimeout))
	defer conn.SetDeadline(time.Time{})
	unsent := h.write(conn)
	refusal, err := readShort(conn) // also where the other side has closed already: it has said why
	if err != nil {
		return errors.Join(err, unsent)
	}
	if refusal != "" {
		return &refusedError{node: h.to, reason: refusal}
	}
	return nil
}

// A frame is 4 bytes of length (of what follows), 1 byte of type, 8 bytes of
// call id, and a body.
const (
	frameHeader   = 4 + 1 + 8
	maxFrameBytes = 64 << 20

	frameRequest  byte = 1 // body: method (2), timeout in microseconds or 0 (8), request
	frameResponse byte = 2 // body: answer
	frameError    byte = 3 // body: appendError
	frameCancel   byte = 4 // no body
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
	kind, id, size, err := readHead(r)
	if err == nil {
		body, err = readBody(r, size)
	}
	return kind, id, body, err
}

// readHead reads what comes before the body of a frame, and the body's size.
func readHead(r *bufio.Reader) (kind byte, id uint64, size int, err error) {
	var head [frameHeader]byte
	if _, err = io.ReadFull(r, head[:]); err != nil {
		return 0, 0, 0, err
	}
	n := binary.BigEndian.Uint32(head[:4])
	if n < 1+8 || n > maxFrameBytes {
		return 0, 0, 0, fmt.Errorf("frame of %d bytes", n)
	}
	return head[4], binary.BigEndian.Uint64(head[5:]), int(n - (1 + 8)), nil
}

// readBody reads n bytes. Memory grows with those that arrive, so a length that is a lie
// costs nothing.
func readBody(r io.Reader, n int) ([]byte, error) {
	body := make([]byte, min(n, 1<<20))
	for got := 0; ; {
		if _, err := io.ReadFull(r, body[got:]); err != nil || len(body) == n {
			return body, err
		}
		got = len(body)
		grown := make([]byte, min(n, 2*got))
		copy(grown, body)
		body = grown
	}
}
