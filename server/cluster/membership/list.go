package membership

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/object"
)

// List is a node's copy of the cluster record. It may be stale. It is safe for concurrent use.
type List struct {
	self    object.NodeID
	current atomic.Pointer[listVersion]
	changed broadcast.Signal

	mu       sync.Mutex // serializes changes and the calls of the watchers
	watchers []func()
}

// listVersion is an immutable state of a List.
type listVersion struct {
	record *catalog.Cluster
	// moved holds the addresses that members have announced, and that the record does not have yet.
	moved map[object.NodeID]string
}

// NewList returns the list of the node self. The caller must not modify the record afterwards.
func NewList(self object.NodeID, record *catalog.Cluster) *List {
	l := &List{self: self}
	l.current.Store(&listVersion{record: record})
	return l
}

// Record returns the cluster record. The caller must not modify it.
func (l *List) Record() *catalog.Cluster { return l.current.Load().record }

// Names returns the names of the members in ascending order.
func (l *List) Names() []object.NodeID { return l.Record().Members() }

// Peers returns the names of the other members in ascending order.
func (l *List) Peers() []object.NodeID {
	return slices.DeleteFunc(l.Names(), func(name object.NodeID) bool { return name == l.self })
}

// Addresses returns the cluster address of each node. The address of a removed node is empty.
func (l *List) Addresses() map[object.NodeID]string {
	v := l.current.Load()
	out := make(map[object.NodeID]string, len(v.record.Nodes))
	for _, n := range v.record.Nodes {
		if out[n.Name] = n.Address; n.State == catalog.NodeRemoved {
			out[n.Name] = ""
		}
	}
	maps.Copy(out, v.moved)
	return out
}

// Adopt replaces the record if next has a higher revision, and reports whether it did. The caller must not modify
// next afterwards.
func (l *List) Adopt(next *catalog.Cluster) bool {
	return l.Reset(next, func(old *catalog.Cluster) bool { return next.Revision > old.Revision })
}

// Reset is like Adopt, but replaces the record if the callback returns true for it.
func (l *List) Reset(next *catalog.Cluster, replaces func(old *catalog.Cluster) bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.current.Load()
	if !replaces(old.record) {
		return false
	}
	moved := maps.Clone(old.moved)
	maps.DeleteFunc(moved, func(name object.NodeID, _ string) bool {
		was, is := Member(old.record, name), Member(next, name)
		return is == nil || is.Address != was.Address || is.Generation != was.Generation
	})
	l.publish(&listVersion{record: next, moved: moved})
	return true
}

// Move notes that a member has announced an address. The address overrides the member's record until that changes.
// The cluster may need the member for the majority that records its new address.
func (l *List) Move(name object.NodeID, address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := *l.current.Load()
	if Member(next.record, name) == nil || address == "" || l.Addresses()[name] == address {
		return
	}
	moved := map[object.NodeID]string{}
	maps.Copy(moved, next.moved)
	moved[name], next.moved = address, moved
	l.publish(&next)
}

// publish installs a new version. The caller holds mu.
func (l *List) publish(v *listVersion) {
	l.current.Store(v)
	for _, f := range l.watchers {
		f()
	}
	l.changed.Wake()
}

// Watch calls f now, and after each change before the method that made the change returns. f must not block or change
// the list.
func (l *List) Watch(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watchers = append(l.watchers, f)
	f()
}

// ForEachPeer runs f on its own goroutine for each current and future peer. It cancels the context of f when the peer
// is removed. It returns after ctx has ended and all calls of f have returned.
func (l *List) ForEachPeer(ctx context.Context, f func(ctx context.Context, peer object.NodeID)) {
	var running sync.WaitGroup
	defer running.Wait()
	cancels := make(map[object.NodeID]context.CancelFunc)
	for {
		changed, peers := l.changed.Wait(), l.Peers()
		for peer, cancel := range cancels {
			if !slices.Contains(peers, peer) {
				cancel()
				delete(cancels, peer)
			}
		}
		for _, peer := range peers {
			if cancels[peer] == nil {
				peerCtx, cancel := context.WithCancel(ctx)
				cancels[peer] = cancel
				running.Go(func() { f(peerCtx, peer) })
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
