package sqlfn

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// TextBuilder builds a text of at most MaxValueBytes. It reserves memory before allocating it. After an error it
// ignores further writes.
type TextBuilder struct {
	Env  *Env
	Err  error
	b    strings.Builder
	full []string // completed chunks that precede b, kept separate to avoid copying
	size int      // total length of full
}

// chunkBytes is the size at which a TextBuilder starts a new chunk instead of copying its buffer to grow it.
const chunkBytes = 1 << 20

// Len returns the number of bytes written.
func (w *TextBuilder) Len() int { return w.size + w.b.Len() }

// MemoryBytes returns the memory that the writer uses.
func (w *TextBuilder) MemoryBytes() int { return w.size + w.b.Cap() }

// EnsureCapacity makes space for n more bytes. On failure it sets w.Err and returns false.
func (w *TextBuilder) EnsureCapacity(n int) bool {
	if w.Err != nil {
		return false
	}
	if w.Len()+n > MaxValueBytes {
		w.Err = ErrTooLarge()
		return false
	}
	if n <= w.b.Cap()-w.b.Len() {
		return true
	}
	more := 2*w.b.Cap() + n // the capacity that Builder.Grow allocates
	if w.b.Len() > chunkBytes/2 {
		more = max(n, chunkBytes)
	}
	if w.Err = w.Env.ReserveValue(int64(more)); w.Err != nil {
		return false
	}
	if w.b.Len() > chunkBytes/2 {
		w.full = append(w.full, w.b.String())
		w.size += w.b.Len()
		w.b.Reset()
		n = more
	}
	w.b.Grow(n)
	return true
}

// String returns the written text.
func (w *TextBuilder) String() string {
	if len(w.full) == 0 || w.Err != nil {
		return w.b.String()
	}
	all := TextBuilder{Env: w.Env}
	all.EnsureCapacity(w.Len())
	for _, s := range append(w.full, w.b.String()) {
		all.Write(s)
	}
	w.Err = all.Err
	return all.b.String()
}

// Write appends s. It charges work only for a long s, so a caller that writes many short strings must charge the
// work itself.
func (w *TextBuilder) Write(s string) {
	if !w.EnsureCapacity(len(s)) {
		return
	}
	for len(s) >= PieceBytes/4 {
		n := min(len(s), 4*PieceBytes)
		w.b.WriteString(s[:n])
		s = s[n:]
		if w.Err = w.Env.Spend(int64(n) / 4); w.Err != nil {
			return
		}
	}
	w.b.WriteString(s)
}

// WriteUnchecked appends s, for which EnsureCapacity has already made space. It charges no work.
func (w *TextBuilder) WriteUnchecked(s string) { w.b.WriteString(s) }

// Byte appends c.
func (w *TextBuilder) Byte(c byte) {
	if w.EnsureCapacity(1) {
		w.b.WriteByte(c)
	}
}

// Repeat writes s n times.
func (w *TextBuilder) Repeat(s string, n int64) {
	if s == "" || n <= 0 {
		return
	}
	if n > int64(MaxValueBytes/len(s)) {
		w.Err = ErrTooLarge()
	}
	if !w.EnsureCapacity(len(s) * int(n)) {
		return
	}
	block := s
	if few := PieceBytes / len(s); few > 1 && n > 1 {
		block = strings.Repeat(s, int(min(n, int64(few))))
	}
	for left := len(s) * int(n); left > 0 && w.Err == nil; left -= len(block) {
		w.Write(block[:min(left, len(block))])
	}
}

// Text returns the written text as a text value.
func (w *TextBuilder) Text() (datum.Datum, error) {
	s := w.String()
	return datum.NewText(s), w.Err
}

// Bytes returns the written text as a bytea value.
func (w *TextBuilder) Bytes() (datum.Datum, error) {
	s := w.String()
	return datum.NewByteString(s), w.Err
}

// Spend calls Env.Spend and records any error in w.Err.
func (w *TextBuilder) Spend(units int64) {
	if w.Err == nil {
		w.Err = w.Env.Spend(units)
	}
}
