package spilled

import (
	"encoding/binary"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/spill"
)

// Row is one version of an object. A set of ids, or of index entries, uses only some of the fields.
type Row struct {
	ID  object.ID
	At  object.Location
	Row []byte // nil if the object is deleted
	// Seq is the position of the write in its transaction. The version with the highest one is the newest.
	Seq uint64
	// Revision is the revision of the stored object that the transaction replaces, or 0 if there is none.
	Revision object.Revision
	// Flags is for the caller's use.
	Flags uint64
}

// sortedRun is a sequence of rows in id order. Each row takes two records, first its head and then its data, so that a
// merge has to hold only ids in memory. A head is the id, the other fields as varints, and the length of those varints.
type sortedRun struct {
	*spill.Run
	last  object.ID
	count int64
	level int // number of merges that its rows went through
	// minSeq and maxSeq bound Row.Seq. Rows above maxSeq have been rolled back.
	minSeq, maxSeq uint64

	index  sparseIndex
	filter bloomFilter // nil until Rows.Maintain builds it
	misses int64       // searches for one id that have read the run in vain
	search *runReader  // nil until the first search
	// resume holds the start of the latest search. All rows before its offset have lower ids.
	resume indexEntry
}

// append adds a row. It returns buf, which it uses for encoding.
func (r *sortedRun) append(buf []byte, row *Row) ([]byte, error) {
	if r.count++; r.count == 1 {
		r.minSeq = row.Seq
	}
	r.last, r.minSeq, r.maxSeq = row.ID, min(r.minSeq, row.Seq), max(r.maxSeq, row.Seq)
	r.index.offer(row.ID, r.Size())
	buf = append(buf[:0], row.ID...)
	for _, field := range [...]uint64{uint64(row.At.Partition), uint64(row.At.Version), row.Seq, uint64(row.Revision), row.Flags} {
		buf = binary.AppendUvarint(buf, field)
	}
	buf = append(buf, byte(len(buf)-len(row.ID)))
	if err := r.Append(buf); err != nil {
		return buf, err
	}
	return buf, r.Append(row.Row)
}

func (r *sortedRun) overlaps(s command.Span) bool {
	return s.Start <= r.last && r.index.entries[0].id < s.End
}

func (r *sortedRun) release() {
	if r.search != nil {
		r.search.records.Close()
	}
	r.Release()
}

var errDamaged = errors.New("spilled: temporary file is corrupt")

// runReader reads the rows of a run. Each successful call of Next must be followed by one of row or skip.
type runReader struct {
	run        *sortedRun
	records    *spill.Reader
	id, fields []byte // valid until the next read
}

func (r *sortedRun) newReader() *runReader { return &runReader{run: r, records: r.Reader()} }

// Next implements extsort.Input. It reads the head of a row.
func (in *runReader) Next() (id []byte, ok bool, err error) {
	head, ok, err := in.records.Next()
	if !ok {
		return nil, false, err
	}
	last := len(head) - 1
	if last < 0 || int(head[last]) > last {
		return nil, false, errDamaged
	}
	split := last - int(head[last])
	in.id, in.fields = head[:split], head[split:last]
	return in.id, true, nil
}

// row returns the current row, whose data is valid until the next read. visible is false if it was rolled back.
func (in *runReader) row() (r Row, visible bool, err error) {
	var fields [5]uint64
	for i, rest := 0, in.fields; i < len(fields); i++ {
		n := 0
		if fields[i], n = binary.Uvarint(rest); n <= 0 {
			return r, false, errDamaged
		}
		rest = rest[n:]
	}
	r = Row{
		ID: object.ID(in.id), At: object.Location{Partition: object.PartitionID(fields[0]), Version: object.LocationVersion(fields[1])},
		Seq: fields[2], Revision: object.Revision(fields[3]), Flags: fields[4],
	}
	if r.Row, err = in.data(); len(r.Row) == 0 {
		r.Row = nil
	}
	return r, err == nil && r.Seq <= in.run.maxSeq, err
}

func (in *runReader) skip() error {
	_, err := in.data()
	return err
}

func (in *runReader) data() ([]byte, error) {
	data, ok, err := in.records.Next()
	if err == nil && !ok {
		err = errDamaged
	}
	return data, err
}
