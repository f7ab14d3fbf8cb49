package oracle

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/state"
)

// Frame kinds of the update stream. A frame consists of a four-byte length, a kind byte and the payload. The values
// are part of the wire format, so add new ones only at the end.
const (
	frameHello     byte = iota + 1 // sent to the leader; carries the subscriber's catalog version
	frameUpdates                   // carries location updates
	frameCatalog                   // carries a state.CatalogDelta
	frameHeartbeat                 // carries the oracle's logical clock
	frameNotLeader                 // ends the stream; carries the leader's name
	frameTimestamp                 // precedes frameCatalog; carries the leader's hlc.Timestamp, unless that is 0
	framePiece                     // carries a piece of the next frameCatalog; needs format.LargeCatalogs
)

// Flags in the encoding of a LocationUpdate. They are part of the wire format, so add new ones only at the end.
const (
	updateReleased byte = 1 << iota
	updatePinnedAtHome
)

const (
	maxStreamFrame     = 32 << 20
	maxUnsplitItems    = 32 // the items of a delta that is sent without pieces
	updatesPerFrame    = 1024
	streamWriteTimeout = 10 * time.Second // a subscriber that blocks a write this long is disconnected
)

func writeStreamFrame(conn net.Conn, kind byte, payload []byte) error {
	b := make([]byte, 5, 5+len(payload))
	binary.BigEndian.PutUint32(b, uint32(1+len(payload)))
	b[4] = kind
	_ = conn.SetWriteDeadline(time.Now().Add(streamWriteTimeout))
	_, err := conn.Write(append(b, payload...))
	return err
}

func readStreamFrame(r *bufio.Reader) (kind byte, payload []byte, err error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n < 1 || n > maxStreamFrame {
		return 0, nil, fmt.Errorf("%w: invalid frame length %d", codec.ErrMalformed, n)
	}
	payload, err = wire.ReadFull(r, nil, int(n-1))
	return head[4], payload, err
}

func appendUpdates(dst []byte, updates []state.LocationUpdate) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(updates)))
	for _, u := range updates {
		dst = codec.AppendLocation(wire.AppendBytes(dst, u.ID), u.Location)
		var flags byte
		if u.Released {
			flags |= updateReleased
		}
		if u.PinnedAtHome {
			flags |= updatePinnedAtHome
		}
		dst = append(dst, flags)
	}
	return dst
}

func decodeUpdates(b []byte) ([]state.LocationUpdate, error) {
	d := codec.NewDecoder(b)
	updates := make([]state.LocationUpdate, d.ItemCount())
	for i := range updates {
		updates[i] = state.LocationUpdate{ID: d.ID(), Location: d.Location()}
		flags := d.Byte()
		updates[i].Released, updates[i].PinnedAtHome = flags&updateReleased != 0, flags&updatePinnedAtHome != 0
	}
	return updates, d.Done()
}

// subscription tracks the updates that have been sent to one subscriber.
type subscription struct {
	position    uint64            // position of the next update in the feed
	sentCatalog *catalog.Snapshot // the subscriber's catalog; nil if it needs the full catalog
}

// readHello reads the first frame of a subscriber, and returns its catalog version.
func readHello(conn net.Conn) (uint64, error) {
	_ = conn.SetReadDeadline(time.Now().Add(streamWriteTimeout))
	kind, payload, err := readStreamFrame(bufio.NewReaderSize(conn, 64))
	if err != nil || kind != frameHello || len(payload) != 8 {
		return 0, cmp.Or(err, codec.ErrMalformed)
	}
	return binary.BigEndian.Uint64(payload), nil
}

// serveUpdates streams updates to a subscriber while this replica is the leader. A slow subscriber may miss
// location updates, but never catalog changes.
func (s *Service) serveUpdates(ctx context.Context, from object.NodeID, conn net.Conn) {
	defer conn.Close()
	if !s.trackStream() {
		return
	}
	defer s.running.Done()
	stop := context.AfterFunc(s.ctx, func() { _ = conn.Close() })
	defer stop()
	sub := &subscription{}
	version, err := readHello(conn)
	if err != nil {
		return
	}
	if snap := s.machine.Snapshot(); snap.Version == version {
		sub.sentCatalog = snap
	} else {
		sub.sentCatalog = s.machine.OldSnapshot(version)
	}
	sub.position = s.machine.Updates().Position()
	heartbeat := time.NewTicker(s.cfg.Heartbeat)
	defer heartbeat.Stop()
	for {
		if role := s.group.Role(); !role.Leading {
			_ = writeStreamFrame(conn, frameNotLeader, []byte(role.Leader))
			return
		}
		changed := s.machine.Updates().Changed()
		if err := s.sendUpdates(conn, sub); err != nil {
			return
		}
		select {
		case <-changed:
		case <-heartbeat.C:
			if err := writeStreamFrame(conn, frameHeartbeat, binary.AppendUvarint(nil, s.machine.Clock())); err != nil {
				return
			}
		case <-ctx.Done():
			return
		case <-s.ctx.Done():
			return
		}
	}
}

// sendUpdates writes all pending updates to a subscriber. The catalog is sent first, because a location update may
// refer to a new table.
func (s *Service) sendUpdates(conn net.Conn, sub *subscription) error {
	if snap := s.machine.Snapshot(); sub.sentCatalog != snap {
		if sub.sentCatalog == nil || sub.sentCatalog.Version != snap.Version {
			if err := s.sendCatalog(conn, sub.sentCatalog, snap); err != nil {
				return err
			}
		}
		sub.sentCatalog = snap
	}
	for {
		updates, next, missed := s.machine.Updates().Since(sub.position, updatesPerFrame, nil)
		if missed {
			s.logger.Debug("slow subscriber missed location updates")
		}
		sub.position = next
		if len(updates) == 0 {
			return nil
		}
		if err := writeStreamFrame(conn, frameUpdates, appendUpdates(nil, updates)); err != nil {
			return err
		}
	}
}

// sendCatalog writes the delta from old, which may be nil, to snap.
func (s *Service) sendCatalog(conn net.Conn, old, snap *catalog.Snapshot) error {
	write := func(kind byte, d *state.CatalogDelta) error {
		text, err := json.Marshal(d)
		if err != nil {
			return err
		}
		return writeStreamFrame(conn, kind, text)
	}
	d := state.DiffCatalogs(old, snap)
	if d.Len() > maxUnsplitItems && snap.Cluster.Has(format.LargeCatalogs) {
		for piece := range d.Pieces() {
			if err := write(framePiece, piece); err != nil {
				return err
			}
		}
		d = d.Header()
	}
	if now := transport.ClockOf(s.cfg.Transport).Latest(); now != 0 { // writes with the new catalog must follow it
		if err := writeStreamFrame(conn, frameTimestamp, binary.AppendUvarint(nil, uint64(now))); err != nil {
			return err
		}
	}
	return write(frameCatalog, d)
}

// errNotLeader ends a subscription to a replica that is not the leader.
var errNotLeader = errors.New("oracle: replica is not the leader")

// errCatalogGap means that a delta is not based on this node's catalog version. It ends the subscription, and the
// next subscription resynchronizes the catalog.
var errCatalogGap = errors.New("oracle: missed a catalog change")

// receive reads and applies the update stream until it fails. silence is the maximum time between two frames.
func (c *Cache) receive(ctx context.Context, conn net.Conn, silence time.Duration) error {
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	c.shareLocalCatalog()
	hello := binary.BigEndian.AppendUint64(nil, c.Catalog().Version)
	if err := writeStreamFrame(conn, frameHello, hello); err != nil {
		return err
	}
	r := bufio.NewReaderSize(conn, 64<<10)
	var pieces []*state.CatalogDelta
	for {
		_ = conn.SetReadDeadline(time.Now().Add(silence))
		kind, payload, err := readStreamFrame(r)
		if err != nil {
			return err
		}
		switch kind {
		case frameUpdates:
			updates, err := decodeUpdates(payload)
			if err != nil {
				return err
			}
			c.applyUpdates(updates)
		case frameTimestamp:
			now, _ := binary.Uvarint(payload)
			transport.ClockOf(c.client.cfg.Transport).Observe(hlc.Timestamp(now))
		case framePiece:
			d, err := state.DecodeDelta(payload)
			if err != nil {
				return err
			}
			pieces = append(pieces, d)
			continue // the catalog is not current until the header has arrived
		case frameCatalog:
			d, err := state.DecodeDelta(payload)
			if err == nil {
				err = c.applyCatalogDelta(d.Join(pieces))
			}
			if err != nil {
				return err
			}
			pieces = nil
		case frameNotLeader:
			c.client.setLeader(object.NodeID(payload))
			return errNotLeader
		}
		// Only the leader vouches for the catalog. An isolated node still gets frameNotLeader from its own replica.
		c.noteUpdate()
	}
}
