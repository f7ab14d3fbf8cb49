package writes

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Store is what a Write is executed on: the partition as a log entry under execution has it, with what a transaction has
// staged, or as a reader sees it, who collects what would be changed. It keeps the cells: what is put, removed or marked is
// seen by what follows, and by nobody else before the store's owner makes something of it.
type Store interface {
	schema.Source
	// Object returns the cell of an object, the same one for the same id. Of a large row it may have the
	// beginning only.
	Object(id object.ID) (*Cell, error)
	// Load has a cell that Object has returned have all of its row.
	Load(c *Cell) error
	// Scan calls each for the objects in a span, ascending, until it returns false.
	// bytes is what there was to read. A cell that each changes is that of its id from
	// then on; others, and all rows, are valid during the call only.
	Scan(s command.Span, each func(c *Cell, bytes int) (more bool, err error)) error
	// Clone returns a copy of a row that lasts as long as what is put.
	Clone(row []byte) []byte
	// Reserve takes the memory of bytes that are about to be kept for the answer.
	Reserve(bytes int) error
	// Put writes an object; the row is kept. Remove deletes one that is there. Both set
	// the cell's Command to that of the writing.
	Put(c *Cell, r objects.Record)
	Remove(c *Cell)
	// Mark and Unmark change what is remembered of an id.
	Mark(id object.ID, m stored.Marker) error
	Unmark(id object.ID) error
}

// Cell is an object as a Store has it.
type Cell struct {
	ID      object.ID
	Present bool
	Record  objects.Record
	Dirty   bool   // it was put or removed
	Command uint64 // the command that has done so last

	// The state machine notes here what it has to know of an object when the log entry ends.
	Kept        bool   // it was read, and the cache is to have it
	SameEntries bool   // of a dirty one: nothing was changed that local indexes read
	Entries     []byte // those that it had in them, of another dirty one or by its head; see indexes.Writer
	Headed      bool   // of a dirty one: its row had a head
}

// StorageFailure marks an error of storage among the errors of evaluation.
type StorageFailure struct{ Err error }

func (f StorageFailure) Error() string { return f.Err.Error() }

// StorageError marks an error of storage, if there is one.
func StorageError(err error) error {
	if err == nil {
		return nil
	}
	return StorageFailure{err}
}
