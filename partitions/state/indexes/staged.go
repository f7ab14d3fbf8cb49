package indexes

import (
	"bytes"
	"errors"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/index"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// StagedIndexes holds in-memory indexes on the staged rows of large transactions. Staged rows have no stored index
// entries, so each lookup would otherwise scan all of them until the commit has been applied. It is safe for concurrent
// use.
type StagedIndexes struct {
	Memory *memory.Budget

	mu      sync.Mutex
	indexes map[stagedIndexID]*stagedIndex
}

type stagedIndexID struct {
	layer  string // objects.Layer.Prefix
	table  object.TableID
	schema object.SchemaVersion
	index  object.OID
}

// stagedIndex indexes the rows that one transaction has staged in one table. A commit only removes staged rows, so the
// index also serves all later states.
type stagedIndex struct {
	touched uint64 // the table's last change in the indexed state
	// The fields below are guarded by StagedIndexes.mu.
	entries stagedEntries // nil during the build, or if memory was short
	expiry  *time.Timer   // nil during the build
}

// stagedEntries is sorted by key.
type stagedEntries []stagedEntry

type stagedEntry struct {
	key string // the index keys or a term, followed by the primary key
	id  object.ID
}

const (
	// fewStagedRows is the number of a transaction's rows in a table that are scanned without an index.
	fewStagedRows = 256
	// stagedEntryBytes is the size of a stagedEntry and of the spare capacity of its slice, excluding its strings.
	stagedEntryBytes = 64
	// stagedIndexIdleTime is how long an unused stagedIndex is kept.
	stagedIndexIdleTime = time.Second
)

// Restrict extends the restriction that lookup l has put on the stored objects of s to its staged rows. It does nothing
// if there are few of them, or if it cannot exclude most. c may be nil.
func (c *StagedIndexes) Restrict(env *expr.Env, s *objects.LayeredView, t *schema.Table, l *command.IndexLookup) error {
	if c == nil || len(s.Over) == 0 || len(s.Under) > 0 || !s.IsRestricted() || len(s.Hidden.Overlapping(command.TableSpan(t.Desc.ID))) > 0 {
		return nil
	}
	found, large, err := listSmallLayers(s, t.Desc.ID)
	if err != nil || len(large) == 0 {
		return err
	}
	budget := minMatchBudget + len(found) - s.MatchCount()
	for _, layer := range large {
		ranges, indexed, err := c.search(env, s, layer, t, l)
		if err != nil || indexed == 0 {
			return err
		}
		budget += indexed / lookupCost
		for _, r := range ranges {
			if len(found)+len(r) > min(budget, maxMatches) {
				return nil
			}
			for _, e := range r {
				found = append(found, objects.IndexMatch{ID: e.id})
			}
		}
	}
	if len(found) > budget {
		return nil
	}
	return s.RestrictLayersTo(found)
}

func layerBounds(layer *objects.Layer, table object.TableID) (lower, upper []byte) {
	span := command.TableSpan(table)
	return append(slices.Clip(layer.Prefix), span.Start...), append(slices.Clip(layer.Prefix), span.End...)
}

// listSmallLayers returns a table's objects in the layers that have few of them, and the other layers.
func listSmallLayers(s *objects.LayeredView, table object.TableID) (list []objects.IndexMatch, large []*objects.Layer, err error) {
	kind := s.Over[0].Prefix[0]
	it, err := s.Reader.NewIterator([]byte{kind}, []byte{kind + 1})
	if err != nil {
		return nil, nil, err
	}
	for i := 0; i < len(s.Over) && it.Err() == nil; i++ {
		layer, before := &s.Over[i], len(list)
		lower, upper := layerBounds(layer, table)
		for ok := it.SeekGE(lower); ok && bytes.Compare(it.Key(), upper) < 0; ok = it.Next() {
			if len(list)-before == fewStagedRows {
				list, large = list[:before], append(large, layer)
				break
			}
			list = append(list, objects.IndexMatch{ID: object.ID(it.Key()[len(layer.Prefix):])})
		}
	}
	err = it.Err()
	return list, large, closeAfter(it, err)
}

// search returns the entries of a layer that a lookup may match. indexed is the cost of scanning the layer instead, in
// objects, or 0 if an index is not available.
func (c *StagedIndexes) search(env *expr.Env, s *objects.LayeredView, layer *objects.Layer, t *schema.Table, l *command.IndexLookup) (found []stagedEntries, indexed int, err error) {
	indexed = fewStagedRows
	open := func(id object.OID) (entries stagedEntries) {
		if entries, err = c.entriesOf(env, s, layer, t, id); entries != nil {
			found, indexed = append(found, entries.in(string([]byte{index.Unknown}), "")), max(indexed, len(entries))
		}
		return entries
	}
	available := true
	l.Each(func(one *command.IndexLookup) bool {
		if object.TableID(one.Index) == t.Desc.ID { // these objects are among the stored matches
			return true
		}
		entries := open(one.Index)
		for _, span := range one.Spans {
			from, to := index.Range(span.Start.Key(), span.End.Key())
			if span.End.Table() != span.Start.Table() {
				to = ""
			}
			found = append(found, entries.in(from, to))
		}
		available = entries != nil
		return available
	})
	for i := 0; i < len(l.Terms) && available; i++ {
		entries := open(l.Terms[i].Index)
		found, available = append(found, entries.rarestClause(l.Terms[i].Clauses)...), entries != nil
	}
	if !available {
		return nil, 0, err
	}
	return found, indexed, nil
}

// in returns the entries in [from, to). An empty to means that there is no upper bound.
func (list stagedEntries) in(from, to string) stagedEntries {
	if to != "" {
		list = list[:sort.Search(len(list), func(i int) bool { return list[i].key >= to })]
	}
	return list[sort.Search(len(list), func(i int) bool { return list[i].key >= from }):]
}

// rarestClause returns the entries of the clause that has the fewest.
func (list stagedEntries) rarestClause(clauses []command.TermClause) []stagedEntries {
	rarest, fewest := []stagedEntries{list}, len(list)
	for _, c := range clauses {
		var ranges []stagedEntries
		count := 0
		for _, t := range c.Terms {
			r := list.in(t.Key, string(datum.PrefixEnd([]byte(t.Key))))
			ranges, count = append(ranges, r), count+len(r)
		}
		if count < fewest {
			rarest, fewest = ranges, count
		}
	}
	return rarest
}

// entriesOf returns the entries of a layer in an index, and computes them on first use. It returns nil if memory is
// short, or if another reader is computing them. Waiting for that reader would hold a time slice that it may need.
func (c *StagedIndexes) entriesOf(env *expr.Env, s *objects.LayeredView, layer *objects.Layer, t *schema.Table, oid object.OID) (entries stagedEntries, err error) {
	at := slices.IndexFunc(t.Indexes, func(n *index.Index) bool { return n.OID == oid })
	touched, err := stored.Lookup{Store: s.Store}.LastTouched(t.Desc.ID)
	if at < 0 || err != nil {
		return nil, err
	}
	id, x := stagedIndexID{string(layer.Prefix), t.Desc.ID, t.Desc.Version, oid}, &stagedIndex{touched: touched}
	if entries, known := c.findOrAdd(id, x); known {
		return entries, nil
	}
	account := c.Memory.Open()
	drop := func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if account.Close(); c.indexes[id] == x {
			delete(c.indexes, id)
		}
	}
	one := *t
	one.Indexes = t.Indexes[at : at+1]
	entries, err = indexLayer(env, s, layer, &one, &memory.Reservation{Account: account})
	if errors.Is(err, errNoMemory) {
		account.Close()
	} else if err != nil {
		drop()
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	x.entries, x.expiry = entries, time.AfterFunc(stagedIndexIdleTime, drop)
	return entries, nil
}

// findOrAdd returns the entries of an index that is at least as old as x. If there is none, it adds x.
func (c *StagedIndexes) findOrAdd(id stagedIndexID, x *stagedIndex) (_ stagedEntries, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.indexes[id]; old != nil && old.touched <= x.touched {
		if old.expiry != nil {
			old.expiry.Reset(stagedIndexIdleTime)
		}
		return old.entries, true
	}
	if c.indexes == nil {
		c.indexes = make(map[stagedIndexID]*stagedIndex)
	}
	c.indexes[id] = x
	return nil, false
}

var errNoMemory = errors.New("no memory for an index on staged rows")

// indexLayer computes the entries of a layer in the only index of t. The result is nil only with an error.
func indexLayer(env *expr.Env, s *objects.LayeredView, layer *objects.Layer, t *schema.Table, held *memory.Reservation) (stagedEntries, error) {
	var w Writer
	entries := stagedEntries{}
	lower, upper := layerBounds(layer, t.Desc.ID)
	err := stored.ScanRange(s.Reader, lower, upper, func(key, value []byte) error {
		r, present, err := layer.Decode(value)
		if err == nil {
			err = env.Spend(compute.RowWork + int64(len(r.Row)))
		}
		if err != nil || !present {
			return err
		}
		id := object.ID(key[len(layer.Prefix):])
		for keys := range w.keysOf(t, r.Row) {
			if !held.TrySpillable(int64(stagedEntryBytes + len(keys) + 2*len(id))) {
				return errNoMemory
			}
			entries = append(entries, stagedEntry{string(keys) + id.Key(), id})
		}
		return nil
	})
	if err == nil {
		err = datum.Sort(env, entries, func(a, b stagedEntry) int { return strings.Compare(a.key, b.key) })
	}
	if err != nil {
		return nil, err
	}
	return entries, nil
}
