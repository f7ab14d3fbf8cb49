package indexes

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Check verifies a table's local indexes in both directions: every object must have its index entries, and every
// index entry must match an object. It calls report for each mismatch, and stops if report returns an error.
func Check(ctx context.Context, t *schema.Table, r storage.Reader, report func(command.IndexMismatch) error) error {
	c := indexChecker{ctx: ctx, r: r, report: report, built: make([]object.ID, len(t.Indexes)), indexes: t.Indexes, one: *t,
		present: make(map[object.OID]int)}
	if len(t.Indexes) == 0 {
		return nil
	}
	for i, n := range t.Indexes {
		b, found, err := r.Get(nil, stored.AppendIndexKey(nil, stored.PrefixIndexes, t.Desc.ID, n.OID))
		switch {
		case err != nil:
			return err
		case !found || len(b) == 0:
			return stored.Corrupt("index")
		case b[0] == stored.IndexBuilt:
			c.built[i] = object.NewID(t.Desc.ID+1, nil)
		case b[0] == stored.IndexBuilding: // during a load, any entry may be missing
			c.built[i] = object.ID(b[1:])
		}
	}
	lower, upper := stored.TableRange(objects.Prefix, t.Desc.ID)
	if err := stored.ScanRange(r, lower, upper, c.checkObject); err != nil {
		return err
	}
	for _, n := range t.Indexes {
		c.keyPrefix = stored.AppendIndexKey(nil, stored.PrefixIndexEntries, t.Desc.ID, n.OID)
		c.one.Indexes = []*index.Index{n}
		if n.Inverted() {
			if only, err := c.hasOnlyPresentEntries(n); err != nil {
				return err
			} else if only {
				continue
			}
		}
		if err := stored.ScanRange(r, c.keyPrefix, stored.KeyEnd(c.keyPrefix), c.checkEntry); err != nil {
			return err
		}
	}
	return nil
}

// indexChecker compares the local indexes of one table with its objects, using constant memory.
type indexChecker struct {
	ctx       context.Context
	r         storage.Reader
	report    func(command.IndexMismatch) error
	indexes   []*index.Index
	built     []object.ID  // per index: the first object that the backfill has not reached
	one       schema.Table // copy of the table with only the indexes being checked
	keyPrefix []byte       // key prefix of the index being checked
	deriver   Writer
	key       []byte
	seen      int
	present   map[object.OID]int // per index: the expected entries that exist
}

// interrupted returns an error if the context is cancelled. It is called at every step, so it checks the context
// only on every 256th call.
func (c *indexChecker) interrupted() error {
	if c.seen++; c.seen%256 == 0 && c.ctx.Err() != nil {
		return context.Cause(c.ctx)
	}
	return nil
}

// checkObject verifies that an object's index entries exist.
func (c *indexChecker) checkObject(key, value []byte) error {
	record, err := objects.Decode(value)
	if err == nil {
		err = c.interrupted()
	}
	if err != nil {
		return err
	}
	id := object.ID(key[1:])
	c.one.Indexes = c.indexes
	entries := c.deriver.EntriesOf(&c.one, record.Row)
	for i, n := range c.indexes {
		var e indexEntry
		if e, entries = cutEntry(entries); e.keys == nil || id >= c.built[i] {
			continue
		}
		if err := c.findEntries(n, id, e); err != nil {
			return err
		}
	}
	return nil
}

// findEntries reports an object once if it lacks any of its entries in one index.
func (c *indexChecker) findEntries(n *index.Index, id object.ID, all indexEntry) error {
	for e := range all.stored(n) {
		c.key = AppendEntryKey(c.key[:0], n.OID, e.keys, id)
		if _, found, err := c.r.Get(nil, c.key); err != nil {
			return err
		} else if !found {
			return c.report(command.IndexMismatch{Index: n.OID, ID: id, Missing: true})
		}
		if c.present[n.OID]++; n.Inverted() {
			if err := c.interrupted(); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasOnlyPresentEntries reports whether the index being checked has no entries other than those that findEntries found.
// Counting spares an inverted index from extracting a row's terms again for each of them.
func (c *indexChecker) hasOnlyPresentEntries(n *index.Index) (bool, error) {
	count := 0
	err := stored.ScanRange(c.r, c.keyPrefix, stored.KeyEnd(c.keyPrefix), func(key, value []byte) error {
		count++
		_, _, err := readEntry(key[len(c.keyPrefix):], value, &c.one)
		return cmp.Or(err, c.interrupted())
	})
	return count == c.present[n.OID], err
}

// checkEntry verifies that an index entry matches an existing object.
func (c *indexChecker) checkEntry(key, value []byte) error {
	if err := c.interrupted(); err != nil {
		return err
	}
	e, id, err := readEntry(key[len(c.keyPrefix):], value, &c.one)
	if err != nil {
		return err
	}
	record, found, err := objects.Store{Reader: c.r}.Read(id)
	if err != nil {
		return err
	}
	if found {
		all, _ := cutEntry(c.deriver.EntriesOf(&c.one, record.Row))
		for wanted := range all.stored(c.one.Indexes[0]) {
			if wanted.equal(e) {
				return nil
			}
		}
	}
	return c.report(command.IndexMismatch{Index: c.one.Indexes[0].OID, ID: id})
}
