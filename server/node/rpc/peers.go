package rpc

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/server/cluster/membership"
)

const (
	// QueryTimeout limits how long a question to all nodes waits for one of them.
	QueryTimeout = time.Second
	// ElectionRetryTimeout limits how long requests are retried while waiting for a leader to be elected.
	ElectionRetryTimeout  = 3 * time.Second
	ElectionRetryInterval = 100 * time.Millisecond
)

// Peers is a node's connection to the members of its cluster. It is safe for concurrent use.
type Peers struct {
	Transport *transport.Transport
	Members   *membership.List

	provided sync.Map // method number -> the function given to Provide
}

// Self returns the name of this node.
func (p *Peers) Self() object.NodeID { return p.Transport.Node() }

// Serve registers the handler of a method whose request and response are JSON.
func Serve[Request, Response any](p *Peers, method uint16, handle func(context.Context, Request) (Response, error)) {
	p.Transport.Handle(method, func(ctx context.Context, _ object.NodeID, message []byte) ([]byte, error) {
		var req Request
		if err := format.Unmarshal(message, &req); err != nil {
			return nil, err
		}
		response, err := handle(ctx, req)
		if err != nil {
			return nil, err
		}
		return json.Marshal(response)
	})
}

// Provide serves a method that has no request. If the response is a slice, Gather can collect it from all nodes.
func Provide[Response any](p *Peers, method uint16, get func() Response) {
	p.provided.Store(method, get)
	p.Transport.Handle(method, func(context.Context, object.NodeID, []byte) ([]byte, error) { return json.Marshal(get()) })
}

// Call calls a method whose request and response are JSON. req is nil if the method has no request.
func Call[Response any](ctx context.Context, p *Peers, node object.NodeID, method uint16, req any) (response Response, err error) {
	var message []byte
	if req != nil {
		if message, err = json.Marshal(req); err != nil {
			return response, err
		}
	}
	if message, err = p.Transport.Call(ctx, node, method, message); err == nil {
		err = format.Unmarshal(message, &response)
	}
	return response, err
}

// CallAll calls a method on all other nodes concurrently, and calls own for this node. It returns the rows in node
// order, without those of the nodes that do not respond within QueryTimeout. Unless visit is nil, CallAll passes it each
// row in that order, with the row's node.
func CallAll[Row any](ctx context.Context, p *Peers, method uint16, req any, own func() []Row, visit func(*Row, object.NodeID)) []Row {
	rows, _ := CallEach(ctx, p, method, req, own, visit)
	return rows
}

// CallEach is like CallAll, and also returns the nodes that have not responded.
func CallEach[Row any](ctx context.Context, p *Peers, method uint16, req any, own func() []Row, visit func(*Row, object.NodeID)) (_ []Row, silent []object.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	nodes := p.Members.Names()
	lists, errs := make([][]Row, len(nodes)), make([]error, len(nodes))
	var all sync.WaitGroup
	for i, node := range nodes {
		all.Go(func() {
			if node == p.Self() {
				lists[i] = own()
			} else if lists[i], errs[i] = Call[[]Row](ctx, p, node, method, req); errs[i] != nil {
				lists[i] = nil
			}
		})
	}
	all.Wait()
	for i, node := range nodes {
		if errs[i] != nil {
			silent = append(silent, node)
		}
		for k := 0; visit != nil && k < len(lists[i]); k++ {
			visit(&lists[i][k], node)
		}
	}
	return slices.Concat(lists...), silent
}

// Gather is CallAll for a method that the nodes provide with the response type []Row. A node that has not provided the
// method yet contributes no rows. The error is that of ctx.
func Gather[Row any](ctx context.Context, p *Peers, method uint16, visit func(*Row, object.NodeID)) ([]Row, error) {
	own := func() []Row { return nil }
	if provided, ok := p.provided.Load(method); ok {
		own = provided.(func() []Row)
	}
	rows := CallAll(ctx, p, method, nil, own, visit)
	return rows, ctx.Err()
}
