package oracle

import (
	"bytes"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// A reply that exceeds a frame of the transport arrives in pages.
func TestLargeReply(t *testing.T) { bubble.Test(t, testLargeReply) }

func testLargeReply(t *testing.T) {
	o := startOracle(t)
	want := bytes.Repeat([]byte("catalog"), maxDirectReply/7+1)
	reference, _ := o.service.largeReplies.shorten(want, nil)
	if got, err := o.cache.client.fetchPages(o.ctx(), reference[1:]); err != nil || !bytes.Equal(got, want) {
		t.Errorf("fetched %d bytes and %v, want the %d bytes of the reply", len(got), err, len(want))
	}
	if got, err := o.cache.client.fetchPages(o.ctx(), []byte{1, 1}); got != nil || err != nil {
		t.Errorf("fetching an unknown reply returned %d bytes and %v, want nothing", len(got), err)
	}
}
