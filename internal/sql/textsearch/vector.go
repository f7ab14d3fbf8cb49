package textsearch

import (
	"encoding/binary"
	"iter"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The limits of PostgreSQL.
const (
	MaxLexemeBytes = 2046
	MaxPosition    = 1<<14 - 1 // larger positions are reduced to this one
	MaxPositions   = 256       // per lexeme; later positions are dropped
	maxVectorBytes = 1<<20 - 1 // lexemes and positions
)

// Weight is the label of a position, from 0 for D, the default, to 3 for A.
type Weight uint8

// WeightOf returns the weight for a letter from A to D, in either case.
func WeightOf(letter byte) (Weight, bool) {
	letter |= 0x20
	return Weight('d' - letter), letter >= 'a' && letter <= 'd'
}

func (w Weight) letter() byte { return 'D' - byte(w) }

// WeightSet has bit 1<<w set for each weight w in it.
type WeightSet uint8

// Has reports whether w is in the set.
func (s WeightSet) Has(w Weight) bool { return s>>w&1 != 0 }

// Position is an occurrence of a lexeme: a word number and a weight. Positions sort by word number first.
type Position uint16

// NewPosition returns a position. It reduces the word number to MaxPosition.
func NewPosition(word int, w Weight) Position { return Position(min(word, MaxPosition)<<2 | int(w)) }

// Word returns the number of the word in the document, starting at 1.
func (p Position) Word() int { return int(p >> 2) }

// Weight returns the position's weight.
func (p Position) Weight() Weight { return Weight(p & 3) }

// Vector is an encoded tsvector. Integers are big-endian, and ^ marks those that are stored inverted:
//
//	uint32  the size of the value in PostgreSQL, which is its first sort key
//	uint32  the number of entries
//	entries, sorted by lexeme:
//	    byte     0 if the entry has positions, 1 otherwise
//	    the lexeme and a zero byte
//	    ^uint16  the number of positions, if there are any
//	    ^uint16  each Position, ascending
type Vector string

const vectorHeaderBytes = 8

// Entry is a lexeme of a Vector with its positions.
type Entry struct {
	Lexeme    string
	positions string
}

// Len returns the number of positions.
func (e Entry) Len() int { return len(e.positions) / 2 }

// At returns position i.
func (e Entry) At(i int) Position { return Position(^uint16At(e.positions, 2*i)) }

func (e Entry) appendPositions(dst []Position) []Position {
	for i := range e.Len() {
		dst = append(dst, e.At(i))
	}
	return dst
}

func uint16At(s string, i int) uint16 { return uint16(s[i])<<8 | uint16(s[i+1]) }

func uint32At(s string, i int) uint32 { return uint32(uint16At(s, i))<<16 | uint32(uint16At(s, i+2)) }

// Len returns the number of lexemes.
func (v Vector) Len() int {
	if len(v) < vectorHeaderBytes {
		return 0
	}
	return int(uint32At(string(v), 4))
}

// Entries yields the entries in the order of their lexemes. It ends early if the encoding is damaged.
func (v Vector) Entries() iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for s := string(v[min(len(v), vectorHeaderBytes):]); s != ""; {
			end := strings.IndexByte(s[1:], 0) + 1
			if end == 0 {
				return
			}
			e, positioned := Entry{Lexeme: s[1:end]}, s[0] == 0
			if s = s[end+1:]; positioned {
				if len(s) < 2 {
					return
				}
				end = min(2+2*int(^uint16At(s, 0)), len(s))
				e.positions, s = s[2:end], s[end:]
			}
			if !yield(e) {
				return
			}
		}
	}
}

// Lexemes yields the distinct lexemes in bytewise order.
func (v Vector) Lexemes() iter.Seq[string] {
	return func(yield func(string) bool) {
		for e := range v.Entries() {
			if !yield(e.Lexeme) {
				return
			}
		}
	}
}

// vectorWriter encodes entries that arrive in order.
type vectorWriter struct {
	buf           []byte
	entries, size int
}

func newVectorWriter(capacity int) vectorWriter {
	return vectorWriter{buf: make([]byte, vectorHeaderBytes, vectorHeaderBytes+capacity)}
}

func (w *vectorWriter) add(lexeme string, positions []Position) {
	w.entries++
	w.size += len(lexeme)
	if len(positions) == 0 {
		w.buf = append(append(append(w.buf, 1), lexeme...), 0)
		return
	}
	w.size += w.size&1 + 2 + 2*len(positions)
	w.buf = append(append(append(w.buf, 0), lexeme...), 0)
	w.buf = binary.BigEndian.AppendUint16(w.buf, ^uint16(len(positions)))
	for _, p := range positions {
		w.buf = binary.BigEndian.AppendUint16(w.buf, ^uint16(p))
	}
}

func (w *vectorWriter) finish() (Vector, error) {
	if w.size > maxVectorBytes {
		return "", errVectorTooLong(w.size)
	}
	binary.BigEndian.PutUint32(w.buf, uint32(8+4*w.entries+w.size))
	binary.BigEndian.PutUint32(w.buf[4:], uint32(w.entries))
	return Vector(w.buf), nil
}

func errVectorTooLong(size int) error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "string is too long for tsvector (%d bytes, max %d bytes)", size, maxVectorBytes)
}

// Builder collects lexemes in any order and builds a Vector. Its memory is bounded by the size limit of a Vector.
type Builder struct {
	// MaxPositions is the number of positions that are kept for each lexeme.
	MaxPositions int

	memory  Allocations
	index   map[string]int
	entries []builderEntry
	size    int
}

type builderEntry struct {
	lexeme    string
	positions []Position
}

// builderEntryBytes is the approximate memory of an entry of a Builder, with its slot in the index.
const builderEntryBytes = 128

// NewBuilder returns an empty Builder.
func NewBuilder(b Budget) *Builder {
	return &Builder{MaxPositions: MaxPositions, memory: Allocations{Budget: b}, index: map[string]int{}}
}

// Add adds a lexeme, which must not contain a zero byte. If a word number occurs twice for a lexeme, the higher
// weight is kept.
func (b *Builder) Add(lexeme string, positions ...Position) error {
	if len(lexeme) > MaxLexemeBytes {
		return pgerror.New(pgerror.ProgramLimitExceeded, "word is too long (%d bytes, max %d bytes)", len(lexeme), MaxLexemeBytes)
	}
	at, known := b.index[lexeme]
	allocated := 0
	if !known {
		at, allocated = len(b.entries), builderEntryBytes+3*len(lexeme)
		b.index[lexeme], b.entries = at, append(b.entries, builderEntry{lexeme: lexeme})
		b.size += len(lexeme)
	}
	list := b.entries[at].positions
	before := len(list)
	for _, p := range positions {
		switch i, _ := slices.BinarySearch(list, p&^3); {
		case i < len(list) && list[i].Word() == p.Word():
			list[i] = max(list[i], p)
		case i < b.MaxPositions:
			list = slices.Insert(list[:min(len(list), b.MaxPositions-1)], i, p)
		}
	}
	b.entries[at].positions = list
	if b.size += 2 * (len(list) - before); b.size > maxVectorBytes {
		return errVectorTooLong(b.size)
	}
	if err := b.memory.Add(allocated + 8*(len(list)-before)); err != nil {
		return err
	}
	return b.memory.Budget.Spend(int64(32 + len(lexeme) + 16*len(positions)))
}

// Vector returns the result. Do not use the Builder afterwards.
func (b *Builder) Vector() (Vector, error) {
	var err error
	slices.SortFunc(b.entries, func(x, y builderEntry) int {
		if err != nil {
			return 0
		}
		err = b.memory.Budget.Spend(16)
		return strings.Compare(x.lexeme, y.lexeme)
	})
	if err != nil {
		return "", err
	}
	w := newVectorWriter(b.size + 4*len(b.entries))
	for _, e := range b.entries {
		w.add(e.lexeme, e.positions)
	}
	return w.finish()
}

// Edit returns a copy of v in which edit has replaced the positions of each lexeme. edit may modify the positions in
// place, but must keep their order. If it returns false, the lexeme is removed.
func (v Vector) Edit(b Budget, edit func(lexeme string, positions []Position) ([]Position, bool)) (Vector, error) {
	if err := b.ReserveValue(2 * int64(len(v))); err != nil {
		return "", err
	}
	w := newVectorWriter(len(v))
	var scratch []Position
	for e := range v.Entries() {
		if err := b.Spend(int64(32 + len(e.Lexeme) + 8*e.Len())); err != nil {
			return "", err
		}
		scratch = e.appendPositions(scratch[:0])
		if positions, keep := edit(e.Lexeme, scratch); keep {
			w.add(e.Lexeme, positions)
		}
	}
	return w.finish()
}

// Concat implements ||. The positions of y continue after the last position of x.
func Concat(b Budget, x, y Vector) (Vector, error) {
	out, last := NewBuilder(b), 0
	var scratch []Position
	for _, v := range [...]Vector{x, y} {
		shift := last
		for e := range v.Entries() {
			scratch = scratch[:0]
			for i := range e.Len() {
				p := NewPosition(e.At(i).Word()+shift, e.At(i).Weight())
				scratch, last = append(scratch, p), max(last, p.Word())
			}
			if err := out.Add(e.Lexeme, scratch...); err != nil {
				return "", err
			}
		}
	}
	return out.Vector()
}
