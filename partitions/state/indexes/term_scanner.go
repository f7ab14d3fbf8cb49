package indexes

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// The entries of one term are sorted by primary key. The clauses of a lookup are therefore intersected by a leapfrog
// join: each clause skips to its first key at or after the current one. The clauses whose first entries are the sparsest
// go first, and a clause is consulted only if those before it agree. The work therefore depends on the rarest clause,
// and not on the most common.

const (
	// maxMergedTerms is the largest number of alternatives that are merged during the join. More are read beforehand.
	maxMergedTerms = 32
	// entriesPerMatch is the number of entries that a lookup may read for each object that it may collect. Beyond that,
	// a scan of the table is cheaper.
	entriesPerMatch = 16 * lookupCost
	// blockKeys and blockBytes limit the keys that a cursor reads after a seek. They cost about as much as the seek.
	blockKeys  = 32
	blockBytes = 1 << 10
)

// postings is a cursor over the primary keys that have a term.
type postings struct {
	prefix     []byte   // of the term's store keys; nil after its last key has been read
	list       []string // the next keys, sorted
	sufficient bool     // see command.Term
}

// clauseCursor is a cursor over the primary keys that satisfy a command.TermClause.
type clauseCursor struct {
	terms []postings
	min   int
}

// reach returns the key up to which the clause needs no further seek. The sparser its entries, the greater the key.
func (c *clauseCursor) reach() string {
	reach := "\xff\xff"
	for _, p := range c.terms {
		if p.prefix != nil {
			reach = min(reach, p.list[len(p.list)-1])
		}
	}
	return reach
}

// termScanner evaluates one command.TermLookup. All of its cursors share one iterator.
type termScanner struct {
	*Scanner
	it          *storage.Iterator
	entriesLeft int
	key         []byte
	heads       []string
}

// collectTerms collects the objects that a lookup in an inverted index matches, and reports whether all of them fit
// within the limits.
func (f *Scanner) collectTerms(clauses []command.TermClause) (whole bool, err error) {
	s := termScanner{Scanner: f, entriesLeft: entriesPerMatch * f.objectsLeft}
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
	key := "\x00" // no primary key is empty
	for i := range cursors {
		if next, err := s.seekClause(&cursors[i], key); next == "" || err != nil {
			return err == nil, err
		}
	}
	slices.SortFunc(cursors, func(a, b clauseCursor) int { return strings.Compare(b.reach(), a.reach()) })
	for agreed := 0; s.entriesLeft > 0; {
		next, err := s.seekClause(&cursors[agreed], key)
		switch {
		case next == "" || err != nil:
			return err == nil, err
		case next != key:
			key, agreed = next, 0
		case agreed < len(cursors)-1:
			agreed++
		case !s.collect(key):
			return false, nil
		default:
			key, agreed = key+"\x00", 0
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
		if len(p.list) == 0 {
			continue
		}
		if s.heads = append(s.heads, p.list[0]); p.sufficient && (next == "" || p.list[0] < next) {
			next = p.list[0]
		}
	}
	if len(s.heads) >= c.min {
		if slices.Sort(s.heads); next == "" || s.heads[c.min-1] < next {
			next = s.heads[c.min-1]
		}
	}
	return next, nil
}

// seek advances p to its first key that is not less than key. p.list is then empty if there is none.
func (s *termScanner) seek(p *postings, key string) error {
	at, _ := slices.BinarySearch(p.list, key)
	if p.list = p.list[at:]; len(p.list) > 0 || p.prefix == nil {
		return nil
	}
	s.key = append(append(s.key[:0], p.prefix...), key...)
	size := 0
	for ok := s.it.SeekGE(s.key); ; ok = s.it.Next() {
		if !ok || !bytes.HasPrefix(s.it.Key(), p.prefix) {
			p.prefix = nil
			break
		}
		p.list, size = append(p.list, string(s.it.Key()[len(p.prefix):])), size+len(s.it.Key())-len(p.prefix)
		if len(p.list) == blockKeys || size >= blockBytes {
			break
		}
	}
	s.entriesLeft -= blockKeys
	return cmp.Or(s.it.Err(), s.env.Spend(command.SeekWork+int64(entryWork*len(p.list)+size)))
}
