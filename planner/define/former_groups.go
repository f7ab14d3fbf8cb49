package define

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
)

// noteFormerGroups records that t has the rows or the columns of source, which may be nil. Unless t is placed, a session that is
// confined to one of the placement groups of source must not take t for a shared table.
func (b *binder) noteFormerGroups(t, source *catalog.Table) {
	snap := b.Config.Catalog
	if source == nil || !snap.Cluster.Has(format.FormerGroups) {
		return
	}
	t.FormerGroups = cmp.Or(source.Placement.Group.Name, t.FormerGroups, source.FormerGroups)
	if source.Division != nil { // only its subtables are placed
		for _, sub := range snap.Descendants(source) {
			t.FormerGroups = cmp.Or(t.FormerGroups, sub.Placement.Group.Name)
		}
	}
}
