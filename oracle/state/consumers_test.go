package state

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// consume executes a request of the holder with the given token, and checks its SQLSTATE.
func (w *world) consume(action changelog.Action, c changelog.Consumer, token uint64, code string) changelog.Consumer {
	w.t.Helper()
	c.Kind, c.Holder = changelog.Slot, changelog.Holder{Node: "a", Token: token}
	result := w.group.apply(&ChangeConsumer{changelog.Request{Action: action, Consumer: c}})[0].(ConsumerResult)
	if result.Err == nil && code != "" || result.Err != nil && result.Err.Code != code {
		w.t.Fatalf("%s of %s by %d: got %v, want %q", action, c.Name, token, result.Err, code)
	}
	w.group.restart()
	return result.Consumer
}

// newCapturingWorld returns a world whose change log has one consumer, which has the token 1.
func newCapturingWorld(t *testing.T) (*world, changelog.Consumer) {
	w := newWorld(t)
	w.group.clock.Raise(hlc.Timestamp(1e9))
	c := w.consume(changelog.ActionCreate, changelog.Consumer{Name: "s"}, 1, "")
	w.group.apply(&AdvanceCapture{Generation: 1, Layout: 3}) // a partition was added meanwhile
	if c = w.consume(changelog.ActionRenew, c, 1, ""); c.Position != 0 {
		t.Fatal("the consumer has a position before all partitions capture")
	}
	w.group.apply(&AdvanceCapture{Generation: 1, Layout: 4})
	return w, w.consume(changelog.ActionRenew, c, 1, "")
}

func TestConsumerHasOneHolder(t *testing.T) {
	w, c := newCapturingWorld(t)
	w.consume(changelog.ActionCreate, c, 1, "") // a retry
	w.consume(changelog.ActionCreate, c, 2, pgerror.DuplicateObject)
	w.consume(changelog.ActionAcquire, c, 2, pgerror.ObjectInUse)
	w.consume(changelog.ActionDrop, c, 2, pgerror.ObjectInUse)
	w.group.clock.Raise(w.group.clock.Last().Add(changelog.LeaseTime))
	w.consume(changelog.ActionAcquire, c, 2, "")
	future := c
	future.Position = hlc.Max
	if got := w.consume(changelog.ActionRenew, future, 1, pgerror.ObjectInUse); got.Position != c.Position {
		t.Errorf("the old holder has moved the position to %d", got.Position)
	}
	if got := w.consume(changelog.ActionRelease, future, 2, ""); got.Position != w.group.clock.Last() {
		t.Errorf("a position in the future was stored as %d, want %d", got.Position, w.group.clock.Last())
	}
	w.consume(changelog.ActionAcquire, c, 3, "")
	w.consume(changelog.ActionDrop, c, 3, "")
	w.consume(changelog.ActionAcquire, c, 3, pgerror.UndefinedObject)
}

func TestResetOfChangeLog(t *testing.T) {
	w, c := newCapturingWorld(t)
	check := func(what string, phase CapturePhase, generation uint64, lost ...string) {
		t.Helper()
		var got []string
		for _, c := range w.group.machine.Consumers() {
			got = append(got, c.Lost)
		}
		if capture := w.group.machine.Capture(); capture.Phase != phase || capture.Generation != generation || capture.End != capture.Start || !slices.Equal(got, lost) {
			t.Errorf("%s: got %+v and reasons %q, want phase %d of generation %d and %q", what, capture, got, phase, generation, lost)
		}
	}
	w.group.apply(&CreateTable{Request: RequestID{99}, Spec: tableSpec("recorded", false)})
	w.consume(changelog.ActionReset, changelog.Consumer{Lost: "first"}, 0, "")
	check("a reset", CaptureStopping, 2, "first")
	w.group.apply(&AdvanceCapture{Generation: 2, Layout: 4})
	w.consume(changelog.ActionReset, changelog.Consumer{Lost: "second"}, 0, "")
	check("a reset while the change log is off", CaptureStopping, 3, "first")

	c.Name = "starting"
	w.consume(changelog.ActionCreate, c, 2, "")
	w.group.apply(&AdvanceCapture{Generation: 4, Overtaken: 9})
	check("a partition is ahead", CaptureStarting, 10, "first", "")
	w.group.apply(&AdvanceCapture{Generation: 10, Layout: 4}, &AdvanceCapture{Generation: 4, Overtaken: 10})
	check("a late report of an earlier leader", CaptureOn, 10, "first", "")
}

func TestChangeLogStopsWithoutValidConsumers(t *testing.T) {
	w, c := newCapturingWorld(t)
	phase := func(what string, want CapturePhase, generation uint64) {
		t.Helper()
		if got := w.group.machine.Capture(); got.Phase != want || got.Generation != generation {
			t.Errorf("%s: got %+v, want phase %d of generation %d", what, got, want, generation)
		}
	}
	temporary := w.consume(changelog.ActionCreate, changelog.Consumer{Name: "t", Temporary: true}, 2, "")
	stale := c
	stale.Lost, c.Position = "reason", temporary.Position
	c = w.consume(changelog.ActionRenew, c, 1, "")
	if w.consume(changelog.ActionInvalidate, stale, 0, "").Lost != "" {
		t.Error("a consumer was invalidated for a position that it has passed")
	}
	c.Lost = "reason"
	w.consume(changelog.ActionInvalidate, c, 0, "")
	phase("with one valid consumer", CaptureOn, 1)
	w.consume(changelog.ActionRelease, temporary, 2, "")
	phase("with one invalid consumer", CaptureStopping, 2)
	w.consume(changelog.ActionCreate, temporary, 2, "")
	w.group.apply(&AdvanceCapture{Generation: 2, Layout: 4})
	phase("after a new consumer has interrupted the stop", CaptureStarting, 3)
}

// describeTables returns the names of the tables and of their columns.
func describeTables(snap *catalog.Snapshot) string {
	var all []string
	for table := range snap.Tables.Values() {
		text := table.Name + ":"
		for _, c := range table.Columns {
			text += c.Name[:1]
		}
		all = append(all, text)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func TestCatalogHistory(t *testing.T) {
	w, c := newCapturingWorld(t)
	g := w.group
	type instant struct {
		at     hlc.Timestamp
		tables string
	}
	past := []instant{{c.Position, "t0:iv t1:iv"}}
	step := func(tables string, commands ...Command) any {
		result := g.apply(commands...)[0]
		g.restart()
		past = append(past, instant{g.clock.Last(), tables})
		return result
	}
	addColumn := func(request byte) uint64 {
		base := g.machine.Table(w.staticID().Table())
		next := *base
		next.Columns = append(slices.Clone(base.Columns), catalog.Column{Name: "new", Type: datum.Text})
		change := catalog.TableChange{Base: catalog.TableRef{ID: base.ID, Version: base.Version}, Table: &next}
		return step("t0:iv t1:iv", &alterTable{Request: RequestID{request}, Change: change}).(SchemaChangeResult).Request.Job
	}
	step("t0:iv t1:iv", &AdvanceJob{Job: addColumn(10), From: PhaseFence, Err: pgerror.New(pgerror.NotNullViolation, "rolled back")})
	step("t0:ivn t1:iv", &AdvanceJob{Job: addColumn(11), From: PhaseFence})

	txn := object.TransactionID{Node: "a", Incarnation: 1, Sequence: 1}
	reserved := step("t0:ivn t1:iv", &claimForCatalogTxn{Request: RequestID{12}, Claim: ClaimRequest{Txn: txn, First: true, OIDs: 4, Versions: 4}}).(SchemaChangeResult).Request.Reserved
	private, _, _, err := Preview(g.machine.Snapshot(), &CreateTable{Spec: tableSpec("t2", true)}, *reserved)
	if err != nil {
		t.Fatal(err)
	}
	step("t0:ivn t1:iv", &prepareCatalogTxn{Request: RequestID{13}, Preparation: PreparedChanges{Txn: txn, Delta: DiffCatalogs(g.machine.Snapshot(), private), Decision: 1}})
	committed := g.clock.Last() + 10*hlc.Tick
	g.clock.Raise(committed + 10*hlc.Tick)
	if snap, err := g.machine.CatalogAt(committed, g.clock.Last()); snap != nil || err != nil {
		t.Errorf("the catalog is decided while a transaction is prepared (error %v)", err)
	}
	past = append(past, instant{committed - hlc.Tick, "t0:ivn t1:iv"}, instant{committed, "t0:ivn t1:iv t2:iv"})
	step("t0:ivn t1:iv t2:iv", &FinalizeCatalogTxn{Txn: txn, Commit: true, Timestamp: committed})

	for _, want := range past {
		snap, err := g.machine.CatalogAt(want.at, g.clock.Last())
		if err != nil || describeTables(snap) != want.tables {
			t.Fatalf("catalog at %d: got %q, %v; want %q", want.at, describeTables(snap), err, want.tables)
		}
		page, err := g.machine.CatalogHistory(want.at, g.clock.Last())
		for _, next := range page.Deltas {
			var d *CatalogDelta
			if d, err = DecodeDelta(next.Delta); err == nil {
				snap, err = d.Apply(snap)
			}
		}
		if got, want := describeTables(snap), past[len(past)-1].tables; err != nil || got != want {
			t.Errorf("the forward deltas lead to %q, %v; want %q", got, err, want)
		}
	}

	g.apply(&AdvanceCapture{Generation: 1, Trim: committed})
	if _, err := g.machine.CatalogAt(committed-hlc.Tick, g.clock.Last()); !errors.Is(err, changelog.ErrDiscarded) {
		t.Errorf("a read before the floor returned %v", err)
	}
	if capture := g.machine.Capture(); capture.Start != capture.End {
		t.Errorf("after trimming all deltas, the state is %+v", capture)
	}
}

// An ALTER TABLE may be published while a transaction is prepared, whose delta then gets an earlier timestamp. Neither delta may
// contain the other's object, because the later one would bring back its old value.
func TestHistoryOfAlterDuringPreparedGrant(t *testing.T) {
	w, c := newCapturingWorld(t)
	g := w.group
	base := g.machine.Table(w.staticID().Table())
	next := *base
	next.Columns = append(slices.Clone(base.Columns), catalog.Column{Name: "new", Type: datum.Text})
	change := catalog.TableChange{Base: catalog.TableRef{ID: base.ID, Version: base.Version}, Table: &next}
	job := g.apply(&alterTable{Request: RequestID{10}, Change: change})[0].(SchemaChangeResult).Request.Job

	txn := object.TransactionID{Node: "a", Incarnation: 1, Sequence: 1}
	g.apply(&claimForCatalogTxn{Request: RequestID{11}, Claim: ClaimRequest{Txn: txn, First: true}})
	granted := *g.machine.Snapshot().Entry(base.OID, catalog.TableClass)
	granted.ACL = privilege.ACL{{Grantee: privilege.Public, Grantor: granted.Owner, Rights: privilege.Select}}
	granted.Version++
	private := *g.machine.Snapshot()
	private.PutEntry(&granted)
	delta := DiffCatalogs(g.machine.Snapshot(), &private)
	g.apply(&prepareCatalogTxn{Request: RequestID{12}, Preparation: PreparedChanges{Txn: txn, Delta: delta, Decision: 1}})
	committed := g.clock.Last() + hlc.Tick
	g.clock.Raise(committed + 10*hlc.Tick)
	g.apply(&AdvanceJob{Job: job, From: PhaseFence})
	g.apply(&FinalizeCatalogTxn{Txn: txn, Commit: true, Timestamp: committed})

	describe := func(snap *catalog.Snapshot) string {
		return fmt.Sprint(describeTables(snap), " ", slices.Equal(snap.Entry(base.OID, catalog.TableClass).ACL, granted.ACL))
	}
	snap, err := g.machine.CatalogAt(c.Position, g.clock.Last())
	if err != nil {
		t.Fatal(err)
	}
	states := []string{describe(snap)}
	page, err := g.machine.CatalogHistory(c.Position, g.clock.Last())
	for i := 0; i < len(page.Deltas) && err == nil; i++ {
		if delta, err = DecodeDelta(page.Deltas[i].Delta); err == nil {
			snap, err = delta.Apply(snap)
			states = append(states, describe(snap))
		}
	}
	if want := []string{"t0:iv t1:iv false", "t0:iv t1:iv true", "t0:ivn t1:iv true"}; err != nil || !slices.Equal(states, want) {
		t.Errorf("the history passes through %q with the error %v, want %q", states, err, want)
	}
}
