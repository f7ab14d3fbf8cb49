package snapshot_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/service"
)

// No lost message leaves a state pinned until Config.PinIdle.
func TestLostMessagesLeaveNoPins(t *testing.T) {
	for _, test := range []struct {
		name      string
		method    uint16
		delivered bool
	}{
		{"pin reply", rpc.MethodPin, true},
		{"release request", rpc.MethodRelease, false},
		{"release reply", rpc.MethodRelease, true},
		{"unpin request", rpc.MethodUnpin, false},
	} {
		bubble.Run(t, test.name, func(t *testing.T) {
			n := NewClusterOf(t, service.New, 1, 2, func(c *service.Config) { c.PinIdle = time.Hour })[0]
			var calls atomic.Int32
			c := ClientThrough(t, n, test.method, func(deliver func() ([]byte, error)) ([]byte, error) {
				if calls.Add(1) > 1 {
					return deliver()
				}
				if test.delivered {
					_, _ = deliver()
				}
				return nil, transport.ErrInterrupted
			})
			open := MustSnapshot(t, n.Client, 1, 2)
			MustSnapshot(t, c, 1, 2).Close()
			poll.Until(t, "only the open snapshot to have pins", func() bool { return n.Pins() == 2 })
			ValuesIn(t, open, 1)
		})
	}
}
