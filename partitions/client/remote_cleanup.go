package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/rpc"
)

const (
	maxCleanupSenders = 64          // concurrent cleanup RPCs per node
	maxCleanupBytes   = 8 << 20     // size of the queued cleanup requests per node
	cleanupTimeout    = time.Minute // how long a cleanup request is retried
)

// cleanupQueues holds the requests that free pinned states, cursors and row locks on other nodes. Each node has its own
// queue, so an unreachable node does not delay the others.
type cleanupQueues struct {
	mu     sync.Mutex                      // guards byNode and its queues
	byNode map[object.NodeID]*cleanupQueue // only queues that have a sender
}

type cleanupQueue struct {
	waiting []cleanupRequest
	bytes   int // total size of waiting
	senders int
}

type cleanupRequest struct {
	send     func(context.Context) (retry bool) // makes one attempt
	bytes    int                                // size of the message that send holds
	deadline time.Time                          // no attempt starts later
}

// size estimates the memory that a queued request uses.
func (r cleanupRequest) size() int { return 128 + r.bytes }

// CleanUp frees count resources on a node, without waiting for the network. It repeats free for up to cleanupTimeout until the
// node responds, so the request must be harmless if it arrives late or twice. See queueCleanup.
func (c *Client) CleanUp(node object.NodeID, count int, free func(context.Context, rpc.Service) error) {
	if c.IsLocal(node) {
		_ = free(c.Tasks.Context(), c.local) // nothing can be lost on the way
		return
	}
	const bytesPerResource = 32
	c.queueCleanup(node, cleanupTimeout, count*bytesPerResource, func(ctx context.Context) bool {
		err := free(ctx, c.At(node))
		return err != nil && ctx.Err() != nil || errors.Is(err, transport.ErrInterrupted) ||
			errors.Is(err, transport.ErrUnreachable) || errors.Is(err, transport.ErrOverloaded)
	})
}

// queueCleanup calls send in the background, and again for as long as it asks for a retry. It does not block. The
// request is dropped after timeout or if the node's queue is full, so the resource must also expire on its own.
func (c *Client) queueCleanup(node object.NodeID, timeout time.Duration, bytes int, send func(context.Context) (retry bool)) {
	if c.cleanups.push(node, cleanupRequest{send: send, bytes: bytes, deadline: c.cfg.Clock.Now().Add(timeout)}) {
		c.Tasks.Go(func() {
			for r, ok := c.cleanups.pop(node); ok; r, ok = c.cleanups.pop(node) {
				c.sendCleanup(r)
			}
		})
	}
}

func (c *Client) sendCleanup(r cleanupRequest) {
	var delay backoff.Exponential
	for c.Tasks.Context().Err() == nil && c.cfg.Clock.Now().Before(r.deadline) {
		ctx, cancel := context.WithTimeout(c.Tasks.Context(), CleanupAttemptTimeout)
		retry := r.send(ctx)
		cancel()
		if !retry || c.Tasks.sleepWithJitter(c.Tasks.Context(), delay.Next(10*time.Millisecond, CleanupAttemptTimeout)) != nil {
			return
		}
	}
}

// push queues a request unless the queue is full. If it returns true, the caller must start a sender, which calls pop
// until that returns false.
func (s *cleanupQueues) push(node object.NodeID, r cleanupRequest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.byNode[node]
	if q == nil {
		if s.byNode == nil {
			s.byNode = make(map[object.NodeID]*cleanupQueue)
		}
		q = &cleanupQueue{}
		s.byNode[node] = q
	}
	if q.bytes >= maxCleanupBytes {
		return false
	}
	q.waiting, q.bytes = append(q.waiting, r), q.bytes+r.size()
	if q.senders == maxCleanupSenders {
		return false
	}
	q.senders++
	return true
}

// pop returns the oldest request for a node. If there is none, it returns false and the sender must end.
func (s *cleanupQueues) pop(node object.NodeID) (cleanupRequest, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.byNode[node]
	if len(q.waiting) == 0 {
		q.senders--
		if q.senders == 0 {
			delete(s.byNode, node)
		}
		return cleanupRequest{}, false
	}
	r := q.waiting[0]
	q.waiting[0] = cleanupRequest{}
	q.waiting, q.bytes = q.waiting[1:], q.bytes-r.size()
	return r, true
}

// CleanupAttemptTimeout limits one attempt to free a resource on another node.
const CleanupAttemptTimeout = 2 * time.Second
