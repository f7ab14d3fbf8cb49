package hstore

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/extension"
)

// The term of a key is the key itself. The term of a pair adds a NUL, which no key has, and the value.
func (p pair) term() string { return p.key + "\x00" + p.value }

func termsOf(v datum.Datum, add func(string) bool) bool {
	for p := range viewOf(v).all {
		if !add(p.key) || !add(p.term()) {
			return false
		}
	}
	return true
}

func requirePairs(q extension.Query, operand datum.Datum) {
	viewOf(operand).all(func(p pair) bool { return q.Require(p.term()) })
}

func requireKey(q extension.Query, key datum.Datum) { q.Require(key.Text()) }

func requireAnyKey(q extension.Query, keys datum.Datum) { q.RequireAny(textsOf(keys)) }

func requireAllKeys(q extension.Query, keys datum.Datum) { textsOf(keys)(q.Require) }
