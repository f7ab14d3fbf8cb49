package oracle

import (
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/oracle/state"
)

// After a sequence has been set, no node returns a value that it had cached earlier, and no value is returned
// twice.
func TestRestartedSequence(t *testing.T) { bubble.Test(t, testRestartedSequence) }

func testRestartedSequence(t *testing.T) {
	o := startOracle(t)
	seq := o.createSequence("s")
	other, err := NewCache(CacheConfig{}, o.client)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	caches := []*Cache{o.cache, other}
	for round, next := range []int64{100_000, 1, 50_000} {
		for _, c := range caches {
			if _, err := c.AllocateSequence(o.ctx(), seq, 1); err != nil {
				t.Fatal(err)
			}
		}
		var set atomic.Bool
		var wg sync.WaitGroup
		var mu sync.Mutex
		seen := map[int64]bool{}
		for _, c := range caches {
			wg.Go(func() {
				for after := 0; after < 50; {
					was := set.Load()
					values, err := c.AllocateSequence(o.ctx(), seq, 1)
					v := values.First
					if err != nil {
						t.Error(err)
						return
					}
					if !was {
						time.Sleep(time.Millisecond) // so that few values are consumed before the change
						continue
					}
					after++
					mu.Lock()
					if v < next || v > next+20_000 || seen[v] {
						t.Errorf("round %d: %d after the sequence was set to %d, returned before: %v", round, v, next, seen[v])
					}
					seen[v] = true
					mu.Unlock()
				}
			})
		}
		err := o.cache.RestartSequence(o.ctx(), seq, catalog.SequencePosition{Last: next})
		set.Store(true)
		wg.Wait()
		if err != nil {
			t.Fatal(err)
		}
	}
	o.changeLeader()
	if v, err := other.AllocateSequence(o.ctx(), seq, 1); err != nil || v.First < 50_000 {
		t.Errorf("after a leader change the sequence continues at %v, %v", v, err)
	}
}

// Ordered values increase across nodes, even if the nodes hold blocks, and the sequence's position includes them.
func TestOrderedSequence(t *testing.T) { bubble.Test(t, testOrderedSequence) }

func testOrderedSequence(t *testing.T) {
	o := startOracle(t)
	seq := o.createSequence("s")
	other, err := NewCache(CacheConfig{}, o.client)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	var last int64
	for i, c := range []*Cache{o.cache, other, o.cache, other} {
		if _, err := c.AllocateSequence(o.ctx(), seq, 1); err != nil {
			t.Fatal(err)
		}
		for _, ordered := range []*Cache{c, o.cache} {
			v, err := ordered.AllocateOrdered(o.ctx(), seq, 2)
			if err != nil || v.First <= last || v.N != 2 {
				t.Fatalf("round %d: got %v after %d, %v", i, v, last, err)
			}
			last = v.First + 1
			if p, err := ordered.SequencePosition(o.ctx(), seq); err != nil || p.Last != last {
				t.Errorf("round %d: the position is %v after %d, %v", i, p, last, err)
			}
		}
	}
	if err := o.cache.RestartSequence(o.ctx(), seq, catalog.SequencePosition{Last: math.MaxInt64}); err != nil {
		t.Fatal(err)
	}
	if v, err := other.AllocateOrdered(o.ctx(), seq, 2); err != nil || v.First != math.MaxInt64 || v.N != 1 {
		t.Errorf("the last value is %v, %v", v, err)
	}
	if _, err := other.AllocateOrdered(o.ctx(), seq, 1); sqlState(err) != "2200H" {
		t.Errorf("after the last value: %v", err)
	}
}

// createSequence creates a bigint sequence with the default limits.
func (o *oracleUnderTest) createSequence(name string) object.OID {
	o.t.Helper()
	return o.define(catalog.Definition{Class: catalog.SequenceClass, Schema: catalog.PublicSchema, Name: name, Sequence: catalog.NewSequence(datum.Int8)})
}

func (o *oracleUnderTest) define(d catalog.Definition) object.OID {
	o.t.Helper()
	if err := o.cache.ChangeDefinitions(o.ctx(), catalog.DefinitionChange{Set: []catalog.Definition{d}}); err != nil {
		o.t.Fatal(err)
	}
	return o.cache.Catalog().DefinitionOIDs.Get(d.FullName())
}

// A sequence that reaches its limit has returned each value exactly once across all nodes. A cycling sequence then
// wraps around. The position survives a leader change.
func TestSequenceReachesLimit(t *testing.T) { bubble.Test(t, testSequenceReachesLimit) }

func testSequenceReachesLimit(t *testing.T) {
	o := startOracle(t)
	short := catalog.NewSequence(datum.Int4)
	short.Max, short.Increment = 9, 3
	seq := o.define(catalog.Definition{Class: catalog.SequenceClass, Schema: catalog.PublicSchema, Name: "short", Sequence: short})
	other, err := NewCache(CacheConfig{}, o.client)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if p, err := other.SequencePosition(o.ctx(), seq); err != nil || p != (catalog.SequencePosition{Last: 1}) {
		t.Errorf("a new sequence is at %v, %v", p, err)
	}
	for i, c := range []*Cache{o.cache, other, o.cache} {
		if v, err := c.AllocateSequence(o.ctx(), seq, 1); err != nil || v.First != int64(1+3*i) {
			t.Errorf("value %d is %v, %v", i, v, err)
		}
	}
	o.changeLeader()
	for _, c := range []*Cache{o.cache, other} {
		if _, err := c.AllocateSequence(o.ctx(), seq, 1); sqlState(err) != "2200H" {
			t.Errorf("after the last value: %v", err)
		}
		if p, err := c.SequencePosition(o.ctx(), seq); err != nil || p != (catalog.SequencePosition{Last: 7, Called: true}) {
			t.Errorf("the sequence is at %v, %v", p, err)
		}
	}
	next := *o.cache.Catalog().Definitions.Get(seq)
	round := *next.Sequence
	next.Sequence, round.Cycle = &round, true
	o.define(next)
	if v, err := other.AllocateSequence(o.ctx(), seq, 5); err != nil || v != (catalog.SequenceBlock{First: 1, N: 3, Step: 3}) {
		t.Errorf("a cycling sequence continues with %v, %v", v, err)
	}
}

// A node that has not yet learned of a changed increment must not return values that the oracle has not reserved.
func TestSequenceWithOldIncrement(t *testing.T) { bubble.Test(t, testSequenceWithOldIncrement) }

func testSequenceWithOldIncrement(t *testing.T) {
	o := startOracle(t)
	wide := catalog.NewSequence(datum.Int8)
	wide.Increment = 10
	id := o.define(catalog.Definition{Class: catalog.SequenceClass, Schema: catalog.PublicSchema, Name: "s", Sequence: wide})
	old := o.cache.Catalog().Definitions.Get(id)
	next, narrow := *old, *old.Sequence
	next.Sequence, narrow.Increment = &narrow, 1
	o.define(next)
	b := &sequenceBlock{definition: *old.Sequence}
	if stale, err := o.cache.fillBlock(o.ctx(), old, b, 1, false); err != nil || !stale {
		t.Errorf("the node has %+v, %v; the oracle's increment is 1", b.SequenceBlock, err)
	}
}

// After a change that restarts a sequence has returned, no node returns values from the old sequence state, even if
// it has not learned of the change.
func TestSequenceRestartAppliesToAllNodes(t *testing.T) {
	restart := func(o *oracleUnderTest, id object.OID) catalog.DefinitionChange {
		d := *o.cache.Catalog().Definitions.Get(id)
		s := *d.Sequence
		d.Sequence, s.State = &s, 0
		return catalog.DefinitionChange{Set: []catalog.Definition{d}}
	}
	inCatalogTxn := func(alone bool) func(*oracleUnderTest, *catalog.Table) error {
		return func(o *oracleUnderTest, table *catalog.Table) error {
			d := o.newCatalogTxn(1)
			err := d.ChangeDefinitions(o.ctx(), restart(o, table.Columns[0].Sequence))
			if err == nil {
				_, err = d.Prepare(o.ctx(), alone)
			}
			if err == nil && !alone {
				d.Commit(o.ctx(), 0)
			}
			return err
		}
	}
	for name, change := range map[string]func(*oracleUnderTest, *catalog.Table) error{
		"restart": func(o *oracleUnderTest, table *catalog.Table) error {
			return o.cache.ChangeDefinitions(o.ctx(), restart(o, table.Columns[0].Sequence))
		},
		"truncate": func(o *oracleUnderTest, table *catalog.Table) error {
			return o.cache.TruncateTables(o.ctx(), catalog.TruncateRequest{Tables: []catalog.TableRef{{ID: table.ID, Version: table.Version}}, RestartIdentity: true})
		},
		"lost response": func(o *oracleUnderTest, table *catalog.Table) error {
			d := o.newCatalogTxn(1)
			err := d.ChangeDefinitions(o.ctx(), restart(o, table.Columns[0].Sequence))
			if err == nil {
				_, err = d.Prepare(o.ctx(), false)
			}
			if err == nil {
				_, err = o.cache.finalize(o.ctx(), &state.FinalizeCatalogTxn{Txn: d.id, Commit: true})
				d.Commit(o.ctx(), 0)
			}
			return err
		},
		"catalog transaction alone":     inCatalogTxn(true),
		"catalog transaction with rows": inCatalogTxn(false),
	} {
		bubble.Run(t, name, func(t *testing.T) {
			o := startOracle(t)
			spec := tableSpec("t", true)
			spec.Table.Columns[0].Serial = true
			table, _, err := o.cache.CreateTable(o.ctx(), spec)
			if err != nil {
				t.Fatal(err)
			}
			other, err := NewCache(CacheConfig{}, o.client)
			if err != nil {
				t.Fatal(err)
			}
			defer other.Close()
			id := table.Columns[0].Sequence
			if _, err := other.AllocateSequence(o.ctx(), id, 5); err != nil {
				t.Fatal(err)
			}
			old := other.Catalog()
			if err := change(o, table); err != nil {
				t.Fatal(err)
			}
			other.snapshot.Store(old)
			if v, err := other.AllocateSequence(o.ctx(), id, 1); err != nil || v.First != 1 {
				t.Errorf("the first value is %d, %v", v.First, err)
			}
		})
	}
}

// After DROP SEQUENCE has returned, no node returns the sequence's cached values, even if it has not learned of the
// drop. Another sequence may have taken the name.
func TestDropSequenceAppliesToAllNodes(t *testing.T) {
	bubble.Test(t, testDropSequenceAppliesToAllNodes)
}

func testDropSequenceAppliesToAllNodes(t *testing.T) {
	o := startOracle(t)
	id := o.createSequence("s")
	other, err := NewCache(CacheConfig{}, o.client)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if _, err := other.AllocateSequence(o.ctx(), id, 1); err != nil {
		t.Fatal(err)
	}
	old := other.Catalog()
	if err := o.cache.Drop(o.ctx(), catalog.DropRequest{Definitions: []catalog.DefinitionRef{{OID: id, Version: old.Definitions.Get(id).Version}}}); err != nil {
		t.Fatal(err)
	}
	other.snapshot.Store(old)
	if v, err := other.AllocateSequence(o.ctx(), id, 1); err == nil {
		t.Errorf("the sequence returned %d", v.First)
	}
}
