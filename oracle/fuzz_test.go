package oracle

import (
	"context"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// FuzzCalls sends arbitrary requests to the oracle's RPC handlers.
func FuzzCalls(f *testing.F) {
	o := startOracle(f)
	for method := range o.transport.handlers {
		f.Add(method, []byte("{}"))
	}
	f.Add(methodLocate, (&locateRequest{confirm: true, ids: []object.ID{"a", "b"}}).append(nil))
	f.Add(methodMove, appendMoveRequest(nil, &catalog.MoveRequest{To: 1, IDs: []object.ID{"a"}}))
	f.Add(methodAssign, appendAssignRequest(nil, []catalog.LocationAssignment{{ID: "a", Partition: 3, Origin: someone("x")}}))
	f.Fuzz(func(t *testing.T, method uint16, req []byte) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
		defer cancel()
		_, _ = o.transport.Call(ctx, "a", method, req)
	})
}
