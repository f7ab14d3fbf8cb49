package txn

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
)

// ChooseRevision fixes the revision of all rows that the transaction writes, including those that it has written already. It
// returns 0 if t is nil, or if the cluster lacks format.ChosenRevisions. The partitions then assign revisions at commit.
func (t *Transaction) ChooseRevision() object.Revision {
	if t == nil {
		return 0
	}
	if t.revision == 0 && t.mgr.deps.Catalog.Catalog().Cluster.Has(format.ChosenRevisions) {
		t.revision = command.ChosenRevision(t.ID())
	}
	return t.revision
}

// InheritRevision lets a replay return the values of xmin that the client has seen. The earlier attempt must never commit.
func (t *Transaction) InheritRevision(earlier *Transaction) { t.revision = earlier.revision }
