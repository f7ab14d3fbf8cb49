package writes

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Store is the write buffer that a Write is executed on. There are implementations for the log entry that is being
// applied, for a transaction's staged writes, and for a reader that only collects the effects. Changes are visible
// to later operations on the same Store, but not elsewhere until the Store's owner applies them.
type Store interface {
	schema.MarkerSource
	// Object returns the buffered object for id, always the same one for the same id. A large row may be only
	// partly loaded.
	Object(id object.ID) (*BufferedObject, error)
	// Load loads the complete row of an object that Object returned.
	Load(c *BufferedObject) error
	// Scan visits the objects in a span in ascending order, until the callback returns false. The callback's bytes
	// argument is the number of bytes read for the object. If the callback changes an object, the object stays in
	// the buffer. Unchanged objects, and the scanned rows of all objects, are valid only during the callback.
	Scan(s command.Span, each func(c *BufferedObject, bytes int) (more bool, err error)) error
	// Clone returns a copy of row that stays valid as long as the Store's writes do.
	Clone(row []byte) []byte
	// Reserve reserves memory for bytes that are about to be retained for the result.
	Reserve(bytes int) error
	// Put writes an object and retains its row. Remove deletes an existing object. Both set the object's Command
	// field to the current command number.
	Put(c *BufferedObject, r objects.Record)
	Remove(c *BufferedObject)
	// Mark sets the marker of an id, and Unmark deletes it.
	Mark(id object.ID, m stored.Marker) error
	Unmark(id object.ID) error
}

// BufferedObject is an object in a Store's write buffer.
type BufferedObject struct {
	ID      object.ID
	Present bool
	Record  objects.Record
	Dirty   bool   // the object was written or removed
	Command uint64 // number of the command that last changed the object

	// The state machine uses the fields below when it flushes the object.
	Cached           bool   // the object was read, so the cache should keep it
	IndexesUnchanged bool   // if Dirty: no column that a local index reads has changed
	OldIndexEntries  []byte // previous entries, saved on change or taken from the row summary; see indexes.Writer
	OldSize          int64  // if Dirty: objects.Record.Size of the old row, or 0 if there was none
	HadSummary       bool   // if Dirty: the old row had a summary
}

// StorageFailure wraps a storage error to distinguish it from evaluation errors.
type StorageFailure struct{ Err error }

func (f StorageFailure) Error() string { return f.Err.Error() }

// StorageError wraps err in a StorageFailure. It returns nil if err is nil.
func StorageError(err error) error {
	if err == nil {
		return nil
	}
	return StorageFailure{err}
}
