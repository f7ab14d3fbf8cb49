package status

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// TableCounts holds the number of a database's tables that have the policy auto, and the number of the others.
type TableCounts struct{ Auto, Spread int }

// CountTables counts the tables and materialized views of each database. The initial database has the key 0.
func CountTables(snap *catalog.Snapshot) map[object.OID]TableCounts {
	counts := make(map[object.OID]TableCounts)
	for t := range snap.Tables.Values() {
		if t.IsView() {
			continue
		}
		database := snap.DatabaseOf(t.Schema)
		if s := snap.SchemaByID(t.Schema); s != nil {
			database = s.Database
		}
		c := counts[database]
		if t.Placement.IsAuto() {
			c.Auto++
		} else {
			c.Spread++
		}
		counts[database] = c
	}
	return counts
}

// DatabaseName returns "" if the database has been dropped.
func DatabaseName(snap *catalog.Snapshot, database object.OID, initial string) string {
	if database == 0 {
		return initial
	} else if d := snap.Definitions.Get(database); d != nil {
		return d.Name
	}
	return ""
}

// databaseRows returns the rows of ssmr.databases. The statistics need the privilege CONNECT or
// the role pg_monitor.
func databaseRows(ctx context.Context, in Source, snap *catalog.Snapshot, viewer Viewer) (out [][]datum.Datum, err error) {
	live, err := in.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	usage, err := in.Usage(ctx)
	if err != nil {
		return nil, err
	}
	leaders, counts := raftLeaders(live), CountTables(snap)
	for database, slot := range snap.DatabaseSlots() {
		p := snap.Partition(snap.SlotPartition(slot))
		size, load, auto, spread, pinned := datum.Null, datum.Null, datum.Null, datum.Null, datum.Null
		connect := catalog.RequiredPrivilege{OID: catalog.DatabaseOrInitial(database), Class: catalog.DatabaseClass, Rights: privilege.Connect}
		if a := viewer.Actor; a == nil || a.HasPrivilegesOf(catalog.Monitor) || a.CheckPrivilege(&connect) == nil {
			auto, spread = integer(counts[database].Auto), integer(counts[database].Spread)
			if u := usage.Databases[slot]; leaders[p.RaftGroup] != "" {
				size, load = datum.NewInt(u.Bytes), datum.NewFloat(float64(u.Load))
			}
		}
		if pin := snap.Cluster.DatabasePin(database); pin != nil {
			pinned = text(pin.Node)
		}
		out = append(out, []datum.Datum{
			text(DatabaseName(snap, database, viewer.InitialDatabase)), integer(p.ID), integer(p.RaftGroup), textOrNull(leaders[p.RaftGroup]),
			texts(slices.Sorted(slices.Values(p.Replicas))), size, load, auto, spread, pinned,
		})
	}
	slices.SortFunc(out, func(a, b []datum.Datum) int { return strings.Compare(a[0].Text(), b[0].Text()) })
	return out, nil
}
