package state

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// orphanedFences returns the tables that are fenced although no job or catalog transaction would unfence them.
// Older versions of ssmr could leave such tables behind.
func (s *state) orphanedFences() (tables []*catalog.Table) {
	owned := make(map[object.TableID]bool)
	for _, j := range s.jobs {
		if j.Phase >= PhaseInstall {
			continue
		}
		if j.Table != nil {
			owned[j.Table.ID] = true
		}
		for _, d := range j.Parents {
			owned[d.ID] = true
		}
		for _, d := range j.Tables {
			owned[d.ID] = true
		}
	}
	for id, d := range s.tables {
		if d.Fenced && !owned[id] && s.catalogTxns[d.Holder] == nil {
			tables = append(tables, d)
		}
	}
	return tables
}

// unfence unfences the tables returned by orphanedFences. It is idempotent.
func (t *applyContext) unfence() {
	tables := t.orphanedFences()
	slices.SortFunc(tables, func(a, b *catalog.Table) int { return cmp.Compare(a.ID, b.ID) }) // sort so that all replicas assign the same versions
	for i, d := range tables {
		tables[i] = t.setFenceState(d, false, object.TransactionID{})
	}
	t.announce(tables, nil)
}

// announce creates a job that sends changed and dropped tables to the partitions.
func (t *applyContext) announce(changed, gone []*catalog.Table) {
	if len(changed)+len(gone) == 0 {
		return
	}
	j := t.newJob(JobDrop, PhaseInstall, RequestID{})
	j.New, j.Tables = changed, gone
	t.saveJob(j)
}
