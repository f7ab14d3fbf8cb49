package transport

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// A visit is a connection with one request frame, whose body is the method (2 bytes) and the request, and one response
// or error frame.
const (
	maxVisitBytes = 4 << 20
	visitTimeout  = 30 * time.Second
)

// Visit calls one of the Config.GuestMethods of the node at an address, on a connection of its own. Neither node needs
// to be in the other's member list or epoch. If to is empty, any node of the cluster may answer.
//
// With TLS, the handler can rely on the visitor's name only if that is a member's. To verify another name, it must
// visit that node in turn. The errors are those of Call. If either side rejects the other, the error matches both
// ErrUnreachable and *RejectedError.
func (t *Transport) Visit(ctx context.Context, to object.NodeID, address string, method uint16, req []byte) ([]byte, error) {
	conn, err := t.connect(ctx, t.dialDirectly, to, address, purposeVisit)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", address, ErrUnreachable, err)
	}
	defer conn.Close()
	for _, ctx := range []context.Context{ctx, t.ctx} {
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	}
	_ = conn.SetDeadline(time.Now().Add(visitTimeout))
	_, err = conn.Write(appendFrame(nil, frameRequest, 0, binary.BigEndian.AppendUint16(nil, method), req))
	var kind byte
	var body []byte
	if err == nil {
		kind, _, body, err = readFrame(bufio.NewReader(conn))
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w: %w", address, ErrInterrupted, cmp.Or(ctx.Err(), err))
	case kind == frameError:
		return nil, decodeError(cmp.Or(to, object.NodeID(address)), body)
	}
	return body, nil
}

// serveVisit answers the call of a visitor.
func (t *Transport) serveVisit(conn net.Conn, from object.NodeID) {
	ctx, cancel := context.WithTimeout(t.ctx, visitTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	r := bufio.NewReader(conn)
	kind, _, size, err := readFrameHeader(r)
	if err != nil || kind != frameRequest || size < 2 || size > maxVisitBytes {
		return
	}
	body, err := wire.ReadFull(r, nil, size)
	if err != nil {
		return
	}
	t.spawn(func() { // a visitor that gives up closes the connection
		_, _ = r.ReadByte()
		cancel()
	})
	var handle Handler
	number := binary.BigEndian.Uint16(body)
	if slices.Contains(t.cfg.GuestMethods, number) {
		handle = t.method(number).handle
	}
	answer, err := t.dispatch(ctx, from, number, handle, body[2:])
	if kind = frameResponse; err != nil {
		kind, answer = frameError, appendError(nil, err)
	}
	_, _ = conn.Write(appendFrame(nil, kind, 0, answer))
}
