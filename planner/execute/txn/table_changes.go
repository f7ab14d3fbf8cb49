package txn

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// maxListedChanges limits the changes of all tables that a partition lists for TableUnchanged.
const maxListedChanges = 1024

// TableUnchanged reports whether some partitions can prove that no row of t has changed or moved since they were read. since has
// the command.ChangeList.Index of each read.
func (rv *ReadView) TableUnchanged(ctx context.Context, t *catalog.Table, since map[object.PartitionID]uint64) bool {
	var parts []command.ParticipantPart
	for _, p := range slices.Sorted(maps.Keys(since)) {
		if since[p] == 0 {
			return false
		}
		parts = append(parts, command.ParticipantPart{Partition: p})
	}
	answers, err := rv.validateParts(ctx, parts, func(ctx context.Context, i int) (*command.ValidateResult, error) {
		p := parts[i].Partition
		return rv.mgr.deps.Partitions.Validate(ctx, p, &command.ValidateRequest{Since: command.ChangeQuery{Index: since[p], MaxObjects: maxListedChanges}})
	})
	inTable := func(id object.ID) bool {
		return id.Table() == t.ID || t.Grouped() && id.Table() == t.Placement.Group.ID
	}
	return err == nil && !slices.ContainsFunc(answers, func(a *command.ValidateResult) bool {
		return !a.Yes() || a.Changes.All || slices.ContainsFunc(a.Changes.Objects, inTable)
	})
}
