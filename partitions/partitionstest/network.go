package partitionstest

import (
	"context"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// DroppingNetwork passes the calls of one method through a function, which may lose the request or the reply.
type DroppingNetwork struct {
	rpc.Network
	Method uint16
	Around func(deliver func() ([]byte, error)) ([]byte, error)
}

func (DroppingNetwork) Node() object.NodeID { return "remote" }

func (DroppingNetwork) Handle(uint16, func(context.Context, object.NodeID, []byte) ([]byte, error)) {}

func (n DroppingNetwork) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	deliver := func() ([]byte, error) { return n.Network.Call(ctx, to, method, req) }
	if method == n.Method {
		return n.Around(deliver)
	}
	return deliver()
}

// ClientThrough returns a client that has no replicas and reaches n through a DroppingNetwork.
func ClientThrough[S Replicas](t *testing.T, n *Node[S], method uint16, around func(func() ([]byte, error)) ([]byte, error)) *partitions.Client {
	t.Helper()
	c, err := partitions.NewClient(client.Config{
		Incarnation: 1, LeaderTimeout: time.Minute, Replicas: func(object.PartitionID) []object.NodeID { return []object.NodeID{n.ID} },
	}, DroppingNetwork{Network: n.Transport, Method: method, Around: around}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// AnsweringNetwork answers every call with an empty reply.
type AnsweringNetwork struct{ rpc.Network }

func (AnsweringNetwork) Call(context.Context, object.NodeID, uint16, []byte) ([]byte, error) {
	return nil, nil
}

// WithoutHandlers lets a second client use a node's transport.
type WithoutHandlers struct{ rpc.Network }

func (WithoutHandlers) Handle(uint16, func(context.Context, object.NodeID, []byte) ([]byte, error)) {}
