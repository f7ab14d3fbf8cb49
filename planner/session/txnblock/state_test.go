package txnblock

import (
	"testing"
)

func TestLostTransactionCannotCommit(t *testing.T) {
	for _, state := range []State{NoBlock, AbortedBlock} {
		for _, event := range []Event{OnBegin, OnCommitRequest, OnCommitted} {
			if _, legal := state.after(event); legal {
				t.Errorf("event %d is legal in state %d", event, state)
			}
		}
	}
}
