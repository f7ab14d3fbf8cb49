package command

import (
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// TermLookup selects the objects of an inverted index that satisfy all clauses, and those whose terms are unknown.
type TermLookup struct {
	Index   object.OID
	Clauses []TermClause
}

// TermClause is satisfied by an object that has at least Min of the terms, or a term that is Sufficient. No object
// satisfies a clause without terms.
type TermClause struct {
	Terms []Term
	Min   int // at least 1
}

// Term is a term of an inverted index, as package index/terms encodes it.
type Term struct {
	Key string
	// Prefix means that every term that starts with Key matches.
	Prefix     bool
	Sufficient bool
}

func appendTermLookups(dst []byte, list []TermLookup) []byte {
	dst = appendUint(dst, uint64(len(list)))
	for _, l := range list {
		dst = appendUint(appendUint(dst, uint64(l.Index)), uint64(len(l.Clauses)))
		for _, c := range l.Clauses {
			dst = appendUint(appendUint(dst, uint64(c.Min)), uint64(len(c.Terms)))
			for _, t := range c.Terms {
				dst = wire.AppendBool(wire.AppendBool(wire.AppendBytes(dst, t.Key), t.Prefix), t.Sufficient)
			}
		}
	}
	return dst
}

func (r *reader) termLookups() []TermLookup {
	list := make([]TermLookup, r.Count(2))
	if len(list) == 0 {
		r.Reject("an empty list of term lookups")
	}
	for i := range list {
		list[i].Index = object.OID(r.Uvarint32())
		for range r.Count(2) {
			c := TermClause{Min: r.int()}
			if c.Min < 1 {
				r.Reject("a term clause without a minimum")
			}
			for range r.Count(3) {
				c.Terms = append(c.Terms, Term{Key: r.Text(), Prefix: r.Bool(), Sufficient: r.Bool()})
			}
			list[i].Clauses = append(list[i].Clauses, c)
		}
	}
	return list
}
