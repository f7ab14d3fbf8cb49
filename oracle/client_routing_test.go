package oracle

import (
	"context"
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/transport"
)

// routedTransport sends calls to the transports of other nodes.
type routedTransport struct {
	*memoryTransport
	self  object.NodeID
	nodes map[object.NodeID]*memoryTransport
}

func (r routedTransport) Node() object.NodeID { return r.self }

func (r routedTransport) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	if r.nodes[to] == nil {
		return nil, transport.ErrUnreachable
	}
	return r.nodes[to].Call(ctx, "a", method, req)
}

// A node returns after the oracle has left all nodes that held it. A node without a replica directs it to a leader that
// it has never heard of.
func TestClientFindsMovedOracle(t *testing.T) { bubble.Test(t, testClientFindsMovedOracle) }

func testClientFindsMovedOracle(t *testing.T) {
	nodes := map[object.NodeID]*memoryTransport{"returned": newTransport(), "bystander": newTransport(), "new": newTransport()}
	nodes["new"].Handle(methodBackupStatus, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		return []byte(`{"version": 7}`), nil
	})
	for _, c := range []struct {
		self          object.NodeID
		replicas, all []object.NodeID
	}{
		{"bystander", []object.NodeID{"new"}, nil},
		{"returned", []object.NodeID{"gone", "returned"}, []object.NodeID{"dead", "gone", "returned", "bystander"}},
	} {
		client, err := NewClient(ClientConfig{
			Transport: routedTransport{nodes[c.self], c.self, nodes},
			Nodes:     func() (replicas, all []object.NodeID) { return c.replicas, c.all },
		})
		if err != nil {
			t.Fatal(err)
		}
		client.SetLocal(nil)
		if err := client.RefreshBackupStatus(t.Context()); err != nil {
			t.Fatalf("%s: %v", c.self, err)
		}
		if _, down := client.OutageSince(); down || client.Leader() != "new" || client.BackupStatus().Version != 7 {
			t.Errorf("%s: outage %t, leader %q, status %+v", c.self, down, client.Leader(), client.BackupStatus())
		}
	}
}

func TestCacheNoticesRolledBackOracle(t *testing.T) { bubble.Test(t, testCacheNoticesRolledBackOracle) }

func testCacheNoticesRolledBackOracle(t *testing.T) {
	o := startOracle(t)
	ahead := *o.cache.Catalog()
	ahead.Version += 100
	o.cache.Seed(&ahead)
	if err := o.cache.Refresh(o.ctx()); !errors.Is(err, ErrRolledBack) {
		t.Errorf("got %v", err)
	}
}
