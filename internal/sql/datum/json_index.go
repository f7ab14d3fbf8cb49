package datum

import (
	"math"
	"sort"
	"sync/atomic"
)

// A jsonb value is stored as text, so finding one member means scanning the document. A large value therefore carries a sparse index,
// which is built once the value has been scanned repeatedly. The index is shared by all copies of the Datum, and is never stored or
// sent. It holds offsets, so it retains no text. MemoryBytes omits it, because the size of a value must not depend on earlier reads.
// The constants below bound it to a fraction of the text's size instead.

const (
	// minIndexedBytes is the size from which a document, or an array or object in it, gets an index.
	minIndexedBytes = 4 << 10
	// markSpacing is the number of bytes after which the next member gets a mark.
	markSpacing = 256
	// maxIndexDepth limits the levels of nested indexes, each of which covers the same text again.
	maxIndexDepth = 8
	// scansBeforeIndex is how often the whole text must have been read before the index is built. Building it reads the text once.
	scansBeforeIndex = 3
)

// jsonIndex is the index of one array or object. It is safe for concurrent use.
type jsonIndex struct {
	depth   int
	scanned atomic.Int64 // bytes that were read without the marks
	marks   atomic.Pointer[[]jsonMark]
}

// jsonMark is the position of a member. The first and the last member have one, and so has every member of markSpacing bytes.
type jsonMark struct {
	ordinal    int32
	start      int32      // offset from which the member, including its key, can be read
	value, end int32      // offsets of the member's value
	nested     *jsonIndex // the index of the value; usually nil
}

func hasIndexedSize(text string) bool {
	return len(text) >= minIndexedBytes && len(text) <= math.MaxInt32 && (text[0] == '[' || text[0] == '{')
}

// JSONDocument is a JSONValue whose Field, Element and Len use the index of a large jsonb value. Their results are the same, but the
// work that they charge depends on earlier calls. It is a separate type because a larger JSONValue would slow down every scan.
type JSONDocument struct {
	JSONValue
	index *jsonIndex // may be nil
}

// SearchJSON is like ViewJSON, for callers that look up members. The view charges m, which may be nil.
func SearchJSON(d Datum, m WorkMeter) JSONDocument {
	v := JSONDocument{JSONValue: ViewJSON(d).Metered(m)}
	if d.x != nil {
		v.index = d.x.json
	}
	return v
}

// JSONB returns the value as a jsonb that shares its index. The document must have been a jsonb.
func (v JSONDocument) JSONB() Datum {
	if v.index == nil {
		return NewJSONB(v.raw)
	}
	return Datum{kind: KindJSONB, s: v.raw, x: &outOfLineData{json: v.index}}
}

// Member converts a member of v for searching. If v has an index and the member is large, the result has a new one.
func (v JSONDocument) Member(member JSONValue) JSONDocument {
	if v.index == nil || !hasIndexedSize(member.raw) {
		return JSONDocument{JSONValue: member}
	}
	return JSONDocument{member, new(jsonIndex)}
}

// Len is like JSONValue.Len.
func (v JSONDocument) Len() int {
	if marks := v.marks(); marks != nil {
		return int(marks[len(marks)-1].ordinal) + 1
	}
	v.countScan(len(v.raw))
	return v.JSONValue.Len()
}

// Field is like JSONValue.Field.
func (v JSONDocument) Field(name string) (JSONDocument, bool) {
	if v.index == nil {
		found, ok := v.JSONValue.Field(name)
		return JSONDocument{JSONValue: found}, ok
	}
	return v.searchField(name)
}

func (v JSONDocument) searchField(name string) (JSONDocument, bool) {
	if v.Kind() != JSONObject {
		return JSONDocument{}, false
	}
	marks := v.marks()
	if marks == nil {
		v.countScan(len(v.raw))
		found, ok := v.JSONValue.Field(name)
		return v.Member(found), ok
	}
	i, found := sort.Find(len(marks), func(i int) int { return compareNames(name, v.keyAt(marks[i])) })
	if found {
		return v.valueAt(marks[i]), true
	}
	if i == 0 || i == len(marks) {
		return JSONDocument{}, false
	}
	w := v.between(marks[i-1], marks[i])
	for {
		if value, ok := w.skip(); !ok || w.isNamed(name) {
			return JSONDocument{JSONValue: value}, ok
		}
	}
}

// Element is like JSONValue.Element.
func (v JSONDocument) Element(at int) (JSONDocument, bool) {
	if v.index == nil {
		found, ok := v.JSONValue.Element(at)
		return JSONDocument{JSONValue: found}, ok
	}
	return v.searchElement(at)
}

func (v JSONDocument) searchElement(at int) (JSONDocument, bool) {
	if v.Kind() != JSONArrayKind {
		return JSONDocument{}, false
	}
	if at < 0 {
		if at += v.Len(); at < 0 {
			return JSONDocument{}, false
		}
	}
	marks := v.marks()
	if marks == nil {
		w := v.walk()
		found, ok := w.nth(at)
		v.countScan(len(v.raw) - len(w.rest))
		return v.Member(found), ok
	}
	i, found := sort.Find(len(marks), func(i int) int { return cmpOrdered(at, int(marks[i].ordinal)) })
	if found {
		return v.valueAt(marks[i]), true
	}
	if i == len(marks) {
		return JSONDocument{}, false
	}
	w := v.between(marks[i-1], marks[i])
	value, ok := w.nth(at - int(marks[i-1].ordinal) - 1)
	return JSONDocument{JSONValue: value}, ok
}

func (v JSONDocument) countScan(bytes int) {
	if v.index != nil {
		v.index.scanned.Add(int64(bytes))
	}
}

// marks returns the marks, and builds them if they are due. It returns nil if the caller must scan the text.
func (v JSONDocument) marks() []jsonMark {
	if v.index == nil {
		return nil
	}
	if marks := v.index.marks.Load(); marks != nil {
		return *marks
	}
	if v.index.scanned.Load() < scansBeforeIndex*int64(len(v.raw)) {
		return nil
	}
	marks := v.buildMarks()
	if chargeFails(v.meter, 1) { // the marks may be incomplete
		return nil
	}
	v.index.marks.Store(&marks)
	return marks
}

func (v JSONDocument) buildMarks() (marks []jsonMark) {
	w, marked := v.walk(), -markSpacing
	for ordinal := int32(0); ; ordinal++ {
		start := len(v.raw) - len(w.rest)
		value, ok := w.skip()
		if !ok {
			return marks
		}
		end := len(v.raw) - len(w.rest)
		if isLast := len(w.rest) <= 1; !isLast && end-marked < markSpacing {
			continue
		}
		m := jsonMark{ordinal: ordinal, start: int32(start), value: int32(end - len(value.raw)), end: int32(end)}
		if v.index.depth+1 < maxIndexDepth && hasIndexedSize(value.raw) {
			m.nested = &jsonIndex{depth: v.index.depth + 1}
		}
		marks, marked = append(marks, m), end
	}
}

func (v JSONDocument) keyAt(m jsonMark) string {
	w := jsonIterator{rest: v.raw[m.start:m.value]}
	w.punctuation()
	key, _ := unquoteJSON(w.rest[:jsonValueLen(w.rest, v.meter)], v.meter)
	return key
}

func (v JSONDocument) valueAt(m jsonMark) JSONDocument {
	value := JSONValue{v.raw[m.value:m.end], v.meter}
	if m.nested == nil {
		return v.Member(value)
	}
	return JSONDocument{value, m.nested}
}

// between iterates over the members between two adjacent marks.
func (v JSONDocument) between(a, b jsonMark) jsonIterator {
	return jsonIterator{rest: v.raw[a.end:b.start], object: v.Kind() == JSONObject, meter: v.meter}
}
