package backups

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/maphash"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// maxFilterBytes limits rowVersions.filter. With ten million changed rows, it passes about a quarter of the others.
const maxFilterBytes = 4 << 20

// The sorter keeps its buffer while the loaders need memory too. It therefore gets only enough for about a hundred runs, judging
// by the compressed size of the changes.
const (
	minSortBytes = 4 << 20
	sortRatio    = 16
)

// rowVersions finds the last version of each row that has changed since the base backup.
type rowVersions struct {
	sorter *extsort.Sorter
	// account is the sorter's own, so that its buffer leaves the session's limit to the files and the loaders.
	account *memory.Account
	// filter is a Bloom filter of the changed IDs, with one hash function. The base's rows that it rejects bypass the sorter, so
	// the temporary files grow with the changes and not with the tables.
	filter     []byte
	seed       maphash.Seed
	tables     map[object.TableID]*versionedTable
	key, value []byte
}

// versionedTable is a restored table, or the entry table of one of its dml.CopiedIndexes.
type versionedTable struct {
	owner *restoredTable
	part  int // index into owner.oids
	// archived is the descriptor at the restored instant, with the archive's OIDs.
	archived *catalog.Table
	decoder  *changelog.RowDecoder
	changed  bool
}

// oid returns the OID of the table or the index.
func (t *versionedTable) oid() object.OID { return t.owner.oids[t.part] }

func (v *rowVersions) filterBit(id object.ID) (b *byte, mask byte) {
	h := maphash.String(v.seed, string(id))
	return &v.filter[h>>3%uint64(len(v.filter))], 1 << (h & 7)
}

// versionSuffixBytes is the length of the end of a sort key that orders the versions of one object.
const versionSuffixBytes = 9

// add adds a version of an object. row is nil for a deletion, and at is 0 for the base's version.
func (v *rowVersions) add(ctx context.Context, id object.ID, at hlc.Timestamp, p object.PartitionID, row []byte) error {
	v.key = wire.AppendBytes(binary.BigEndian.AppendUint32(v.key[:0], uint32(id.Table())), id)
	// The latest version sorts first. If one transaction has deleted the object in a partition and created it in another, it exists.
	v.key = wire.AppendBool(binary.BigEndian.AppendUint64(v.key, ^uint64(at)), row == nil)
	v.value = append(binary.BigEndian.AppendUint32(v.value[:0], uint32(p)), row...)
	if b, mask := v.filterBit(id); at != 0 {
		*b |= mask
	}
	if v.sorter.Add(v.key, v.value) {
		return nil
	}
	return v.sorter.Spill(ctx)
}

// drain passes the last version of each object to use, unless that is a deletion. The objects of a table are consecutive.
func (v *rowVersions) drain(ctx context.Context, use func(table object.TableID, p object.PartitionID, row []byte) error) error {
	var previous []byte
	return v.sorter.Drain(ctx, func(key, value []byte) error {
		id, deleted := key[:len(key)-versionSuffixBytes], key[len(key)-1] != 0
		if bytes.Equal(id, previous) {
			return nil
		}
		if previous = append(previous[:0], id...); deleted {
			return nil
		}
		return use(object.TableID(binary.BigEndian.Uint32(key)), object.PartitionID(binary.BigEndian.Uint32(value)), value[4:])
	})
}

// readChanges reads and thereby verifies the segments. It sorts the changes of the restored tables, and sets the positions of the
// sequences.
func (r *restoreRun) readChanges(ctx context.Context) error {
	p, settings := r.point, r.session.Settings
	filterBytes := min(1+p.storedSize(backup.Rows), maxFilterBytes) // a compressed change takes several bytes
	if err := r.held.Add(ctx, filterBytes); err != nil {
		return err
	}
	sortBytes := min(max(p.storedSize(backup.Rows)/sortRatio, minSortBytes), settings.WorkMemBytes())
	account := settings.Memory.OpenSibling()
	v := &rowVersions{
		account: account, sorter: extsort.New(account, settings.Disk, sortBytes),
		filter: make([]byte, filterBytes), seed: maphash.MakeSeed(), tables: make(map[object.TableID]*versionedTable),
	}
	r.versions = v
	for i := range r.tables {
		t := &r.tables[i]
		parts := []*catalog.Table{p.catalog.TableByOID(t.OID)}
		for _, x := range dml.CopiedIndexes(t.Table) {
			parts = append(parts, parts[0].EntryTable(x))
		}
		for part, archived := range parts {
			decoder, err := changelog.NewRowDecoder(archived)
			if err != nil {
				return errDamaged(r.reader, baseFile, "the descriptor of table \"%s\" is invalid: %s", t.Name, message(err))
			}
			v.tables[archived.ID] = &versionedTable{owner: t, part: part, archived: archived, decoder: decoder}
			t.versioned = append(t.versioned, v.tables[archived.ID])
		}
	}
	r.progress.begin("reading changes", "bytes", p.storedSize(backup.Rows))
	last := &p.segments[len(p.segments)-1]
	err := p.reader.read(ctx, p.segments, backup.Rows, p.changes, func(s *backup.Segment, record segmentRecord) error {
		if record.kind == sequencesRecord {
			if s == last && r.setPositions(record.payload) != nil {
				return s.Damaged(backup.Rows, "the positions of the sequences are invalid")
			}
			return nil
		}
		in := wire.NewReader(record.payload, backup.ErrDamaged)
		partition, id := object.PartitionID(in.Uvarint32()), object.ID(in.Text())
		row := in.Rest()
		if record.kind == deleteRecord {
			row = nil
		} else if record.kind != rowRecord || len(row) == 0 {
			in.Reject("unknown kind")
		}
		if in.Err() != nil {
			return s.Damaged(backup.Rows, "a record is invalid")
		}
		t := v.tables[id.Table()]
		if t == nil || r.excerpt != nil && !r.excerpt.mayNeed(t.oid(), id) {
			return nil
		}
		t.changed = true
		return v.add(ctx, id, record.timestamp, partition, row)
	})
	if err == nil && r.img.Positions == nil {
		return last.Damaged(backup.Rows, "the positions of the sequences are missing")
	}
	return err
}

// setPositions takes the positions of the image's sequences from the payload of a sequencesRecord.
func (r *restoreRun) setPositions(payload []byte) error {
	var versions []changelog.SequenceVersion
	if err := format.Unmarshal(payload, &versions); err != nil {
		return err
	}
	byState := changelog.PositionsAt(versions, r.point.changes.Until)
	r.img.Positions = make(map[object.OID]catalog.SequencePosition)
	for _, d := range r.img.Definitions {
		if d.Sequence == nil {
			continue
		}
		at, used := byState[d.Sequence.State]
		if !used {
			at = d.Sequence.StartPosition()
		}
		r.img.Positions[d.OID] = at
	}
	return nil
}

// readBaseRows passes the base's rows of t to add, with the columns that t has at the restored instant. Those that may have
// changed go to the sorter instead.
func (r *restoreRun) readBaseRows(ctx context.Context, t *versionedTable, add addRow) error {
	missing, err := t.decoder.Decode(datum.AppendRow(nil, nil))
	if err != nil {
		return err
	}
	var row, key []datum.Datum
	var stored []byte
	file, count := r.point.baseFile(t.archived.ID)
	err = readRecords(ctx, r.reader, file, count, r.session.Settings.Memory, func(p object.PartitionID, payload []byte) (err error) {
		if row, err = datum.DecodeTupleInPlace(nil, payload, row[:0]); err != nil || len(row) > len(missing) {
			return errInvalidRow
		}
		if row = append(row, missing[len(row):]...); !t.changed {
			return add(row, p)
		}
		key = key[:0]
		for _, c := range t.archived.PrimaryKey {
			if key = append(key, row[c]); !row[c].IsNull() && row[c].Kind() != t.archived.Columns[c].Type.Kind() {
				return errInvalidRow
			}
		}
		id, err := plan.KeyOf(t.archived, key)
		if err != nil {
			return err
		}
		if b, mask := r.versions.filterBit(id); *b&mask == 0 {
			return add(row, p)
		}
		stored = datum.AppendRow(stored[:0], row)
		return r.versions.add(ctx, id, 0, p, stored)
	})
	if errors.Is(err, errInvalidRow) {
		return errDamaged(r.reader, file, "a record is not a row of table \"%s\"", t.owner.Name)
	}
	return err
}

// loadChangedRows loads the rows that have passed through the sorter. It must follow loadTable for all tables.
func (r *restoreRun) loadChangedRows(ctx context.Context) error {
	var current *versionedTable
	var loader *dml.TableLoader
	var add addRow
	finish := func() error {
		if loader == nil {
			return nil
		}
		defer loader.Close()
		return loader.Commit(ctx)
	}
	err := r.versions.drain(ctx, func(id object.TableID, p object.PartitionID, stored []byte) (err error) {
		if t := r.versions.tables[id]; t != current {
			if err := finish(); err != nil {
				return err
			}
			if loader, err = r.newLoader(t.owner); err != nil {
				return err
			}
			current, add = t, r.rowAdder(ctx, t.owner, t.part, loader)
		}
		row, err := current.decoder.Decode(stored)
		if err != nil {
			return errInvalidRow
		}
		return add(row, p)
	})
	if err == nil {
		return finish()
	}
	if loader != nil {
		loader.Close()
	}
	if errors.Is(err, errInvalidRow) {
		return r.point.errInvalidChange(current)
	}
	return err
}

func (p *restorePoint) errInvalidChange(t *versionedTable) error {
	return p.errDamaged("a change is not a row of table \"%s\"", t.owner.Name)
}
