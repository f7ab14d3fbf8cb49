package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/planner/pgcatalog"
)

// jobRows returns the rows of ssmr.jobs, which lists the indexes and constraints that are still being built, the
// running backups and restores, the moves of databases, and the addition of partitions.
func jobRows(ctx context.Context, in Source, snap *catalog.Snapshot, viewer Viewer) ([][]datum.Datum, error) {
	partitions, err := in.Partitions(ctx)
	if err != nil {
		return nil, err
	}
	unbuilt := make(map[object.OID]int) // for each index, the number of partitions that have not built it
	for _, p := range partitions {
		counted := make(map[object.OID]bool) // a reference table's index is listed for the originals and for the copy
		for _, b := range p.Unbuilt {
			if !counted[b.Index] {
				unbuilt[b.Index]++
			}
			counted[b.Index] = true
		}
	}
	building := make(map[uint32]int32) // for each index, the PID of the session that is building it
	list, err := viewer.Sessions()
	if err != nil {
		return nil, err
	}
	out := databaseJobRows(snap, viewer.InitialDatabase)
	for i := range list {
		s := &list[i]
		if s.Building != nil {
			building[s.Building.Index] = s.PID
		}
		if s.Job.Command != "" {
			out = append(out, sessionJobRow(s))
		}
	}
	if row := splitJobRow(snap); row != nil {
		out = append(out, row)
	}
	add := func(t *catalog.Table, job string, id object.OID, name string, done datum.Datum) {
		row := []datum.Datum{text(job), text(name), text(t.Name), text(snap.SchemaName(t.Schema)), integer(len(partitions)), done,
			datum.Null, datum.Null, datum.Null, datum.Null, datum.Null}
		if pid, ok := building[uint32(id)]; ok {
			row[6] = integer(pid)
		}
		out = append(out, row)
	}
	for t := range snap.Tables.Values() {
		if !isVisible(snap, t) {
			continue
		}
		listed := map[string]bool{}
		for i := range t.Indexes {
			x := &t.Indexes[i]
			job := "CREATE INDEX"
			if x.Constraint {
				job = "ADD CONSTRAINT"
			}
			switch left := unbuilt[x.OID]; {
			case listed[x.Name]: // an index and its companion are one job
			case x.Building:
				listed[x.Name] = true
				add(t, job, x.OID, x.Name, datum.Null)
			case left > 0 && index.New(t, x) != nil:
				listed[x.Name] = true
				add(t, job, x.OID, x.Name, integer(len(partitions)-left))
			}
		}
		for i := range t.ForeignKeys {
			if k := &t.ForeignKeys[i]; k.Building {
				add(t, "ADD CONSTRAINT", k.OID, k.Name, datum.Null)
			}
		}
	}
	slices.SortFunc(out, func(a, b []datum.Datum) int {
		return cmp.Or(strings.Compare(a[3].Text(), b[3].Text()), strings.Compare(a[2].Text(), b[2].Text()), strings.Compare(a[1].Text(), b[1].Text()))
	})
	return out, nil
}

// sessionJobRow returns the row of a session whose statement is a job.
func sessionJobRow(s *pgcatalog.Activity) []datum.Datum {
	p := &s.Job
	name, done, total, unit := datum.Null, datum.Null, datum.Null, datum.Null
	if p.ID != "" {
		name = text(p.ID)
	}
	if p.Unit != "" {
		done, total, unit = datum.NewInt(p.Done), datum.NewInt(max(p.Total, p.Done)), text(p.Unit)
	}
	return []datum.Datum{text(p.Command), name, datum.Null, datum.Null, datum.Null, datum.Null, integer(s.PID), text(p.Phase), done, total, unit}
}

// splitJobRow returns the row for the partitions that are being added, or nil if there are none.
func splitJobRow(snap *catalog.Snapshot) []datum.Datum {
	has, wants := len(snap.Partitions), snap.Cluster.Settings.Partitions
	name, phase := datum.Null, text("waiting")
	if s := snap.Cluster.SlotSplit; s != nil {
		name, phase = text(fmt.Sprintf("partition %d from partition %d", s.New, s.Source)), text(string(s.Phase))
	} else if has >= wants {
		return nil
	}
	return []datum.Datum{text("ADD PARTITIONS"), name, datum.Null, datum.Null, integer(wants), integer(has), datum.Null, phase, datum.Null, datum.Null, datum.Null}
}
