package partitions

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
)

// If a node is frozen or its network drops packets, RPCs to it hang long after another leader has been elected. The
// client therefore pings a node while RPCs to it are in flight. If a ping times out, those RPCs are canceled, and
// new ones fail immediately until the node responds again.
const (
	pingInterval = 500 * time.Millisecond
	pingTimeout  = 2 * time.Second
	// monitorIdleTimeout is how long a node is monitored after the last RPC to it.
	monitorIdleTimeout = 10 * time.Second
)

// peerMonitor pings one node and cancels the RPCs to it if it stops responding.
type peerMonitor struct {
	c    *Client
	node object.NodeID

	mu           sync.Mutex // guards the fields below
	calls        int        // number of RPCs in flight
	last         time.Time  // when an RPC last started or ended
	running      bool       // the ping goroutine is running
	unresponsive bool       // the last ping timed out
	alive        context.Context
	cancelCalls  context.CancelFunc // cancels alive, and with it all in-flight RPCs
}

func (c *Client) monitorFor(node object.NodeID) *peerMonitor {
	c.mu.RLock()
	w := c.peerMonitors[node]
	c.mu.RUnlock()
	if w != nil {
		return w
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if w = c.peerMonitors[node]; w == nil {
		w = &peerMonitor{c: c, node: node}
		w.alive, w.cancelCalls = context.WithCancel(context.Background())
		c.peerMonitors[node] = w
	}
	return w
}

// call is like Network.Call, but fails if the node stops responding to pings. The error is transport.ErrInterrupted
// if the node may have executed the request.
func (c *Client) call(ctx context.Context, node object.NodeID, method uint16, request []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil { // encoding stops early if ctx ends, so request may be incomplete
		return nil, err
	}
	if node == "" {
		return nil, &transport.NotLeader{}
	}
	if err := c.delegations.revokeBefore(ctx, node, method); err != nil {
		return nil, err
	}
	if node == c.node || c.closingContext.Err() != nil && ctx.Value(shutdownFlushKey{}) != nil {
		return c.network.Call(ctx, node, method, request)
	}
	w := c.monitorFor(node)
	alive, err := w.enter()
	if err != nil {
		return nil, err
	}
	defer w.leave()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(alive, cancel)
	defer stop()
	answer, err := c.network.Call(ctx, node, method, request)
	if err != nil && alive.Err() != nil {
		return nil, fmt.Errorf("node %s does not answer: %w", node, transport.ErrInterrupted)
	}
	return answer, err
}

func (w *peerMonitor) enter() (context.Context, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last = time.Now()
	if !w.running && w.c.startBackground(w.run) {
		w.running = true
	}
	if w.unresponsive {
		return nil, fmt.Errorf("node %s does not answer: %w", w.node, transport.ErrUnreachable)
	}
	w.calls++
	return w.alive, nil
}

func (w *peerMonitor) leave() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.calls--
	w.last = time.Now()
}

// run pings the node until the monitor has been idle for monitorIdleTimeout or the client is closed.
func (w *peerMonitor) run() {
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()
	for {
		select {
		case <-w.c.closing:
			w.mu.Lock()
			w.running = false
			w.cancelCalls()
			w.mu.Unlock()
			return
		case <-ticker.C:
		}
		w.mu.Lock()
		if w.calls == 0 && time.Since(w.last) > monitorIdleTimeout {
			w.running, w.unresponsive = false, false
			w.mu.Unlock()
			return
		}
		needed := w.calls > 0 || w.unresponsive
		w.mu.Unlock()
		if needed {
			w.recordPing(w.ping())
		}
	}
}

// ping returns false only if the ping times out. A network error counts as a response, because RPCs then fail on
// their own instead of hanging.
func (w *peerMonitor) ping() bool {
	ctx, cancel := context.WithTimeout(context.Background(), pingTimeout)
	defer cancel()
	stop := context.AfterFunc(w.c.closingContext, cancel)
	defer stop()
	_, err := w.c.network.Call(ctx, w.node, methodPing, nil)
	return err == nil || ctx.Err() == nil
}

func (w *peerMonitor) recordPing(answers bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unresponsive == answers {
		if answers {
			w.c.cfg.Logger.Debug("node is responding again", "peer", w.node)
		} else {
			w.c.cfg.Logger.Debug("node is not responding; canceling calls to it", "peer", w.node, "calls", w.calls)
		}
	}
	if w.unresponsive = !answers; w.unresponsive {
		w.cancelCalls()
		w.alive, w.cancelCalls = context.WithCancel(context.Background())
	}
}
