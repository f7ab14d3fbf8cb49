package changelist

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// HeaderSeq is the Seq of the header. Those of the entries are higher, and on the scale of command.Change.Order.
const HeaderSeq = 0

// maxBufferBytes limits a fragment, and also the pieces that a Writer has not emitted. A piece is thus at most twice as large.
const maxBufferBytes = 256 << 10

// Fragment is a part of the encoding of a header or an entry.
type Fragment struct {
	Transaction []byte // distinguishes the lists of independent transactions with the same timestamp
	Seq         uint64
	Number      uint32 // counts the fragments with the same Seq, from 0
	Last        bool
	Data        []byte
}

// Writer packs a list into pieces.
type Writer struct {
	transaction string
	emit        func(object.PartitionID, []byte) error
	maxBytes    int
	pieces      map[object.PartitionID][]byte
	bytes       int
}

// NewWriter returns a writer that passes each piece to emit, which may retain it. transaction must be unique in the cluster.
func NewWriter(transaction string, emit func(p object.PartitionID, piece []byte) error) *Writer {
	return &Writer{
		transaction: transaction, emit: emit, maxBytes: inject.Shrink(inject.BulkLoad, maxBufferBytes, 512),
		pieces: make(map[object.PartitionID][]byte),
	}
}

// Add adds an encoded header or entry to the pieces of a partition.
func (w *Writer) Add(p object.PartitionID, seq uint64, encoded []byte) error {
	for number := uint64(0); len(encoded) > 0; number++ {
		piece := w.pieces[p]
		before := len(piece)
		if piece == nil {
			piece = wire.AppendBytes(nil, w.transaction)
		}
		n := min(len(encoded), w.maxBytes)
		piece = binary.AppendUvarint(binary.AppendUvarint(piece, seq), number)
		piece = wire.AppendBytes(wire.AppendBool(piece, n == len(encoded)), encoded[:n])
		w.pieces[p] = piece
		w.bytes += len(piece) - before
		encoded = encoded[n:]
		if w.bytes >= w.maxBytes {
			if err := w.Flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

// Flush emits the remaining pieces.
func (w *Writer) Flush() error {
	for _, p := range slices.Sorted(maps.Keys(w.pieces)) {
		if err := w.emit(p, w.pieces[p]); err != nil {
			return err
		}
	}
	clear(w.pieces)
	w.bytes = 0
	return nil
}

// EachFragment passes the fragments of a piece to visit, until it fails. They alias the piece.
func EachFragment(piece []byte, visit func(Fragment) error) error {
	r := wire.NewReader(piece, ErrMalformed)
	transaction := r.Bytes()
	for r.Err() == nil && r.Len() > 0 {
		f := Fragment{Transaction: transaction, Seq: r.Uvarint(), Number: r.Uvarint32(), Last: r.Bool(), Data: r.Bytes()}
		if r.Err() != nil {
			break
		}
		if err := visit(f); err != nil {
			return err
		}
	}
	return r.Done()
}
