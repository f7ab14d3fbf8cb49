package sqlfn

import (
	"hash"
	"io"
	"iter"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// PieceBytes is the size of the pieces in which large values are read and built, so that evaluation can be
// interrupted between pieces.
const PieceBytes = 64 << 10

// TextPiece returns the length of the first piece of s, which ends at a character boundary.
func TextPiece(s string) int {
	n := len(s)
	if n > PieceBytes {
		for n = PieceBytes; n > PieceBytes-utf8.UTFMax && !utf8.RuneStart(s[n]); n-- {
		}
	}
	return n
}

// Pieces iterates over s in pieces that end at character boundaries, and charges cost units of work per byte. If the
// work budget runs out or evaluation is interrupted, the iteration ends early and the next call of Spend returns the
// error.
func (e *Env) Pieces(s string, cost int64) iter.Seq[string] {
	return func(yield func(string) bool) {
		for s != "" {
			n := TextPiece(s)
			if e.Spend(int64(n)*cost) != nil || !yield(s[:n]) {
				return
			}
			s = s[n:]
		}
	}
}

// MapText applies f to each piece of s and concatenates the results. It charges cost for each byte.
func (e *Env) MapText(s string, cost int64, f func(piece string) string) (datum.Datum, error) {
	if len(s) <= PieceBytes {
		return datum.NewText(f(s)), e.Spend(int64(len(s)) * cost)
	}
	w := TextBuilder{Env: e}
	w.EnsureCapacity(len(s))
	for piece := range e.Pieces(s, cost) {
		if w.Write(f(piece)); w.Err != nil {
			break
		}
	}
	return w.Text()
}

// Concat concatenates strings, reserving memory for a large result.
func (e *Env) Concat(parts ...string) (string, error) {
	n := 0
	for _, s := range parts {
		n += len(s)
	}
	if n <= PieceBytes {
		return strings.Join(parts, ""), nil
	}
	w := TextBuilder{Env: e}
	w.EnsureCapacity(n)
	for _, s := range parts {
		w.Write(s)
	}
	s := w.String()
	return s, w.Err
}

// Find is like strings.Index, but charges the work and can be interrupted.
func (e *Env) Find(s, sub string) int {
	if len(s) <= PieceBytes {
		return strings.Index(s, sub)
	}
	if len(sub) > PieceBytes {
		return e.findLong(s, sub)
	}
	for at := 0; at+len(sub) <= len(s); at += 16 * PieceBytes {
		window := s[at:min(at+16*PieceBytes+len(sub)-1, len(s))]
		if i := strings.Index(window, sub); i >= 0 {
			return at + i
		}
		if e.Spend(int64(len(window))) != nil {
			return -1
		}
	}
	return -1
}

// findLong implements Find for a long substring, using a rolling hash (Rabin-Karp).
func (e *Env) findLong(s, sub string) int {
	const base = 0x9e3779b97f4a7c15
	if len(sub) > len(s) {
		return -1
	}
	want, have, first := uint64(0), uint64(0), uint64(1) // first becomes base^len(sub)
	for i := range len(sub) {
		want, have, first = want*base+uint64(sub[i]), have*base+uint64(s[i]), first*base
		if i%PieceBytes == 0 && e.Spend(4*PieceBytes) != nil {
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
		if i+len(sub) == len(s) || i%PieceBytes == 0 && e.Spend(2*PieceBytes) != nil {
			return -1
		}
		have = have*base + uint64(s[i+len(sub)]) - first*uint64(s[i])
	}
}

// FindWork is the work charged for starting a search.
const FindWork = 32

// Count is like strings.Count, but charges the work and can be interrupted.
func (e *Env) Count(s, sub string) int {
	n := 0
	if sub == "" {
		return int(e.RuneCount(s)) + 1
	}
	for i := e.Find(s, sub); i >= 0 && e.Spend(FindWork) == nil; i = e.Find(s, sub) {
		s = s[i+len(sub):]
		n++
	}
	return n
}

// Digest feeds s to h in pieces, charging the work, and returns the digest.
func (e *Env) Digest(h hash.Hash, s string) []byte {
	for at := 0; at < len(s) && e.Spend(4*int64(min(PieceBytes, len(s)-at))) == nil; at += PieceBytes {
		_, _ = io.WriteString(h, s[at:min(at+PieceBytes, len(s))])
	}
	return h.Sum(nil)
}

// InterruptedAt polls Interrupt at every 256th step of a loop. It is for loops that charge no work.
func (e *Env) InterruptedAt(step int) error { return PollInterrupt(e.Interrupt, step) }

// PollInterrupt returns stop's error at every 256th step of a loop, and nil at the other steps.
func PollInterrupt(stop timeslice.Stopper, step int) error {
	if step%256 != 255 || stop == nil {
		return nil
	}
	return stop.Err()
}
