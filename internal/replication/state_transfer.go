package replication

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// The state transfer protocol copies the whole state of a replica over a stream. The request is the Raft group ID
// (4 bytes) and the minimum applied index (8 bytes).
//
// The response is a sequence of frames. Each frame has the body length (4 bytes), the body's CRC-32C (4 bytes), the
// kind (1 byte) and the body. The kinds are:
//
//   - frameState, which comes first: the applied index, the applied term, and the term history and the list of splits,
//     each with a length prefix. The last timestamp follows, unless it is 0.
//   - frameLeaderNote, if there is a note (see SetLeaderNote).
//   - frameKeys: pairs of a key and a value, each with a 4-byte length prefix.
//   - frameEnd, which ends a successful transfer: the number of keys.
//   - frameRejected, which ends a failed transfer: an error message.
const (
	frameState      byte = 1
	frameKeys       byte = 2
	frameEnd        byte = 3
	frameRejected   byte = 4
	frameLeaderNote byte = 5

	frameHead      = 4 + 4 + 1
	frameKeysBytes = 256 << 10 // a frameKeys frame is sent when it reaches this size
	frameMaxBytes  = 80 << 20

	// streamTimeout limits the time to read or write one frame.
	streamTimeout = 30 * time.Second
	// maxStateTransfers limits the number of concurrent outgoing state transfers of a node.
	maxStateTransfers = 2
)

// fetchState receives the state that a snapshot token refers to, and returns its applied index.
func fetchState(g *RaftGroup, t snapshotToken, into *storage.Replacement) (uint64, error) {
	if err := g.checkSpace(0); err != nil {
		return 0, err
	}
	conn, err := g.host.cfg.Network.DialStream(g.ctx, t.node, streamState)
	if err != nil {
		return 0, err
	}
	stop := context.AfterFunc(g.ctx, func() { _ = conn.Close() })
	defer stop()
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(streamTimeout))
	if _, err := conn.Write(encodeNumber(g.id, t.index)); err != nil {
		return 0, err
	}
	g.log.Info("receiving state transfer", "from", t.node, "index", t.index)
	started := time.Now()
	index, keys, err := receiveState(&spaceCheckedConn{Conn: conn, g: g}, t.index, into)
	if err == nil {
		g.log.Info("state transfer complete", "from", t.node, "index", index, "keys", keys, "took", time.Since(started))
		if space := g.host.cfg.Space; space != nil {
			space.TransferComplete(g.id)
		}
	}
	return index, err
}

// TransferSpace decides whether the disk has room for incoming state transfers.
type TransferSpace interface {
	// CheckTransfer is called before and during a transfer, with the bytes received so far. An error aborts the transfer.
	CheckTransfer(group object.RaftGroupID, received int64) error
	TransferComplete(group object.RaftGroupID)
}

func (g *RaftGroup) checkSpace(received int64) error {
	if g.host.cfg.Space == nil {
		return nil
	}
	return g.host.cfg.Space.CheckTransfer(g.id, received)
}

// spaceCheckedConn ends a state transfer that would fill the disk. The leader offers its snapshot again later.
type spaceCheckedConn struct {
	net.Conn
	g        *RaftGroup
	received int64
}

func (c *spaceCheckedConn) Read(p []byte) (int, error) {
	if err := c.g.checkSpace(c.received); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(p)
	c.received += int64(n)
	return n, err
}

func receiveState(conn net.Conn, atLeast uint64, into *storage.Replacement) (index, keys uint64, err error) {
	r := bufio.NewReaderSize(conn, 256<<10)
	var body []byte
	for first := true; ; first = false {
		_ = conn.SetDeadline(time.Now().Add(streamTimeout))
		var kind byte
		if kind, body, err = readStreamFrame(r, body); err != nil {
			return 0, 0, err
		}
		switch {
		case kind == frameRejected:
			return 0, 0, fmt.Errorf("state transfer rejected: %s", body)
		case first != (kind == frameState):
			return 0, 0, errMalformedMessage
		case kind == frameState:
			m := newMessageReader(body)
			index = m.Fixed64()
			term, terms, splits := m.Fixed64(), m.bytes32(), m.bytes32()
			if m.Len() > 0 {
				storeClock(into, hlc.Timestamp(m.Fixed64()))
			}
			if err := m.Done(); err != nil {
				return 0, 0, err
			}
			if index < atLeast {
				return 0, 0, fmt.Errorf("received state is at index %d, but at least %d is required", index, atLeast)
			}
			if _, err := decodeSplits(splits); err != nil || len(terms)%termRecordBytes != 0 || len(terms) > maxTermHistoryBytes {
				return 0, 0, errMalformedMessage
			}
			into.SetMeta(keyApplied, appendU64(nil, index, term))
			into.SetMeta(keyTerms, terms)
			into.SetMeta(keySplits, splits)
			into.SetMeta(keyReceived, appendU64(nil, index))
		case kind == frameLeaderNote:
			into.SetMeta(keyLeaderNote, slices.Clone(body))
		case kind == frameKeys:
			m := newMessageReader(body)
			for m.Len() > 0 {
				key, value := m.bytes32(), m.bytes32()
				if m.Err() != nil {
					return 0, 0, errMalformedMessage
				}
				if err := into.Add(key, value); err != nil {
					return 0, 0, err
				}
				keys++
			}
		case kind == frameEnd:
			m := newMessageReader(body)
			if sent := m.Fixed64(); m.Done() != nil || sent != keys {
				return 0, 0, fmt.Errorf("state transfer sent %d keys, but %d arrived", sent, keys)
			}
			return index, keys, nil
		default:
			return 0, 0, errMalformedMessage
		}
	}
}

// readStreamFrame reads a frame into buf, if that is large enough.
func readStreamFrame(r io.Reader, buf []byte) (kind byte, body []byte, err error) {
	var head [frameHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, buf, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > frameMaxBytes {
		return 0, buf, fmt.Errorf("%w: frame of %d bytes", errMalformedMessage, n)
	}
	if buf, err = wire.ReadFull(r, buf, int(n)); err != nil {
		return 0, nil, err
	}
	if crc32.Checksum(buf, castagnoli) != binary.BigEndian.Uint32(head[4:]) {
		return 0, buf, fmt.Errorf("%w: frame checksum mismatch", errMalformedMessage)
	}
	return head[8], buf, nil
}

// streamWriter writes frames with a deadline for each.
type streamWriter struct {
	conn net.Conn
	head [frameHead]byte
	pace func(bytes int) error // if not nil, it is called before each frame of keys
}

func (w *streamWriter) write(kind byte, body []byte) error {
	if w.pace != nil && kind == frameKeys {
		if err := w.pace(len(body)); err != nil {
			return err
		}
	}
	_ = w.conn.SetDeadline(time.Now().Add(streamTimeout))
	binary.BigEndian.PutUint32(w.head[:], uint32(len(body)))
	binary.BigEndian.PutUint32(w.head[4:], crc32.Checksum(body, castagnoli))
	w.head[8] = kind
	if _, err := w.conn.Write(w.head[:]); err != nil {
		return err
	}
	_, err := w.conn.Write(body)
	return err
}

// serveState handles a state transfer request.
func (h *Host) serveState(ctx context.Context, from object.NodeID, conn net.Conn) {
	defer conn.Close()
	stop := context.AfterFunc(h.ctx, func() { _ = conn.Close() })
	defer stop()
	if !h.enter() {
		return
	}
	defer h.running.Done()
	w := &streamWriter{conn: conn}
	if err := h.sendState(ctx, conn, w, from); err != nil {
		h.log.Warn("could not send state transfer", "to", from, "error", err)
		_ = w.write(frameRejected, []byte(err.Error()))
	}
}

func (h *Host) sendState(ctx context.Context, conn net.Conn, w *streamWriter, from object.NodeID) error {
	_ = conn.SetDeadline(time.Now().Add(streamTimeout))
	var ask [12]byte
	if _, err := io.ReadFull(conn, ask[:]); err != nil {
		return err
	}
	select {
	case h.transferSlots <- struct{}{}:
		defer func() { <-h.transferSlots }()
	default:
		return errors.New("too many concurrent state transfers")
	}
	id, index := object.RaftGroupID(binary.BigEndian.Uint32(ask[:])), binary.BigEndian.Uint64(ask[4:])
	g := h.RaftGroup(id)
	if g == nil {
		return fmt.Errorf("no replica of Raft group %d is on this node", id)
	}
	waiting, cancel := context.WithTimeout(ctx, streamTimeout/2)
	defer cancel()
	if err := g.WaitApplied(waiting, index); err != nil {
		return fmt.Errorf("could not reach index %d: %w", index, err)
	}
	g.stateSwap.RLock()
	snap, err := g.space.Snapshot()
	g.stateSwap.RUnlock()
	if err != nil {
		return err
	}
	defer snap.Close()
	g.log.Info("sending state transfer", "to", from)
	if !slices.ContainsFunc(g.voters(), func(m MemberID) bool { return m.Node() == from }) {
		w.pace = func(bytes int) error { return h.transferPacer.wait(h.ctx, bytes) }
	}
	return sendSnapshot(w, snap)
}

func sendSnapshot(w *streamWriter, snap *storage.Snapshot) error {
	index, term, err := readApplied(snap)
	if err != nil {
		return err
	}
	terms, _, err := snap.Meta(keyTerms)
	if err != nil {
		return err
	}
	splits, _, err := snap.Meta(keySplits)
	if err != nil {
		return err
	}
	clock, err := readClock(snap)
	if err != nil {
		return err
	}
	head := appendBytes32(appendBytes32(appendU64(nil, index, term), terms), splits)
	if clock != 0 {
		head = appendU64(head, uint64(clock))
	}
	if err := w.write(frameState, head); err != nil {
		return err
	}
	note, found, err := snap.Meta(keyLeaderNote)
	if err == nil && found {
		err = w.write(frameLeaderNote, note)
	}
	if err != nil {
		return err
	}
	keys := uint64(0)
	body := make([]byte, 0, frameKeysBytes+4096)
	err = snap.ForEach(func(key, value []byte) error {
		keys++
		if body = appendBytes32(appendBytes32(body, key), value); len(body) < inject.Shrink(inject.RaftLog, frameKeysBytes, 1024) {
			return nil
		}
		full := body
		body = body[:0]
		return w.write(frameKeys, full)
	})
	if err != nil {
		return err
	}
	if len(body) > 0 {
		if err := w.write(frameKeys, body); err != nil {
			return err
		}
	}
	return w.write(frameEnd, appendU64(nil, keys))
}
