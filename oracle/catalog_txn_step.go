package oracle

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

// catalogTxnStep is one change in a catalog transaction: either a schema change or new versions for tables.
type catalogTxnStep struct {
	command state.Command    // nil if the step only sets table versions
	from    state.IDCounters // the first OID and version that the step may use
	// versions maps each changed table to its version after the step.
	versions map[object.TableID]object.SchemaVersion
}

// apply returns the catalog that results from applying the step to snap. answer.busy is set if another schema
// change blocks the step.
func (s *catalogTxnStep) apply(snap *catalog.Snapshot) (next *catalog.Snapshot, answer state.SchemaChangeResult, to state.IDCounters, err error) {
	if s.command == nil {
		return s.applyVersions(snap), answer, s.from, nil
	}
	return state.Preview(snap, s.command, s.from)
}

func (s *catalogTxnStep) applyVersions(snap *catalog.Snapshot) *catalog.Snapshot {
	next := *snap
	for id, version := range s.versions {
		if old := snap.Tables.Get(id); old != nil {
			t := *old
			t.Version = version
			next.PutTableVersion(&t)
		}
	}
	return &next
}
