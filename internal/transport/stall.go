package transport

import "github.com/ssmr/ssmr/internal/object"

// stalledRejection is the reason with which a stalled node rejects handshakes. Peers compare the text, so never change it.
const stalledRejection = "the disk of the called node has stalled"

// SetStalled disconnects this node from all other nodes because its disk has stalled, or lets it connect again. Calls
// in flight fail with ErrInterrupted and new ones with ErrUnreachable, in both directions. The node can still call itself.
func (t *Transport) SetStalled(stalled bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stalled = stalled; stalled {
		for conn := range t.open {
			_ = conn.Close()
		}
	}
}

// IsStalled reports whether a node has called SetStalled(true). For a peer, the answer dates from the last time that a
// call had to connect to it.
func (t *Transport) IsStalled(node object.NodeID) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if node == t.cfg.Node {
		return t.stalled
	}
	p := t.peers[node]
	return p != nil && p.stalled.Load()
}
