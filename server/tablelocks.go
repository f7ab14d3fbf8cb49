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

// methodClaimTables tells a node who is about to change tables, methodTableLocks asks what of that there is. On the
// wire: append only.
const (
	methodClaimTables uint16 = 0x030c
	methodTableLocks  uint16 = 0x030d
)

func (n *Node) serveTableLocks() {
	n.transport.Handle(methodClaimTables, func(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
		var claim tablelocks.Claim
		if err := format.Unmarshal(req, &claim); err != nil {
			return nil, err
		}
		if len(claim.Tables) == 0 {
			_ = n.cache.Refresh(ctx) // who has waited for the tables finds them changed; else its COMMIT fails
		}
		return json.Marshal(n.executor.ClaimTables(claim))
	})
	n.transport.Handle(methodTableLocks, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		return json.Marshal(n.tableLocks())
	})
}

func (n *Node) tableLocks() []status.Lock { return n.executor.TableLocks(n.cfg.Node) }

// claimTables tells all nodes who is about to change tables, and returns who uses them. A node that does not answer in time
// is left out: it may have ended.
func (n *Node) claimTables(ctx context.Context, claim tablelocks.Claim) (users []object.TransactionID) {
	req, err := json.Marshal(claim)
	if err != nil {
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, askTimeout)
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
			} else if answer, err := n.transport.Call(asking, node, methodClaimTables, req); err != nil || format.Unmarshal(answer, &list) != nil {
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
