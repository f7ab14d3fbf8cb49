package status

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Viewer describes the session that reads a table in schema ssmr.
type Viewer struct {
	// Actor sees NULL for the keys and other user data that it may not read.
	Actor *catalog.Actor
	// InitialDatabase is the name of the initial database.
	InitialDatabase string
	// Reserve charges the session for the memory of a large result. It may be nil.
	Reserve func(bytes int64) error
}

// Rows returns the rows of a table in schema ssmr. snap is the catalog of the session's database; tables in other
// databases are not shown.
func Rows(ctx context.Context, t *plan.VirtualTable, in Source, snap *catalog.Snapshot, viewer Viewer) ([][]datum.Datum, error) {
	switch actor := viewer.Actor; t.Kind {
	case plan.DatabasesTable:
		return databaseRows(ctx, in, snap, viewer)
	case plan.NodesTable:
		return nodeRows(ctx, in, snap)
	case plan.RaftGroupsTable:
		return raftGroupRows(ctx, in, snap)
	case plan.ClusterTable:
		return [][]datum.Datum{clusterRow(ctx, in, snap)}, nil
	case plan.PartitionsTable:
		return partitionRows(ctx, in, snap)
	case plan.TablesTable:
		return tableRows(ctx, in, snap, actor)
	case plan.MovesTable:
		return moveRows(ctx, in, snap)
	case plan.PoliciesTable:
		return policyRows(ctx, in, snap, actor)
	case plan.ReplicasTable:
		return replicaRows(ctx, in)
	case plan.TransactionsTable:
		return transactionRows(ctx, in)
	case plan.LocksTable:
		return lockRows(ctx, in, snap, actor)
	case plan.GroupsTable:
		return placementGroupRows(ctx, in, snap, viewer)
	case plan.RebalancingTable:
		return rebalancingRows(ctx, in, snap, actor)
	case plan.ArchiveTable:
		return archiveRows(in.Archive()), nil
	case plan.AllocatorTable:
		return allocatorRows(ctx, in)
	case plan.ChangeLogTable:
		return changeLogRows(ctx, in)
	case plan.ChangeLogConsumersTable:
		return consumerRows(ctx, in, snap, viewer)
	case plan.ResidencyTable:
		return residencyRows(ctx, in, snap, actor)
	case plan.CountersTable:
		return counterRows(ctx, in)
	case plan.CacheTable:
		s := in.CacheStats()
		return [][]datum.Datum{{
			text(in.Self()), datum.NewInt(s.Entries), datum.NewInt(s.Bytes), datum.NewInt(s.Capacity), datum.NewInt(s.Hits),
			datum.NewInt(s.Misses), datum.NewInt(s.Redirects), datum.NewInt(s.Updates), datum.NewInt(s.Evictions),
		}}, nil
	}
	return nil, fmt.Errorf("status: unknown table %q", t.Name)
}

func text[S ~string](s S) datum.Datum { return datum.NewText(string(s)) }

// textOrNull returns s as a text value, or NULL if s is empty.
func textOrNull[S ~string](s S) datum.Datum {
	if s == "" {
		return datum.Null
	}
	return text(s)
}

func integer[I ~int | ~int32 | ~uint32 | ~uint64](n I) datum.Datum { return datum.NewInt(int64(n)) }

func texts[S ~string](list []S) datum.Datum {
	elems := make([]datum.Datum, len(list))
	for i, s := range list {
		elems[i] = text(s)
	}
	return datum.NewArray(datum.Text, elems)
}

func partitionRows(ctx context.Context, in Source, snap *catalog.Snapshot) ([][]datum.Datum, error) {
	list, err := in.Partitions(ctx)
	if err != nil {
		return nil, err
	}
	known := make(map[object.PartitionID]Partition, len(list))
	for _, s := range list {
		known[s.Partition] = s
	}
	slots := make(map[object.PartitionID]int)
	for _, l := range snap.Slots {
		slots[l.Partition]++
	}
	out := make([][]datum.Datum, len(snap.Partitions))
	for i, p := range snap.Partitions {
		s, dedicated := known[p.ID], snap.Cluster.IsDedicated(p.ID)
		row := []datum.Datum{
			integer(p.ID), textOrNull(s.Leader), texts(p.Replicas), integer(slots[p.ID]),
			datum.Null, datum.Null, datum.Null, datum.Null,
			textOrNull(catalog.FormatLabels(p.AllLabels())), datum.Null, datum.NewBool(!p.Closed && !dedicated), integer(p.RaftGroup),
			datum.NewBool(dedicated), datum.Null,
		}
		if pin := snap.Cluster.PartitionPin(p.ID); pin != nil {
			row[13] = textOrNull(pin.Node)
		}
		if p.Capacity > 0 {
			row[9] = datum.NewInt(p.Capacity)
		}
		if s.Known {
			row[4], row[5] = datum.NewInt(s.Size.Objects), datum.NewInt(s.Size.Bytes)
			row[6], row[7] = datum.NewFloat(s.CommandsPerSecond), integer(s.Applied)
		}
		out[i] = row
	}
	return out, nil
}

func replicaRows(ctx context.Context, in Source) ([][]datum.Datum, error) {
	list, err := in.Replicas(ctx)
	if err != nil {
		return nil, err
	}
	out := make([][]datum.Datum, len(list))
	for i, r := range list {
		out[i] = []datum.Datum{integer(r.Partition), text(r.Node), datum.NewBool(r.Leads), datum.Null, datum.Null, textOrNull(r.Error), datum.Null}
		if r.Known {
			out[i][3], out[i][4], out[i][6] = integer(r.Applied), text(fmt.Sprintf("%016x", r.Checksum)), datum.NewInt(r.Bytes)
		}
	}
	return out, nil
}

func tableRows(ctx context.Context, in Source, snap *catalog.Snapshot, actor *catalog.Actor) ([][]datum.Datum, error) {
	sizes, err := in.TableSizes(ctx)
	if err != nil {
		return nil, err
	}
	var partitions []Partition
	if len(sizes) > 0 { // do not wait for an unreachable leader twice
		if partitions, err = in.Partitions(ctx); err != nil {
			return nil, err
		}
	}
	out := make([][]datum.Datum, 0, snap.Tables.Len())
	for t := range snap.Tables.Values() {
		if t.IsView() || !isVisible(snap, t) {
			continue
		}
		columns := 0
		for i := range t.Columns {
			if !t.Columns[i].Hidden && !t.Columns[i].Dropped {
				columns++
			}
		}
		key := make([]string, len(t.OwnKey()))
		for i, c := range t.OwnKey() {
			key[i] = t.Columns[c].Name
		}
		row := []datum.Datum{
			text(t.Name), integer(t.ID), integer(t.Version), integer(columns), texts(key),
			text(t.Placement.Policy), jsonObject(shownOptions(t)), datum.NewBool(t.Placement.Static),
			datum.Null, datum.Null, text(snap.SchemaName(t.Schema)), datum.Null,
		}
		if s, ok := sizes[t.ID]; ok {
			row[8], row[9] = datum.NewInt(s.Objects), datum.NewInt(s.Bytes)
			if actor.MayRead(t, catalog.WholeTable) { // the counts can reveal the values that a policy places by
				row[11] = objectsByPartition(t.ID, partitions)
			}
		}
		out = append(out, row)
	}
	slices.SortFunc(out, func(a, b []datum.Datum) int {
		return cmp.Or(strings.Compare(a[0].Text(), b[0].Text()), strings.Compare(a[10].Text(), b[10].Text()))
	})
	return out, nil
}

// shownOptions returns the placement options of t. It adds "awaited_key" if placement.follow is set but not in effect.
func shownOptions(t *catalog.Table) map[string]string {
	if key := t.FollowOptionValue(); key != "" && !t.Follows() && t.Division == nil {
		return map[string]string{catalog.FollowOption: key, "awaited_key": key}
	}
	options := t.ForPolicy().PlacementOptions()
	if t.HasOrphans() {
		options = maps.Clone(options)
		options["orphans"] = "on"
	}
	if t.FollowsDroppedKey() {
		options = maps.Clone(options)
		options["dropped_key"] = t.FollowOptionValue()
	}
	if t.Spread.Reason == "" {
		return options
	}
	shown := map[string]string{"spread_reason": t.Spread.Reason, "spread_at": time.UnixMicro(t.Spread.At).UTC().Format(time.RFC3339)}
	maps.Copy(shown, options)
	return shown
}

// objectsByPartition returns a JSON object with the number of a table's objects in each partition that has any. It
// returns NULL if a partition did not respond.
func objectsByPartition(table object.TableID, partitions []Partition) datum.Datum {
	counts := make(map[object.PartitionID]int64)
	for _, p := range partitions {
		if !p.Known {
			return datum.Null
		}
		if n := p.TableObjects[table]; n > 0 {
			counts[p.Partition] = n
		}
	}
	return jsonObject(counts)
}

// isVisible reports whether t is not nil and belongs to the session's database.
func isVisible(snap *catalog.Snapshot, t *catalog.Table) bool {
	return t != nil && snap.SchemaByID(t.Schema) != nil
}

func jsonObject[K comparable, V any](members map[K]V) datum.Datum {
	if len(members) == 0 {
		return datum.NewJSONB("{}")
	}
	b, err := json.Marshal(members)
	if err != nil {
		return datum.Null
	}
	s, err := datum.NormalizeJSON(string(b))
	if err != nil {
		return datum.Null
	}
	return datum.NewJSONB(s)
}

func moveRows(ctx context.Context, in Source, snap *catalog.Snapshot) ([][]datum.Datum, error) {
	moves, err := in.Moves(ctx)
	if err != nil {
		return nil, err
	}
	out := make([][]datum.Datum, len(moves))
	for i, m := range moves {
		name, schema := datum.Null, datum.Null
		if t := snap.Tables.Get(m.Table); isVisible(snap, t) {
			name, schema = text(t.Name), text(snap.SchemaName(t.Schema))
		} else if g := snap.Groups.Get(m.Table); isVisible(snap, g) {
			name, schema = text(g.ForPolicy().Placement.Group.Name), text(snap.SchemaName(g.Schema))
		}
		out[i] = []datum.Datum{
			integer(m.Version), name, text(m.State.String()), integer(m.From), integer(m.To),
			integer(m.Objects), integer(m.Moved), datum.TimestampTZOf(m.Started), datum.TimestampTZOf(m.Finished), textOrNull(m.Reason), schema,
		}
	}
	return out, nil
}

func policyRows(ctx context.Context, in Source, snap *catalog.Snapshot, actor *catalog.Actor) ([][]datum.Datum, error) {
	policies, err := in.Policies(ctx)
	if err != nil {
		return nil, err
	}
	uses := make(map[string]int)
	for t := range snap.Tables.Values() {
		uses[t.Placement.Policy]++
	}
	out := make([][]datum.Datum, len(policies))
	for i, p := range policies {
		if p.Error != "" && actor != nil && !actor.Superuser && !actor.HasPrivilegesOf(catalog.Admin) && !actor.HasPrivilegesOf(catalog.Monitor) {
			p.Error = "<insufficient privilege>" // the error of a placement policy can quote a row of any table that uses it
		}
		out[i] = []datum.Datum{
			textOrNull(p.Node), text(p.Name), text(p.Kind), datum.NewBool(p.Static), integer(uses[p.Name]),
			textOrNull(p.Program), textOrNull(p.Version), textOrNull(p.SHA256), text(p.State), textOrNull(p.Error),
			datum.Null, datum.NewInt(p.Calls), datum.NewInt(p.Errors), datum.NewInt(p.FallBacks), datum.NewInt(p.Restarts),
			datum.NewFloat(milliseconds(p.Mean)), datum.NewFloat(milliseconds(p.Slowest)),
		}
		if p.PID > 0 {
			out[i][10] = integer(p.PID)
		}
	}
	return out, nil
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func transactionRows(ctx context.Context, in Source) ([][]datum.Datum, error) {
	list, err := in.Transactions(ctx)
	if err != nil {
		return nil, err
	}
	out := make([][]datum.Datum, len(list))
	for i, t := range list {
		state := t.State.String()
		if t.Waiting {
			state = "waiting"
		}
		waits := make([]string, len(t.WaitsFor))
		for k, w := range t.WaitsFor {
			waits[k] = w.String()
		}
		row := []datum.Datum{
			text(t.Transaction.String()), integer(t.Partition), text(state), textOrNull(t.Transaction.Node),
			datum.Null, datum.Null, texts(waits),
		}
		if t.Participants != nil {
			elems := make([]datum.Datum, len(t.Participants))
			for k, p := range t.Participants {
				elems[k] = integer(p)
			}
			row[4] = datum.NewArray(datum.Int4, elems)
		}
		if t.Age >= 0 {
			row[5] = interval(t.Age)
		}
		out[i] = row
	}
	return out, nil
}

func lockRows(ctx context.Context, in Source, snap *catalog.Snapshot, actor *catalog.Actor) ([][]datum.Datum, error) {
	list, err := in.Locks(ctx)
	if err != nil {
		return nil, err
	}
	list = withoutUncontended(list)
	out := make([][]datum.Datum, len(list))
	for i, l := range list {
		name, key := datum.Null, datum.Null
		var schema datum.Datum
		if t := snap.Tables.Get(l.Table.Original()); isVisible(snap, t) {
			name, schema = text(t.Name), text(snap.SchemaName(t.Schema))
			if actor.MayRead(t, t.PrimaryKey...) {
				key = textOrNull(spanText(t, l.Span))
			}
		} else if d := snap.Definitions.Get(object.OID(l.Table)); d != nil && snap.SchemaByID(d.Schema) != nil { // a sequence
			name, schema = text(d.Name), text(snap.SchemaName(d.Schema))
		} else {
			schema = textOrNull(snap.SchemaName(object.OID(l.Table)))
		}
		transaction := datum.Null
		if !l.Transaction.IsZero() {
			transaction = text(l.Transaction.String())
		}
		in := integer(l.Partition)
		if l.Partition == 0 {
			in = datum.Null
		}
		out[i] = []datum.Datum{in, name, key, text(l.Mode), transaction, datum.NewBool(l.Granted), schema}
	}
	return out, nil
}

// spanText formats a key range for display. It returns "" for a whole table.
func spanText(t *catalog.Table, s command.Span) string {
	edge := func(id object.ID) string {
		if id == "" || id.Key() == "" {
			return ""
		}
		return "(" + plan.KeyOrHex(t, id) + ")"
	}
	switch {
	case s.End == "" && s.Start != "":
		return edge(s.Start)
	case s.Start.Key() == "" && s.End.Key() == "":
		return ""
	case s.End == s.Start+"\x00":
		return edge(s.Start)
	case t.Follows(): // the bounds begin with values of the parent table
		return "a range of rows"
	}
	bound := func(id object.ID, at, after string) string {
		if key, ok := strings.CutSuffix(string(id), "\x00"); ok && plan.KeyText(t, object.ID(key)) != "" {
			return after + edge(object.ID(key))
		}
		return at + edge(id)
	}
	return bound(s.Start, "from ", "from after ") + bound(s.End, " to before ", " to ")
}

func counterRows(ctx context.Context, in Source) ([][]datum.Datum, error) {
	list, err := in.Counters(ctx)
	if err != nil {
		return nil, err
	}
	out := make([][]datum.Datum, len(list))
	for i, c := range list {
		out[i] = []datum.Datum{text(c.Node), text(c.Name), datum.NewInt(c.Value)}
	}
	return out, nil
}

// TableIDs returns the IDs of tables, for Source.TableSizes.
func TableIDs(tables []*catalog.Table) (ids []object.TableID) {
	for _, t := range tables {
		ids = append(ids, t.ID)
	}
	return ids
}
