package collatefn

import (
	"encoding/hex"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr/sqlfn"
)

// The OIDs of the internal functions.
const (
	KeyOID    = 90900 // collation_key(text, locale) returns the sort key of a string
	ValueOID  = 90901 // collation_value(key) returns the string of a sort key
	ClauseOID = 90902 // collation_clause(value, name) returns the value; it keeps a COLLATE clause in a stored expression
	// UserClauseOID is collation_clause for a collation that CREATE COLLATION has made, which it takes by OID.
	UserClauseOID = 90903
)

// Functions returns the internal functions of collations.
func Functions() []sqlfn.Def {
	known := &collators{pools: make(map[string]*sync.Pool)}
	return []sqlfn.Def{
		sqlfn.Define(KeyOID, "collation_key", "text,text", "text", "", known.key),
		sqlfn.Define(ValueOID, "collation_value", "text", "text", "", valueOfKey),
		sqlfn.Define(ClauseOID, "collation_clause", "anyelement,text", "anyelement", "", firstArgument),
		sqlfn.Define(UserClauseOID, "collation_clause", "anyelement,regcollation", "anyelement", "", firstArgument),
	}
}

const (
	// maxCollatedBytes is the length of the prefix of a string that is collated. The rest is compared by its bytes.
	// The limit bounds the work of one call of the library, which cannot be cancelled.
	maxCollatedBytes = 8 << 10
	// maxLocales limits the number of locales whose collators are kept.
	maxLocales = 256
	// keyEnd separates the hexadecimal key from the string. It sorts before every digit.
	keyEnd = " "
)

// collator holds the state for computing one sort key at a time.
type collator struct {
	*collate.Collator
	buffer collate.Buffer
}

// collators keeps the idle collators of each locale.
type collators struct {
	mu    sync.Mutex
	pools map[string]*sync.Pool
}

func (c *collators) pool(locale string) *sync.Pool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.pools[locale]
	if p == nil {
		if len(c.pools) == maxLocales {
			clear(c.pools)
		}
		tag := language.Make(locale)
		p = &sync.Pool{New: func() any { return &collator{Collator: collate.New(tag)} }}
		c.pools[strings.Clone(locale)] = p
	}
	return p
}

// key implements collation_key.
func (c *collators) key(env *sqlfn.Env, v, locale datum.Datum) (datum.Datum, error) {
	s := v.Text()
	n := min(len(s), maxCollatedBytes)
	for n < len(s) && n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	if err := env.Spend(sqlfn.CallWork + 64*int64(n)); err != nil {
		return datum.Datum{}, err
	}
	pool := c.pool(locale.Text())
	one := pool.Get().(*collator)
	weights := hex.EncodeToString(one.KeyFromString(&one.buffer, s[:n]))
	one.buffer.Reset()
	pool.Put(one)
	key, err := env.Concat(weights, keyEnd, s)
	return datum.NewText(key), err
}

func valueOfKey(key datum.Datum) (datum.Datum, error) {
	_, s, _ := strings.Cut(key.Text(), keyEnd)
	return datum.NewText(s), nil
}

func firstArgument(v, _ datum.Datum) (datum.Datum, error) { return v, nil }
