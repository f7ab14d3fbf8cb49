package server

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/status"
)

// methodClaimTables announces that a transaction is about to run DDL on some tables. methodTableLocks requests a
// node's table locks. Method numbers are part of the wire format, so never change them.
const (
	methodClaimTables uint16 = 0x030c
	methodTableLocks  uint16 = 0x030d
)

func (n *Node) serveTableLocks() {
	n.transport.Handle(methodClaimTables, jsonHandler(func(ctx context.Context, claim tablelocks.Claim) ([]object.TransactionID, error) {
		if len(claim.Tables) == 0 {
			_ = n.cache.Refresh(ctx) // waiters must see the new schema, or their COMMIT would fail
		}
		return n.executor.ClaimTables(claim), nil
	}))
	n.transport.Handle(methodTableLocks, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		return json.Marshal(n.tableLocks())
	})
}

func (n *Node) tableLocks() []status.Lock { return n.executor.TableLocks(n.cfg.Node) }

// claimTables announces a table lock request to all nodes, and returns the transactions that are using the tables.
// A node that does not respond in time is ignored, because it may be down.
func (n *Node) claimTables(ctx context.Context, claim tablelocks.Claim) (users []object.TransactionID) {
	req, err := json.Marshal(claim)
	if err != nil {
		return nil
	}
	callCtx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
	defer cancel()
	var (
		all sync.WaitGroup
		mu  sync.Mutex
	)
	for _, node := range n.nodes() {
		all.Go(func() {
			var list []object.TransactionID
			if node == n.cfg.Node {
				list = n.executor.ClaimTables(claim)
			} else if answer, err := n.transport.Call(callCtx, node, methodClaimTables, req); err != nil || format.Unmarshal(answer, &list) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			users = append(users, list...)
		})
	}
	all.Wait()
	return users
}
