package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// The values of column kind of ssmr.residency.
const (
	residencyViolation = "violation" // a requirement is not met
	residencyUnknown   = "unknown"   // a requirement could not be checked
	residencyGlobal    = "global"    // data that no requirement confines to a region
)

// residencyFinding is a row of ssmr.residency. Zero values are shown as NULL.
type residencyFinding struct {
	kind, subject, region string
	partition             object.PartitionID
	rows                  int64
	detail                string
}

func (f *residencyFinding) row(schema, table string) []datum.Datum {
	row := []datum.Datum{text(f.kind), text(f.subject), textOrNull(schema), textOrNull(table), textOrNull(f.region), datum.Null, datum.Null, text(f.detail)}
	if f.partition != 0 {
		row[5] = integer(f.partition)
	}
	if f.rows != 0 {
		row[6] = datum.NewInt(f.rows)
	}
	return row
}

// residencyRows returns the rows of ssmr.residency. A table is listed if actor may read it or monitors the cluster. Row
// counts need the right to read the table, because they can reveal the values that a policy places by.
func residencyRows(ctx context.Context, in Source, snap *catalog.Snapshot, actor *catalog.Actor) (out [][]datum.Datum, _ error) {
	list, err := in.Partitions(ctx)
	if err != nil {
		return nil, err
	}
	reports := make(map[object.PartitionID]*Partition, len(list))
	for i := range list {
		reports[list[i].Partition] = &list[i]
	}
	for i := range snap.Partitions {
		if f, found := misplacedReplicas(&snap.Cluster, &snap.Partitions[i]); found {
			out = append(out, f.row("", ""))
		}
	}
	monitors := actor == nil || actor.HasPrivilegesOf(catalog.Admin) || actor.HasPrivilegesOf(catalog.Monitor)
	tables := slices.SortedFunc(snap.Tables.Values(), func(a, b *catalog.Table) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	for _, t := range tables {
		regional := snap.RegionTable(t)
		if !isVisible(snap, t) || !regional.Rules.RequiresRegion() {
			continue
		}
		reads := actor.MayRead(t, catalog.WholeTable)
		if !reads && !monitors {
			continue
		}
		for _, f := range append(misplacedRows(snap, t, reports), globalData(t)...) {
			if f.region = regional.RegionOf(""); !reads {
				f.rows = 0
			}
			out = append(out, f.row(snap.SchemaName(t.Schema), t.Name))
		}
	}
	return out, nil
}

// misplacedReplicas reports a partition whose replicas do not follow its requirement or its region label.
func misplacedReplicas(c *catalog.Cluster, p *catalog.Partition) (f residencyFinding, found bool) {
	f = residencyFinding{kind: residencyViolation, subject: "replicas", region: p.Region(), partition: p.ID}
	if p.Region() != "" && p.Require[catalog.RegionLabel] == "" {
		f.detail = fmt.Sprintf("the partition has the label region=%s, but does not require it of its nodes", p.Region())
		return f, true
	}
	for _, name := range p.Replicas {
		if n := c.Node(name); n != nil && !n.Satisfies(p.Require) {
			f.detail = fmt.Sprintf("node %s has a replica, but does not satisfy the requirement \"%s\"", name, catalog.FormatLabels(p.Require))
			return f, true
		}
	}
	return f, false
}

// misplacedRows reports the partitions that have rows of t although they are not in its region.
func misplacedRows(snap *catalog.Snapshot, t *catalog.Table, reports map[object.PartitionID]*Partition) (list []residencyFinding) {
	for i := range snap.Partitions {
		p := &snap.Partitions[i]
		why, ok := snap.Cluster.AllowsRegion(snap.RegionTable(t), "", p)
		switch r := reports[p.ID]; {
		case ok:
		case r == nil || !r.Known:
			list = append(list, residencyFinding{kind: residencyUnknown, subject: "rows", partition: p.ID, detail: why + ", and its leader did not respond"})
		case r.TableObjects[t.ID] > 0:
			list = append(list, residencyFinding{kind: residencyViolation, subject: "rows", partition: p.ID, rows: r.TableObjects[t.ID], detail: why})
		}
	}
	return list
}

// globalData lists the columns of t that are also stored outside its rows.
func globalData(t *catalog.Table) []residencyFinding {
	key := t.PrimaryKey
	if t.Grouped() {
		key = key[:t.Placement.Group.Columns]
	}
	list := []residencyFinding{{kind: residencyGlobal, subject: "directory", detail: "the oracle stores " + columnList(t, key)}}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !x.Global() || x.InGroup {
			continue
		}
		var columns []int
		for _, k := range x.Keys {
			if k.Value == nil {
				columns = append(columns, k.Column)
			}
		}
		if len(columns) < len(x.Keys) {
			columns = append(columns, x.Reads...)
		}
		list = append(list, residencyFinding{kind: residencyGlobal, subject: "index",
			detail: fmt.Sprintf("index %s stores %s in all partitions", x.Name, columnList(t, append(columns, t.PrimaryKey...)))})
	}
	return list
}

// columnList formats the names of columns, without repetitions.
func columnList(t *catalog.Table, columns []int) string {
	list := ""
	for i, c := range columns {
		switch {
		case slices.Contains(columns[:i], c):
		case !t.Columns[c].GroupCopy:
			list += ", " + t.Columns[c].Name
		case c == t.PrimaryKey[0]:
			list += ", the key of the placement group"
		}
	}
	return "(" + list[len(", "):] + ")"
}
