package replication

import (
	"math"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// A forged message must not advance a Raft group to the maximum term, after which no leader could be elected.
func TestImplausibleMessagesAreRejected(t *testing.T) {
	bubble.Test(t, testImplausibleMessagesAreRejected)
}

func testImplausibleMessagesAreRejected(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	c.add("x 1")
	f := c.follower()
	id := f.group.ID()
	other := c.leader().node
	appended, err := encodeAppend(id, &raft.AppendEntriesRequest{Term: math.MaxUint64}, maxAppendBytes)
	if err != nil {
		t.Fatal(err)
	}
	late, err := encodeAppend(id, &raft.AppendEntriesRequest{Term: 5, Entries: []*raft.Log{{Index: 1, Term: 6}}}, maxAppendBytes)
	if err != nil {
		t.Fatal(err)
	}
	for _, forged := range []struct {
		method  uint16
		message []byte
	}{
		{methodVote, encodeVote(id, math.MaxUint64, 10, 1, true)},
		{methodVote, encodeVote(id, 5, math.MaxUint64, 1, true)},
		{methodPreVote, encodeVote(id, math.MaxUint64-1, 10, 1, false)},
		{methodAppend, appended},
		{methodAppend, late},
		{methodInstall, encodeInstall(id, &raft.InstallSnapshotRequest{Term: math.MaxUint64}, nil)},
	} {
		if _, err := other.Call(t.Context(), f.id, forged.method, forged.message); err == nil || !strings.Contains(err.Error(), "too far ahead") {
			t.Errorf("method %x: %v", forged.method, err)
		}
	}
	c.stop(f.id)
	c.start(f.id)
	c.add("x 1")
	if term := f.group.raft.CurrentTerm(); term > 1000 {
		t.Errorf("the term is %d", term)
	}
}
