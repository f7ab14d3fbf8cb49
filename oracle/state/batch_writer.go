package state

import (
	"encoding/binary"
	"encoding/json"
	"fmt"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// batchWriter reads and writes the storage batch of one log entry. It keeps the first error, so that its callers
// need not check every read.
type batchWriter struct {
	b   *storage.Batch // nil if the state is not persisted (see Preview)
	err error          // first error; the replica must stop
	buf []byte         // backs the result of key
}

func (w *batchWriter) fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

// key returns the storage key of an id. The result is valid until the next call.
func (w *batchWriter) key(kind byte, id object.ID) []byte {
	w.buf = append(append(w.buf[:0], kind), id...)
	return w.buf
}

func numberKey(kind byte, n uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{kind}, n)
}

func (w *batchWriter) get(key []byte) ([]byte, bool) { return w.checkRead(w.b.Get(nil, key)) }

func (w *batchWriter) checkRead(v []byte, found bool, err error) ([]byte, bool) {
	if err != nil {
		w.fail(err)
		return nil, false
	}
	return v, found
}

// set writes a key to the storage batch. It does nothing if the state is not persisted.
func (w *batchWriter) set(key, value []byte) {
	if w.b != nil {
		w.b.Set(key, value)
	}
}

func (w *batchWriter) delete(key []byte) {
	if w.b != nil {
		w.b.Delete(key)
	}
}

// setJSON stores v as JSON and returns the encoded size, or 0 if the state is not persisted.
func (w *batchWriter) setJSON(key []byte, v any) int {
	if w.b == nil {
		return 0
	}
	text, err := json.Marshal(v)
	if err != nil {
		w.fail(fmt.Errorf("oracle: encode state: %w", err))
		return 0
	}
	w.b.Set(key, text)
	return len(text)
}
