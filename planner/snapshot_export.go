package planner

import (
	"crypto/rand"
	"sync"

	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute"
)

// exportedSnapshots holds the snapshots that this node's transactions have exported, keyed by the identifiers that
// pg_export_snapshot returned. A snapshot can be imported until the exporting transaction ends.
type exportedSnapshots struct {
	mu   sync.Mutex // guards byID and keeps the exporting transactions from ending
	byID map[string]*execute.SharedSnapshot
}

// exportSnapshot implements pg_export_snapshot.
func (s *Session) exportSnapshot() (string, error) {
	if len(s.tx.savepoints) > 0 {
		return "", pgerror.New(pgerror.ActiveSQLTransaction, "cannot export a snapshot from a subtransaction")
	}
	if err := s.guardSideEffect(); err != nil {
		return "", err
	}
	kept, err := s.ensureTxn().Export(s.ctx)
	switch {
	case err != nil:
		return "", err
	case kept == nil:
		return "", pgerror.NotSupported("pg_export_snapshot in a transaction that is not READ ONLY and REPEATABLE READ or SERIALIZABLE")
	}
	id, all := rand.Text(), &s.backend.snapshots
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byID == nil {
		all.byID = make(map[string]*execute.SharedSnapshot)
	}
	all.byID[id] = kept
	s.tx.exported = append(s.tx.exported, id)
	return id, nil
}

// importSnapshot executes SET TRANSACTION SNAPSHOT.
func (s *Session) importSnapshot(id string) error {
	switch {
	case s.tx.queried || len(s.tx.savepoints) > 0:
		return pgerror.New(pgerror.ActiveSQLTransaction, "SET TRANSACTION SNAPSHOT must be called before any query")
	case readsCommitted(s.tx.isolation):
		return pgerror.New(pgerror.FeatureNotSupported, "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ")
	case !s.tx.readOnly:
		return pgerror.NotSupported("SET TRANSACTION SNAPSHOT in a transaction that is not READ ONLY")
	}
	all := &s.backend.snapshots
	all.mu.Lock()
	defer all.mu.Unlock()
	kept := all.byID[id]
	if kept == nil {
		return pgerror.New(pgerror.InvalidParameterValue, "invalid snapshot identifier: \"%s\"", id)
	}
	s.disableReplay()
	s.tx.queried = true
	s.ensureTxn().Import(kept)
	return nil
}

// forgetExported unregisters the transaction's exported snapshots, so that they can no longer be imported.
func (s *Session) forgetExported() {
	if len(s.tx.exported) == 0 {
		return
	}
	all := &s.backend.snapshots
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, id := range s.tx.exported {
		delete(all.byID, id)
	}
	s.tx.exported = nil
}
