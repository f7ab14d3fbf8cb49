package state

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// A request is executed only once, even if it is resent to a new leader.
func TestRequestsAreDeduplicated(t *testing.T) {
	g := newGroup(t)
	g.apply(initialCommand())
	c := &CreateTable{Request: RequestID{1}, Spec: tableSpec("t", true)}
	first := g.apply(c)[0].(SchemaChangeResult)
	g.restart()
	again := g.apply(c)[0].(SchemaChangeResult)
	if first.Request.Err != nil || again.Request.Err != nil || again.Request.Table != first.Request.Table || g.machine.Snapshot().Tables.Len() != 1 {
		t.Errorf("first %+v, again %+v", first, again)
	}
	for i := range 2 * maxRequests {
		id := RequestID{2, byte(i), byte(i >> 8)}
		g.apply(&dropTables{Request: id, Drop: catalog.DropRequest{Tables: []catalog.TableRef{{ID: 1, Name: "x"}}}})
	}
	if n := len(g.machine.st.requests); n > maxRequests+1 {
		t.Errorf("%d requests are remembered, the limit is %d", n, maxRequests)
	}
	g.restart()
	if n := len(g.machine.st.requests); n > maxRequests+1 {
		t.Errorf("%d requests are stored", n)
	}
}

// While a table is fenced, no locations are assigned and no moves start.
func TestFencedTables(t *testing.T) {
	w := newWorld(t)
	id := w.directoryID()
	w.assign(id, 1)
	d := w.group.machine.Snapshot().Relation("public", "t1")
	w.group.apply(&alterTable{Request: RequestID{9}, Change: alter(d)})
	if got := w.move(id, 2); !got.Busy {
		t.Errorf("move: %+v, want busy", got)
	}
	if got := w.assign(w.ids[5], 2); !got.Busy || !got.Location.IsZero() {
		t.Errorf("assign: %+v, want busy", got)
	}
	if n := w.group.apply(&BeginReleases{IDs: []object.ID{id}})[0]; n != 0 {
		t.Errorf("%v ids are being released", n)
	}
	fenced := w.group.machine.Snapshot().Relation("public", "t1")
	if fenced == nil || !fenced.Fenced || len(fenced.Columns) != 3 || fenced.Version <= d.Version {
		t.Errorf("fenced descriptor %+v", fenced)
	}
	// The table's old and new names are both reserved during the fence, and requests for either must wait.
	for _, name := range []string{"t1", "renamed"} {
		if got := w.group.apply(&CreateTable{Request: RequestID{7}, Spec: tableSpec(name, true)})[0].(SchemaChangeResult); !got.Busy {
			t.Errorf("create table %s: %+v, want busy", name, got)
		}
	}
}

// advanceAll runs all schema jobs to completion, as a driver would if every partition succeeded.
func (g *memoryGroup) advanceAll() {
	for len(g.machine.st.jobs) > 0 {
		for id, j := range g.machine.st.jobs {
			g.apply(&AdvanceJob{Job: id, From: j.Phase})
		}
	}
}

// One log entry may fence thousands of tables, so fencing must not rewrite their descriptors.
func TestFencingDoesNotRewriteDescriptors(t *testing.T) {
	g := newGroup(t)
	g.apply(initialCommand())
	g.apply(&CreateTable{Request: RequestID{1}, Spec: tableSpec("t", true)})
	g.advanceAll()
	table := func() *catalog.Table {
		g.restart()
		for d := range g.machine.st.Tables.Values() {
			return d
		}
		return &catalog.Table{}
	}
	public := table()
	stored := func() string {
		b, _, err := g.space.Get(nil, tableKey(public.ID))
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	before := stored()
	g.apply(&truncateTables{Request: RequestID{2}, Truncate: catalog.TruncateRequest{Tables: []catalog.TableRef{refOf(public)}}})
	fenced := g.machine.st.Tables.Get(public.ID)
	if now := table(); !now.Fenced || now.Version != fenced.Version || now.Version <= public.Version {
		t.Errorf("after a restart the table has version %d, fenced %v; it had %d", now.Version, now.Fenced, fenced.Version)
	}
	if before == "" || stored() != before {
		t.Error("the descriptor was written again")
	}
	g.advanceAll()
	if now := table(); now.Fenced || now.ID == public.ID || g.machine.st.Tables.Len() != 1 {
		t.Errorf("after TRUNCATE there are %d tables, one fenced %v", g.machine.st.Tables.Len(), now.Fenced)
	}
	left := 0
	if err := scanPrefix(g.space, keyFenceState, func(_, _ []byte) error { left++; return nil }); err != nil || left > 0 {
		t.Errorf("%d entries of dropped tables remain: %v", left, err)
	}
}

// Dropping a table gives each table that references it a new version without the foreign key. The drop waits for a
// change of such a table.
func TestDropRemovesReferencingKeys(t *testing.T) {
	g := newGroup(t)
	g.apply(initialCommand())
	table := func(name string) *catalog.Table { return g.machine.Snapshot().Relation("public", name) }
	finish := func(result any) {
		t.Helper()
		r := result.(SchemaChangeResult)
		if r.Busy || r.Request.Err != nil {
			t.Fatalf("%+v", r)
		}
		for j := g.machine.st.jobs[r.Request.Job]; j != nil; j = g.machine.st.jobs[j.ID] {
			g.apply(&AdvanceJob{Job: j.ID, From: j.Phase})
		}
	}
	spec := tableSpec("child", true)
	for i, name := range []string{"dropped", "kept"} {
		finish(g.apply(&CreateTable{Request: RequestID{1, byte(i)}, Spec: tableSpec(name, true)})[0])
		spec.Table.ForeignKeys = append(spec.Table.ForeignKeys, catalog.ForeignKey{Name: name, Parent: table(name).OID, Columns: []int{0}, ParentColumns: []int{0}})
	}
	finish(g.apply(&CreateTable{Request: RequestID{2}, Spec: spec})[0])

	drop := &dropTables{Request: RequestID{3}, Drop: catalog.DropRequest{Tables: []catalog.TableRef{refOf(table("dropped"))}}}
	renaming := g.apply(&alterTable{Request: RequestID{4}, Change: alter(table("child"))})[0]
	if got := g.apply(drop)[0].(SchemaChangeResult); !got.Busy {
		t.Fatalf("drop during a change of the child: %+v, want busy", got)
	}
	finish(renaming)

	before := table("renamed")
	dropping := g.apply(drop)[0]
	g.restart()
	after := table("renamed")
	if len(before.ForeignKeys) != 2 || len(after.ForeignKeys) != 1 || after.ForeignKeys[0].Name != "kept" || after.Version <= before.Version {
		t.Errorf("the child was %+v and is %+v", before, after)
	}
	if sent := g.machine.st.jobs[dropping.(SchemaChangeResult).Request.Job].New; len(sent) != 1 || sent[0] != after {
		t.Errorf("the job sends %+v to the partitions", sent)
	}
	finish(dropping)
	if table("dropped") != nil {
		t.Error("the table was not dropped")
	}
}
