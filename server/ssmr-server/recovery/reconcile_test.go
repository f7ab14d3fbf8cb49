package recovery

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

func TestDecide(t *testing.T) {
	const preparing, prepared, committed, aborted = command.TransactionPreparing, command.TransactionPrepared, command.TransactionCommitted, command.TransactionAborted
	for _, c := range []struct {
		name             string
		states           []command.TransactionState // the records that two participants have
		commit, doubtful bool
	}{
		{"all prepared", []command.TransactionState{prepared, prepared}, true, false},
		{"one committed", []command.TransactionState{committed, prepared}, true, false},
		{"one committed, one lost its last prepare", []command.TransactionState{committed, preparing}, true, true},
		{"one still preparing", []command.TransactionState{prepared, preparing}, false, false},
		{"one aborted", []command.TransactionState{prepared, aborted}, false, false},
		{"one without a record", []command.TransactionState{prepared}, false, true},
	} {
		txn := make(transaction)
		for i, state := range c.states {
			txn[object.PartitionID(i+1)] = stored.Transaction{State: state, Participants: []object.PartitionID{1, 2}}
		}
		if commit, doubtful := txn.decide(); commit != c.commit || doubtful != c.doubtful {
			t.Errorf("%s: commit is %t and doubtful is %t", c.name, commit, doubtful)
		}
	}
}
