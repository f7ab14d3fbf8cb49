package oracle

import (
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
)

// What it takes to execute commands, about. It decides only which of them share an entry of the log.
const (
	// idTime is that of an id that is moved or released: its page of the directory is read and written.
	idTime = 10 * time.Microsecond
	// tableTime is that of a table which a job takes a step with, and descriptorTime that of each byte of a descriptor that it stores.
	tableTime      = 10 * time.Microsecond
	descriptorTime = 10 * time.Nanosecond
)

// Estimate is of replication.Estimator: some commands are short, and name much that is in the state.
func (m *Machine) Estimate(b []byte) time.Duration {
	if len(b) == 0 {
		return 0
	}
	switch b[0] {
	case kindBeginWhole, kindBeginFrom, kindBeginReleases, kindFinish, kindAdopt, kindAdvance, kindConcludeDraft:
	default:
		return 0
	}
	c, _ := decodeCommand(b)
	switch c := c.(type) {
	case *beginMoves:
		return time.Duration(len(c.ids)) * idTime
	case *beginReleases:
		return time.Duration(len(c.ids)) * idTime
	case *adopt:
		return time.Duration(len(c.ids)) * idTime
	case *finish:
		return time.Duration(len(c.fates)) * idTime
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	switch c := c.(type) {
	case *advance:
		if j := m.st.jobs[c.Job]; j != nil {
			return m.st.tablesTime(j.Tables, j.New, j.Parents, []*catalog.Table{j.Table, j.Base})
		}
	case *concludeDraft:
		if d := m.st.drafts[c.Draft]; d != nil && d.Prepared != nil {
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
