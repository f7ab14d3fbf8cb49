package oracle

import (
	"context"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// TestHeartbeatOvertakesFirstClaim lets a transaction's first claim complete after the oracle has answered that it does not know
// the transaction, and before that answer arrives.
func TestHeartbeatOvertakesFirstClaim(t *testing.T) { bubble.Test(t, testHeartbeatOvertakesFirstClaim) }

func testHeartbeatOvertakesFirstClaim(t *testing.T) {
	txn, transport := new(CatalogTxn), newTransport()
	transport.Handle(methodRenew, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		txn.claimed.Store(true)
		return []byte{0}, nil
	})
	client, err := NewClient(ClientConfig{Transport: transport, Nodes: onlyNodeA})
	if err != nil {
		t.Fatal(err)
	}
	c := &Cache{client: client, ctx: t.Context()}
	if c.renewCatalogTxns([]*CatalogTxn{txn}); txn.expired.Load() {
		t.Error("a heartbeat from before the first claim has aborted the transaction")
	}
	if c.renewCatalogTxns([]*CatalogTxn{txn}); !txn.expired.Load() {
		t.Error("a transaction that the oracle has forgotten after its claim is still alive")
	}
}
