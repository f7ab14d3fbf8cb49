package transport

import (
	"slices"
	"strings"
)

// An epoch separates nodes that have the same cluster name, node names and certificates, but not the same history. For
// example, it separates a cluster that was rebuilt from a minority of its nodes from the nodes that were left behind.
// A connection belongs to the epoch of the node that dialed it. A node serves no streams to another epoch, and only
// the methods in Config.CrossEpochMethods. For any other method the caller gets ErrUnreachable.

// epochSeparator precedes the epoch in the purpose of a handshake, whose layout cannot gain a field. The empty epoch
// is omitted.
const epochSeparator = "@"

func joinEpoch(purpose, epoch string) string {
	if epoch == "" {
		return purpose
	}
	return purpose + epochSeparator + epoch
}

func splitEpoch(text string) (purpose, epoch string) {
	purpose, epoch, _ = strings.Cut(text, epochSeparator)
	return purpose, epoch
}

// SetEpoch changes this node's epoch. If the epoch differs from the current one, all connections are closed.
func (t *Transport) SetEpoch(epoch string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.epoch == epoch {
		return
	}
	t.epoch = epoch
	for conn := range t.open {
		_ = conn.Close()
	}
}

// methodFor returns the handler of a method for a caller in the given epoch. The handler is nil if there is none.
func (t *Transport) methodFor(number uint16, epoch string) registeredMethod {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if epoch != t.epoch && !slices.Contains(t.cfg.CrossEpochMethods, number) {
		return registeredMethod{}
	}
	return t.methods[number]
}
