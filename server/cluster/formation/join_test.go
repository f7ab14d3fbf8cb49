package formation

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/ssmr/ssmr/internal/transport"
)

func TestJoinFailureNamesTheLikelyCause(t *testing.T) {
	unreachable := func(err error) error { return fmt.Errorf("%w: %w", transport.ErrUnreachable, err) }
	for _, test := range []struct {
		err    error
		hasTLS bool
		suffix string
	}{
		{unreachable(&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}), true, "--cluster-listen or cluster.nodes)"},
		{unreachable(&net.OpError{Op: "read", Err: syscall.ECONNRESET}), false, "needs one in --tls-dir)"},
		{unreachable(io.EOF), false, "needs one in --tls-dir)"},
		{unreachable(errors.New("TLS: unknown authority")), true, "from the same authority)"},
		{&transport.RemoteError{Node: "n1", Message: "no leader"}, false, "no leader"}, // the address was right
	} {
		if got := explainJoinFailure(test.err, test.hasTLS).Error(); !strings.HasSuffix(got, test.suffix) {
			t.Errorf("got %q, want the suffix %q", got, test.suffix)
		}
	}
}
