package harness

import (
	"bytes"
	"io"
	"net"
	"strings"
)

// The handshake of a relayed connection names its origin, but the connection uses the links of the relay. The proxy in front of
// the relay therefore inserts relayMarker and the relay's name before that handshake, and the next proxy removes them.
const relayMarker = "VIA "

// greeting is the handshake of a dialing node. The format is defined in internal/transport: magic, version, and four short strings.
type greeting struct {
	raw          []byte
	dialer       string
	asksForRelay bool
}

func readGreeting(r io.Reader) (g greeting, err error) {
	magic := make([]byte, len(relayMarker))
	if _, err := io.ReadFull(r, magic); err != nil {
		return g, err
	}
	if string(magic) == relayMarker {
		relay, err := readShortString(r)
		if err == nil {
			g, err = readGreeting(r)
		}
		g.dialer = relay
		return g, err
	}
	raw := bytes.NewBuffer(magic)
	if _, err := io.CopyN(raw, r, 1); err != nil { // the version
		return g, err
	}
	var fields [4]string
	for i := range fields {
		if fields[i], err = readShortString(io.TeeReader(r, raw)); err != nil {
			return g, err
		}
	}
	return greeting{raw: raw.Bytes(), dialer: fields[1], asksForRelay: strings.HasPrefix(fields[3], "relay")}, nil
}

func readShortString(r io.Reader) (string, error) {
	var length [1]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return "", err
	}
	text := make([]byte, length[0])
	_, err := io.ReadFull(r, text)
	return string(text), err
}

func shortString(s string) string { return string([]byte{byte(len(s))}) + s }

// relayRequest is a connection to a relay, after its greeting. It inserts the marker after the name of the requested node.
type relayRequest struct {
	net.Conn
	relay  string
	marked io.Reader // nil before the first read
}

func (c *relayRequest) Read(p []byte) (int, error) {
	if c.marked == nil {
		target, err := readShortString(c.Conn)
		if err != nil {
			return 0, err
		}
		c.marked = io.MultiReader(strings.NewReader(shortString(target)+relayMarker+shortString(c.relay)), c.Conn)
	}
	return c.marked.Read(p)
}
