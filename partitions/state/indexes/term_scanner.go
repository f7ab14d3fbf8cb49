package indexes

import (
	"bytes"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// The entries of one term are sorted by primary key. The clauses of a lookup are therefore intersected by a leapfrog
// join: each clause in turn skips to its first key at or after the current one. The work depends on the rarest clause,
// and not on the most common.

const (
	// maxMergedTerms is the largest number of alternatives that are merged during the join. More are read beforehand.
	maxMergedTerms = 32
	// stepsPerMatch is the number of entries that a lookup may visit for each object that it may collect. Beyond that,
	// a scan of the table is cheaper.
	stepsPerMatch = 4 * lookupCost
)

// postings is a cursor over the primary keys that have a term.
type postings struct {
	prefix     []byte   // of the term's store keys; nil if the keys are in list
	list       []string // sorted
	sufficient bool     // see command.Term
	head       string   // the current key; empty before the first
	ended      bool
}

// clauseCursor is a cursor over the primary keys that satisfy a command.TermClause.
type clauseCursor struct {
	terms []postings
	min   int
}

// termScanner evaluates one command.TermLookup. All of its cursors share one iterator.
type termScanner struct {
	*Scanner
	it        *storage.Iterator
	stepsLeft int
	key       []byte
	heads     []string
}

// collectTerms collects the objects that a lookup in an inverted index matches, and reports whether all of them fit
// within the limits.
func (f *Scanner) collectTerms(clauses []command.TermClause) (whole bool, err error) {
	s := termScanner{Scanner: f, stepsLeft: stepsPerMatch * f.objectsLeft}
	if s.it, err = f.state.Reader.NewIterator(f.keyPrefix, stored.KeyEnd(f.keyPrefix)); err != nil {
		return false, err
	}
	defer func() { err = closeAfter(s.it, err) }()
	var cursors []clauseCursor
	for _, c := range clauses {
		cursor, ok, err := s.open(c)
		if err != nil {
			return false, err
		}
		if ok {
			cursors = append(cursors, cursor)
		}
	}
	if len(cursors) == 0 {
		return false, nil
	}
	if whole, err = s.intersect(cursors); !whole || err != nil {
		return false, err
	}
	return s.eachKey(f.unknownKeySpan().Start.Key(), s.collect)
}

func (s *termScanner) collect(key string) bool {
	return s.add(indexEntry{}, s.table.ObjectID([]byte(key)))
}

// open returns the cursor for a clause. ok is false if the clause must be ignored, because it has to be read beforehand
// and too many entries match it.
func (s *termScanner) open(c command.TermClause) (cursor clauseCursor, ok bool, err error) {
	if len(c.Terms) <= maxMergedTerms || c.Min > 1 {
		cursor.min = c.Min
		for _, t := range c.Terms {
			cursor.terms = append(cursor.terms, postings{prefix: append(slices.Clip(s.keyPrefix), t.Key...), sufficient: t.Sufficient})
		}
		if !slices.ContainsFunc(c.Terms, func(t command.Term) bool { return t.Prefix }) {
			return cursor, true, nil
		}
	}
	var list []string
	bytesLeft := s.bytesLeft
	for _, t := range c.Terms {
		if ok, err = s.eachKey(t.Key, func(key string) bool {
			list, bytesLeft = append(list, key), bytesLeft-len(key)
			return len(list) <= 2*s.objectsLeft && bytesLeft >= 0
		}); !ok || err != nil {
			return cursor, false, err
		}
	}
	slices.Sort(list)
	s.bytesLeft = bytesLeft
	return clauseCursor{terms: []postings{{list: list}}, min: 1}, true, nil
}

// eachKey passes the primary keys of the entries that start with prefix to use. It stops and returns false if use does.
func (s *termScanner) eachKey(prefix string, use func(key string) bool) (whole bool, err error) {
	if err := s.env.Spend(command.SeekWork); err != nil {
		return false, err
	}
	s.key = append(append(s.key[:0], s.keyPrefix...), prefix...)
	for ok := s.it.SeekGE(s.key); ok && bytes.HasPrefix(s.it.Key(), s.key); ok = s.it.Next() {
		if err := s.env.Spend(entryWork + int64(len(s.it.Key()))); err != nil {
			return false, err
		}
		entry := s.it.Key()[len(s.keyPrefix):]
		e, _, err := readEntry(entry, s.it.Value(), s.table)
		if err != nil || !use(string(entry[len(e.keys):])) {
			return false, err
		}
	}
	return true, s.it.Err()
}

// intersect collects the objects that all cursors have.
func (s *termScanner) intersect(cursors []clauseCursor) (whole bool, err error) {
	for key := "\x00"; s.stepsLeft > 0; { // no primary key is empty
		agreed := true
		for i := range cursors {
			next, err := s.seekClause(&cursors[i], key)
			if next == "" || err != nil {
				return err == nil, err
			}
			key, agreed = next, agreed && next == key
		}
		if agreed {
			if !s.collect(key) {
				return false, nil
			}
			key += "\x00"
		}
	}
	return false, nil
}

// seekClause returns key if it satisfies the clause. Otherwise it returns a greater key before which no key does, or
// the empty string if no greater key does.
func (s *termScanner) seekClause(c *clauseCursor, key string) (next string, err error) {
	if err := s.env.Spend(entryWork * int64(1+len(c.terms))); err != nil {
		return "", err
	}
	s.heads = s.heads[:0]
	for i := range c.terms {
		p := &c.terms[i]
		if err := s.seek(p, key); err != nil {
			return "", err
		}
		if p.ended {
			continue
		}
		if s.heads = append(s.heads, p.head); p.sufficient && (next == "" || p.head < next) {
			next = p.head
		}
	}
	if len(s.heads) >= c.min {
		if slices.Sort(s.heads); next == "" || s.heads[c.min-1] < next {
			next = s.heads[c.min-1]
		}
	}
	return next, nil
}

// seek advances p to its first key that is not less than key.
func (s *termScanner) seek(p *postings, key string) error {
	if p.ended || p.head >= key {
		return nil
	}
	if p.prefix == nil {
		at, _ := slices.BinarySearch(p.list, key)
		if p.list = p.list[at:]; len(p.list) > 0 {
			p.head = p.list[0]
		}
		p.ended = len(p.list) == 0
		return nil
	}
	s.stepsLeft--
	if err := s.env.Spend(command.SeekWork); err != nil {
		return err
	}
	s.key = append(append(s.key[:0], p.prefix...), key...)
	if p.ended = !s.it.SeekGE(s.key) || !bytes.HasPrefix(s.it.Key(), p.prefix); !p.ended {
		p.head = string(s.it.Key()[len(p.prefix):])
	}
	return s.it.Err()
}
