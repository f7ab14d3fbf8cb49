package oracle

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/oracle/codec"
)

// The JSON of a catalog can exceed a frame of the transport. The leader then keeps the reply for a while and sends a reference
// to it, and the client fetches it in pages. No format version is needed, because such a reply could not be sent before.
const (
	maxDirectReply = 64<<20 - 64
	replyPageBytes = 4 << 20
	// largeReplyMark starts a reference, and is followed by the reply's hash and length. No JSON starts with it.
	largeReplyMark     = 1
	maxLargeReplies    = 2
	largeReplyLifetime = time.Minute // since the last use
)

// largeReplies holds the replies that clients are fetching. Clients that get the same reply share it.
type largeReplies struct {
	mu     sync.Mutex
	list   []largeReply // oldest first
	expiry *time.Timer
}

type largeReply struct {
	hash uint64
	text []byte
}

// shorten takes the results of json.Marshal, and replaces a large text with a reference.
func (l *largeReplies) shorten(text []byte, err error) ([]byte, error) {
	if err != nil || len(text) <= maxDirectReply {
		return text, err
	}
	hash := xxhash.Sum64(text)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.use(hash) == nil {
		l.list = append(l.list, largeReply{hash, text})
		l.list = slices.Delete(l.list, 0, max(0, len(l.list)-maxLargeReplies))
	}
	return binary.AppendUvarint(binary.AppendUvarint([]byte{largeReplyMark}, hash), uint64(len(text))), nil
}

// use postpones the expiry, and returns a reply or nil. The caller must hold mu.
func (l *largeReplies) use(hash uint64) []byte {
	if l.expiry != nil {
		l.expiry.Stop()
	}
	l.expiry = time.AfterFunc(largeReplyLifetime, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.list = nil
	})
	for _, r := range l.list {
		if r.hash == hash {
			return r.text
		}
	}
	return nil
}

// handleReplyPage replies with the page at an offset, or with nothing if this replica does not have the reply.
func (s *Service) handleReplyPage(_ context.Context, req []byte) ([]byte, error) {
	l := &s.largeReplies
	d := codec.NewDecoder(req)
	hash, offset := d.Uvarint(), d.Uvarint()
	if err := d.Done(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	text := l.use(hash)
	text = text[min(offset, uint64(len(text))):]
	return slices.Clone(text[:min(replyPageBytes, len(text))]), nil
}

// callForLargeReply is like call for a method that only reads, and whose reply may be a reference.
func (c *Client) callForLargeReply(ctx context.Context, method uint16, req []byte) ([]byte, error) {
	for {
		reply, err := c.call(ctx, method, req)
		if err != nil || len(reply) == 0 || reply[0] != largeReplyMark {
			return reply, err
		}
		if text, err := c.fetchPages(ctx, reply[1:]); text != nil || err != nil {
			return text, err
		}
	}
}

// fetchPages returns nil if the reply has expired or the leader has changed.
func (c *Client) fetchPages(ctx context.Context, reference []byte) ([]byte, error) {
	d := codec.NewDecoder(reference)
	hash, length := d.Uvarint(), d.Uvarint()
	if err := d.Done(); err != nil {
		return nil, err
	}
	var pages [][]byte
	for offset := uint64(0); offset < length; {
		page, err := c.call(ctx, methodReplyPage, binary.AppendUvarint(binary.AppendUvarint(nil, hash), offset))
		if err != nil || len(page) == 0 {
			return nil, err
		}
		pages = append(pages, page)
		offset += uint64(len(page))
	}
	return slices.Concat(pages...), nil
}
