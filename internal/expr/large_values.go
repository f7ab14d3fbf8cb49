package expr

import (
	"hash"
	"io"
	"iter"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/timeslice"
)

// pieceBytes is the size of the pieces in which large values are read and built, so that evaluation can be
// interrupted between pieces.
const pieceBytes = 64 << 10

// textPiece returns the length of the first piece of s, which ends at a character boundary.
func textPiece(s string) int {
	n := len(s)
	if n > pieceBytes {
		for n = pieceBytes; n > pieceBytes-utf8.UTFMax && !utf8.RuneStart(s[n]); n-- {
		}
	}
	return n
}

// pieces splits s at character boundaries and charges cost for each byte. It stops early if evaluation must end,
// and the next call of Spend returns the error.
func (e *Env) pieces(s string, cost int64) iter.Seq[string] {
	return func(yield func(string) bool) {
		for s != "" {
			n := textPiece(s)
			if e.Spend(int64(n)*cost) != nil || !yield(s[:n]) {
				return
			}
			s = s[n:]
		}
	}
}

// mapText applies f to each piece of s and concatenates the results. It charges cost for each byte.
func (e *Env) mapText(s string, cost int64, f func(piece string) string) (datum.Datum, error) {
	if len(s) <= pieceBytes {
		return datum.NewText(f(s)), e.Spend(int64(len(s)) * cost)
	}
	w := textWriter{env: e}
	w.ensureCapacity(len(s))
	for piece := range e.pieces(s, cost) {
		if w.write(f(piece)); w.err != nil {
			break
		}
	}
	return w.text()
}

// textWriter builds a text of at most MaxValueBytes. It reserves memory before allocating it. After an error it
// ignores further writes.
type textWriter struct {
	env  *Env
	err  error
	b    strings.Builder
	full []string // completed chunks that precede b, kept separate to avoid copying
	size int      // total length of full
}

// chunkBytes is the size at which a textWriter starts a new chunk instead of copying its buffer to grow it.
const chunkBytes = 1 << 20

// len returns the number of bytes written.
func (w *textWriter) len() int { return w.size + w.b.Len() }

// memoryBytes returns the memory that the writer uses.
func (w *textWriter) memoryBytes() int { return w.size + w.b.Cap() }

// ensureCapacity makes space for n more bytes. On failure it sets w.err and returns false.
func (w *textWriter) ensureCapacity(n int) bool {
	if w.err != nil {
		return false
	}
	if w.len()+n > MaxValueBytes {
		w.err = tooLarge()
		return false
	}
	if n <= w.b.Cap()-w.b.Len() {
		return true
	}
	more := 2*w.b.Cap() + n // the capacity that Builder.Grow allocates
	if w.b.Len() > chunkBytes/2 {
		more = max(n, chunkBytes)
	}
	if w.err = w.env.reserve(int64(more)); w.err != nil {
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

// string returns the written text.
func (w *textWriter) string() string {
	if len(w.full) == 0 || w.err != nil {
		return w.b.String()
	}
	all := textWriter{env: w.env}
	all.ensureCapacity(w.len())
	for _, s := range append(w.full, w.b.String()) {
		all.write(s)
	}
	w.err = all.err
	return all.b.String()
}

// write appends s. It charges work only for a long s, so a caller that writes many short strings must charge the
// work itself.
func (w *textWriter) write(s string) {
	if !w.ensureCapacity(len(s)) {
		return
	}
	for len(s) >= pieceBytes/4 {
		n := min(len(s), 4*pieceBytes)
		w.b.WriteString(s[:n])
		s = s[n:]
		if w.err = w.env.Spend(int64(n) / 4); w.err != nil {
			return
		}
	}
	w.b.WriteString(s)
}

func (w *textWriter) byte(c byte) {
	if w.ensureCapacity(1) {
		w.b.WriteByte(c)
	}
}

// repeat writes s n times.
func (w *textWriter) repeat(s string, n int64) {
	if s == "" || n <= 0 {
		return
	}
	if n > int64(MaxValueBytes/len(s)) {
		w.err = tooLarge()
	}
	if !w.ensureCapacity(len(s) * int(n)) {
		return
	}
	block := s
	if few := pieceBytes / len(s); few > 1 && n > 1 {
		block = strings.Repeat(s, int(min(n, int64(few))))
	}
	for left := len(s) * int(n); left > 0 && w.err == nil; left -= len(block) {
		w.write(block[:min(left, len(block))])
	}
}

// text returns the written text as a text value.
func (w *textWriter) text() (datum.Datum, error) {
	s := w.string()
	return datum.NewText(s), w.err
}

// bytes returns the written text as a bytea value.
func (w *textWriter) bytes() (datum.Datum, error) {
	s := w.string()
	return datum.NewByteString(s), w.err
}

// concat concatenates strings, reserving memory for a large result.
func (e *Env) concat(parts ...string) (string, error) {
	n := 0
	for _, s := range parts {
		n += len(s)
	}
	if n <= pieceBytes {
		return strings.Join(parts, ""), nil
	}
	w := textWriter{env: e}
	w.ensureCapacity(n)
	for _, s := range parts {
		w.write(s)
	}
	s := w.string()
	return s, w.err
}

// find is like strings.Index, but charges the work and can be interrupted.
func (e *Env) find(s, sub string) int {
	if len(s) <= pieceBytes {
		return strings.Index(s, sub)
	}
	if len(sub) > pieceBytes {
		return e.findLong(s, sub)
	}
	for at := 0; at+len(sub) <= len(s); at += 16 * pieceBytes {
		window := s[at:min(at+16*pieceBytes+len(sub)-1, len(s))]
		if i := strings.Index(window, sub); i >= 0 {
			return at + i
		}
		if e.Spend(int64(len(window))) != nil {
			return -1
		}
	}
	return -1
}

// findLong implements find for a long substring with a rolling hash (Rabin-Karp).
func (e *Env) findLong(s, sub string) int {
	const base = 0x9e3779b97f4a7c15
	if len(sub) > len(s) {
		return -1
	}
	want, have, first := uint64(0), uint64(0), uint64(1) // first becomes base^len(sub)
	for i := range len(sub) {
		want, have, first = want*base+uint64(sub[i]), have*base+uint64(s[i]), first*base
		if i%pieceBytes == 0 && e.Spend(4*pieceBytes) != nil {
			return -1
		}
	}
	for i := 0; ; i++ {
		if have == want {
			if s[i:i+len(sub)] == sub {
				return i
			}
			if e.Spend(int64(len(sub))) != nil {
				return -1
			}
		}
		if i+len(sub) == len(s) || i%pieceBytes == 0 && e.Spend(2*pieceBytes) != nil {
			return -1
		}
		have = have*base + uint64(s[i+len(sub)]) - first*uint64(s[i])
	}
}

// findWork is the work charged for starting a search.
const findWork = 32

// count is like strings.Count, but charges the work and can be interrupted.
func (e *Env) count(s, sub string) int {
	n := 0
	if sub == "" {
		return int(e.runeCount(s)) + 1
	}
	for i := e.find(s, sub); i >= 0 && e.Spend(findWork) == nil; i = e.find(s, sub) {
		s = s[i+len(sub):]
		n++
	}
	return n
}

// hash feeds s to h in pieces, charging the work, and returns the digest.
func (e *Env) hash(h hash.Hash, s string) []byte {
	for at := 0; at < len(s) && e.Spend(4*int64(min(pieceBytes, len(s)-at))) == nil; at += pieceBytes {
		io.WriteString(h, s[at:min(at+pieceBytes, len(s))])
	}
	return h.Sum(nil)
}

// spend calls Env.Spend and records any error in w.err.
func (w *textWriter) spend(units int64) {
	if w.err == nil {
		w.err = w.env.Spend(units)
	}
}

// interruptedAt polls Interrupt at every 256th step of a loop. It is for loops that charge no work.
func (e *Env) interruptedAt(step int) error { return pollInterrupt(e.Interrupt, step) }

// Interrupter cancels long-running work by returning an error from Err, as a context.Context does. A nil
// Interrupter never cancels.
type Interrupter = timeslice.Stopper

// pollInterrupt returns stop's error at every 256th step of a loop, and nil at the other steps.
func pollInterrupt(stop Interrupter, step int) error {
	if step%256 != 255 || stop == nil {
		return nil
	}
	return stop.Err()
}

// pollBeforeChild polls stop before a traversal visits child number i of a node. It polls before every large child,
// and once for every 256 small children.
func pollBeforeChild(stop Interrupter, i int, child Expr) error {
	if _, constant := child.(*Const); stop == nil || i%256 != 255 && (constant || Size(child) < manyNodes) {
		return nil
	}
	return stop.Err()
}
