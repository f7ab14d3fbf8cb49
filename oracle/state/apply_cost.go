package state

import (
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
)

// Approximate costs of applying commands. They only affect which commands share a log entry.
const (
	// idTime is the cost of moving or releasing one id, which reads and writes its directory page.
	idTime = 10 * time.Microsecond
	// tableTime is the cost per table of advancing a job. descriptorTime is the additional cost per byte of stored
	// descriptor.
	tableTime      = 10 * time.Microsecond
	descriptorTime = 10 * time.Nanosecond
)

// Estimate implements replication.CostEstimator. It accounts for commands that are short but touch much of the state.
func (m *Machine) Estimate(b []byte) time.Duration {
	if len(b) == 0 {
		return 0
	}
	switch b[0] {
	case kindBeginMoves, kindBeginReleases, kindFinish, kindBackfillDirectory, kindAdvance, kindFinalizeCatalogTxn:
	default:
		return 0
	}
	c, _ := DecodeCommand(b)
	switch c := c.(type) {
	case *BeginMoves:
		return time.Duration(len(c.IDs)) * idTime
	case *BeginReleases:
		return time.Duration(len(c.IDs)) * idTime
	case *BackfillDirectory:
		return time.Duration(len(c.IDs)) * idTime
	case *FinishBatch:
		return time.Duration(len(c.Outcomes)) * idTime
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	switch c := c.(type) {
	case *AdvanceJob:
		if j := m.st.jobs[c.Job]; j != nil {
			return m.st.tablesTime(j.Tables, j.New, j.Parents, []*catalog.Table{j.Table, j.Base})
		}
	case *FinalizeCatalogTxn:
		if d := m.st.catalogTxns[c.Txn]; d != nil && d.Prepared != nil {
			return m.st.tablesTime(d.Held, d.Prepared.Delta.Tables)
		} else if d != nil {
			return m.st.tablesTime(d.Held)
		}
	}
	return 0
}

func (s *state) tablesTime(lists ...[]*catalog.Table) (all time.Duration) {
	for _, list := range lists {
		for _, d := range list {
			if d != nil {
				all += tableTime + time.Duration(s.sizes[d.OID])*descriptorTime
			}
		}
	}
	return all
}
