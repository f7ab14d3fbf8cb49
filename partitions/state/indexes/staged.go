package indexes

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// A large transaction is visible long before all of its rows are installed. It therefore stages index entries with its rows, so
// that a lookup need not visit them all. See "Staged index entries" in ../DESIGN.md.

// Coverage lists the indexes that find all rows that a transaction has staged for one table, either by a staged entry or by the
// entry of the stored row. It is a sequence of big-endian OIDs, and is stored in that form.
type Coverage []byte

const oidBytes = 4

// FullCoverage lists all indexes that t maintains.
func FullCoverage(t *schema.Table) (c Coverage) {
	for _, n := range t.Indexes {
		c = binary.BigEndian.AppendUint32(c, uint32(n.OID))
	}
	return c
}

func (c Coverage) has(oid object.OID) bool {
	for ; len(c) >= oidBytes; c = c[oidBytes:] {
		if object.OID(binary.BigEndian.Uint32(c)) == oid {
			return true
		}
	}
	return false
}

func (c Coverage) covers(l *command.IndexLookup, table object.TableID) bool {
	all := !slices.ContainsFunc(l.Terms, func(t command.TermLookup) bool { return !c.has(t.Index) })
	l.Each(func(one *command.IndexLookup) bool {
		all = all && (object.TableID(one.Index) == table || c.has(one.Index))
		return all
	})
	return all
}

// Stager writes the staged index entries of one transaction for one table.
type Stager struct {
	Batch    *storage.Batch
	Table    *schema.Table
	Prefix   []byte   // see stored.StagedEntriesPrefix
	Coverage Coverage // Add can only reduce it

	old, next Writer
	spare     Coverage
}

// Add stages the entries in which a row may differ from the stored row old, which is nil if it is absent or unknown. A row can have
// very many terms, so a change removes an inverted index from the coverage instead.
func (s *Stager) Add(id object.ID, old, row []byte) {
	d, kept := &s.next, s.spare[:0]
	readable := d.decode(s.Table, row)
	compares := readable && old != nil && s.old.decode(s.Table, old)
	for _, n := range s.Table.Indexes {
		changed := !compares || s.differ(n.Columns)
		if !s.Coverage.has(n.OID) || changed && n.Inverted() {
			continue
		}
		if kept = binary.BigEndian.AppendUint32(kept, uint32(n.OID)); !changed || !d.computeKey(n, readable) {
			continue
		}
		d.out = append(append(appendIndex(d.out[:0], s.Prefix, n.OID), d.key...), id.Key()...)
		d.value = binary.AppendUvarint(d.value[:0], uint64(len(id.Key())))
		s.Batch.Set(d.out, d.value)
	}
	s.Coverage, s.spare = kept, s.Coverage
}

// differ reports whether the two decoded rows differ in one of the columns.
func (s *Stager) differ(columns datum.ColumnSet) bool {
	a, b := &s.old, &s.next
	for i := range s.Table.Desc.Columns {
		if !columns.Has(i) {
			continue
		}
		if a.value, b.value = datum.AppendDatum(a.value[:0], a.row[i]), datum.AppendDatum(b.value[:0], b.row[i]); !bytes.Equal(a.value, b.value) {
			return true
		}
	}
	return false
}

func appendIndex(dst, prefix []byte, oid object.OID) []byte {
	return binary.BigEndian.AppendUint32(append(dst, prefix...), uint32(oid))
}

// stagedLayer is an Over layer whose objects a lookup can find by index.
type stagedLayer struct {
	position int    // in LayeredView.Over
	prefix   []byte // of its entries
}

// stagedLayers returns the layers whose coverage includes all indexes of the scanner's lookup.
func (f *Scanner) stagedLayers() (list []stagedLayer, _ error) {
	for i, layer := range f.state.Over {
		prefix := stored.StagedEntriesPrefix(layer.Prefix, f.table.Desc.ID)
		coverage, found, err := f.state.Reader.Get(nil, prefix)
		if err != nil {
			return nil, err
		}
		if found && Coverage(coverage).covers(f.lookup, f.table.Desc.ID) {
			list = append(list, stagedLayer{i, prefix})
		}
	}
	return list, nil
}

// collectStaged adds the staged objects that the lookup matches. It omits the layers that have too many.
func (f *Scanner) collectStaged() error {
	layers, err := f.stagedLayers()
	for i := 0; i < len(layers) && err == nil; i++ {
		staged, whole := *f, true
		f.lookup.Each(func(one *command.IndexLookup) bool {
			if object.TableID(one.Index) != f.table.Desc.ID {
				staged.lookup, staged.keyPrefix = one, appendIndex(nil, layers[i].prefix, one.Index)
				whole, err = staged.collectMatches()
			}
			return whole && err == nil
		})
		if whole && err == nil {
			f.searched, f.objectsLeft, f.bytesLeft = append(f.searched, layers[i].position), staged.objectsLeft, staged.bytesLeft
			err = f.addUninstalled(staged.Matches[len(f.Matches):])
		}
	}
	return err
}

// addUninstalled collects those of the objects that are still staged. The entries of the others may be outdated.
func (f *Scanner) addUninstalled(list []objects.IndexMatch) error {
	for _, m := range list {
		if err := f.env.Spend(command.SeekWork); err != nil {
			return err
		}
		if staged, err := f.state.IsOverridden(m.ID); err != nil {
			return err
		} else if staged {
			f.Matches = append(f.Matches, m)
		}
	}
	return nil
}

// CollectVisibleTopN is like CollectTopN, but also searches the staged entries, and passes the visible version of each object to
// judge. It does nothing, and used is false, if no layer has staged entries.
func (f *Scanner) CollectVisibleTopN(n *TopN, judge func(object.ID, objects.Record) (Verdict, error)) (used, whole bool, _ error) {
	at := slices.IndexFunc(f.table.Indexes, func(n *index.Index) bool { return n.OID == f.lookup.Index })
	layers, err := f.stagedLayers()
	if err != nil || len(layers) == 0 || at < 0 {
		return false, false, err
	}
	f.verifier, f.objectsLeft = &entryVerifier{index: f.table.Indexes[at]}, maxMatches
	_, whole, err = f.CollectTopN(n, true, judge)
	for i := 0; i < len(layers) && whole && err == nil; i++ {
		f.keyPrefix, f.searched = appendIndex(nil, layers[i].prefix, f.lookup.Index), append(f.searched, layers[i].position)
		_, whole, err = f.CollectTopN(n, true, judge)
	}
	return true, whole, err
}

// entryVerifier recomputes the entries of one index.
type entryVerifier struct {
	Writer
	index *index.Index
}

// visibleObject returns the visible version of an object, provided that it has the entry e.
func (f *Scanner) visibleObject(e indexEntry, id object.ID) (r objects.Record, found bool, err error) {
	if r, found, err = f.state.Object(id); !found || err != nil {
		return r, false, err
	}
	v := f.verifier
	found = v.computeKey(v.index, v.decode(f.table, r.Row)) && bytes.Equal(v.key, e.keys)
	return r, found, f.env.Spend(compute.RowWork + int64(len(r.Row)))
}
