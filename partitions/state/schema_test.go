package state

import (
	"maps"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// TestInstallBuildsIndexesOfEmptyTable checks that BuildsIfEmpty has the effect of BuildIndex, unless the table has rows.
func TestInstallBuildsIndexesOfEmptyTable(t *testing.T) {
	for rows := range 2 {
		f := fixtureOf(t, 1, testTable(t, staticTable)).allSlots(1)
		if rows > 0 {
			f.write(create(staticTable, 1, 1, 1))
		}
		table := testTable(t, staticTable)
		table.Version++
		f.do(&command.InstallTable{Table: table, BuildsIfEmpty: true})
		for range 2 {
			if pending := f.m.PendingIndexBuilds(); len(pending) != rows*len(table.Indexes) {
				t.Errorf("with %d rows, the pending builds are %v", rows, pending)
			}
			f.reopen()
		}
	}
}

// TestDropTableOfAnySize checks that dropping a table leaves the same keys whatever its size, and that dropping a small
// one keeps the rows of other tables in the cache.
func TestDropTableOfAnySize(t *testing.T) {
	var want map[string]string
	for _, rows := range []int{0, maxPointDeletions, maxPointDeletions + 1} {
		f := newFixture(t, 1).allSlots(1)
		f.write(create(directoryTable, 1, 1, 1))
		for id := range rows {
			f.write(create(staticTable, id, 1, 1))
		}
		f.do(&command.DropTable{Table: staticTable})
		if _, cached, _ := f.m.Cache.Get(idOf(directoryTable, 1), objects.Latest); cached != (rows <= maxPointDeletions) {
			t.Errorf("%d rows: another table's row is cached: %v", rows, cached)
		}
		if _, cached, _ := f.m.Cache.Get(idOf(staticTable, 0), objects.Latest); cached {
			t.Errorf("%d rows: a dropped row is cached", rows)
		}
		got := content(t, f.space)
		maps.DeleteFunc(got, func(key, _ string) bool { return key[0] != objects.Prefix })
		if want == nil {
			want = got
		} else if !maps.Equal(got, want) {
			t.Errorf("%d rows: %d objects are left, want %d", rows, len(got), len(want))
		}
	}
}

// A batch stops at a table that is locked or dropped, and blocks no later command.
func TestTableBatchNeverWaits(t *testing.T) {
	f := newPair(t)
	f.says("prepare", prep(tx(1), two, increment(directoryTable, 1, 10)), "yes")
	newer := testTable(t, directoryTable)
	newer.Version++
	batch := &command.TableBatch{Commands: []command.Body{
		&command.DropTable{Table: 5000}, command.NewInstallTable(newer), &command.DropTable{Table: staticTable},
	}}
	f.says("batch with a locked table", batch, "1")
	f.says("write to the locked table", increment(directoryTable, 2, 10), "1")
	f.says("write to the table after it", create(staticTable, 1, 1, 0), "1")
	f.says("commit", commits(tx(1)), "rest 0")
	f.says("batch", batch, "3")
	f.reopen()
	f.says("write to the changed table", increment(directoryTable, 2, 10), "schema old")
	f.says("write to the dropped table", create(staticTable, 2, 1, 0), "schema old")
	batch.Commands[1] = command.NewInstallTable(testTable(t, staticTable))
	f.says("batch with a dropped table", batch, "1")
}
