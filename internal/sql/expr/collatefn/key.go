package collatefn

import (
	"encoding/hex"
	"regexp"
	"strings"
	"sync"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The OIDs of the internal functions.
const (
	KeyOID    = 90900 // collation_key(text, locale) returns the sort key of a string
	ValueOID  = 90901 // collation_value(key) returns the string of a sort key
	ClauseOID = 90902 // collation_clause(value, name) returns the value; it keeps a COLLATE clause in a stored expression
	// UserClauseOID is collation_clause for a collation that CREATE COLLATION has made, which it takes by OID.
	UserClauseOID = 90903
	// KeysOID is collation_keys(value, locales), which replaces the strings in an array, a row, a jsonb or a citext with their
	// sort keys. locales is one locale, or a comma-separated list that has one for each field of a row.
	KeysOID   = 90904
	ValuesOID = 90905 // collation_values(keys) is the inverse of collation_keys for a value that contains no row
	// IndexKeyOID is collation_index_key(text, locale, version), which returns a shorter sort key with the same order,
	// truncated to MaxIndexKeyBytes. The result is empty unless Computes accepts the version.
	IndexKeyOID = 90906
	// LocaleOID is collation_locale(locale, version), which returns the locale. It fails if the version is not this binary's.
	LocaleOID = 90907
)

// Functions returns the internal functions of collations.
func Functions() []sqlfn.Def {
	known := &collators{pools: make(map[string]*sync.Pool)}
	return []sqlfn.Def{
		sqlfn.Define(KeyOID, "collation_key", "text,text", "text", "", known.key),
		sqlfn.Define(ValueOID, "collation_value", "text", "text", "", valueOfKey),
		sqlfn.Define(ClauseOID, "collation_clause", "anyelement,text", "anyelement", "", firstArgument),
		sqlfn.Define(UserClauseOID, "collation_clause", "anyelement,regcollation", "anyelement", "", firstArgument),
		sqlfn.Define(KeysOID, "collation_keys", "anyelement,text", "anyelement", "", known.keys),
		sqlfn.Define(ValuesOID, "collation_values", "anyelement", "anyelement", "", valuesOfKeys),
		sqlfn.Define(IndexKeyOID, "collation_index_key", "text,text,text", "bytea", "", known.indexKey),
		sqlfn.Define(LocaleOID, "collation_locale", "text,text", "text", "", localeOfVersion),
	}
}

const (
	// maxCollatedBytes is the length of the longest string that can be collated, which is that of the largest row. The limit
	// bounds the work of one call of the library, which cannot be cancelled.
	maxCollatedBytes = 8 << 20
	// shortBytes is the length up to which a string needs no reservation of memory, and its collator is reused.
	shortBytes = 8 << 10
	// costPerByte is the work, and also the temporary memory, that the weights of one byte need.
	costPerByte = 64
	// maxLocales limits the number of locales whose collators are kept.
	maxLocales = 256
	// keyEnd separates the hexadecimal key from the string. It sorts before every digit.
	keyEnd = " "
)

// weigher holds the state for computing one sort key at a time.
type weigher interface {
	// weights returns bytes whose order is that of the strings. They are valid until the next call.
	weights(s string) []byte
}

func newWeigher(locale string) weigher {
	if tag, isLibc := strings.CutSuffix(locale, libcSuffix); isLibc {
		rules, _ := libcRulesOf(tag)
		return newLibcCollator(rules)
	}
	return &icuCollator{Collator: collate.New(language.Make(locale))}
}

type icuCollator struct {
	*collate.Collator
	buffer collate.Buffer
}

func (c *icuCollator) weights(s string) []byte {
	c.buffer.Reset()
	return c.KeyFromString(&c.buffer, s)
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
		locale := strings.Clone(locale)
		p = &sync.Pool{New: func() any { return newWeigher(locale) }}
		c.pools[locale] = p
	}
	return p
}

// key implements collation_key.
func (c *collators) key(env *sqlfn.Env, v, locale datum.Datum) (datum.Datum, error) {
	var digits string
	if err := c.withWeights(env, v, locale, func(weights []byte) { digits = hex.EncodeToString(weights) }); err != nil {
		return datum.Datum{}, err
	}
	key, err := env.Concat(digits, keyEnd, v.Text())
	return withText(v, key), err
}

// withWeights calls use with the collation weights of the string v. They are valid only during the call.
func (c *collators) withWeights(env *sqlfn.Env, v, locale datum.Datum, use func(weights []byte)) error {
	s := v.Text()
	if len(s) > maxCollatedBytes {
		return pgerror.New(pgerror.ProgramLimitExceeded, "string of %d bytes is too long to be collated", len(s)).
			WithDetail("The maximum is %d bytes.", maxCollatedBytes).WithHint(`Use COLLATE "C".`)
	}
	cost := costPerByte * int64(len(s))
	if len(s) > shortBytes {
		if err := env.ReserveValue(cost); err != nil {
			return err
		}
	}
	if err := env.Spend(sqlfn.CallWork + cost); err != nil {
		return err
	}
	if v.Kind() == datum.KindCIText {
		s = strings.ToLower(s)
	}
	pool := c.pool(locale.Text())
	one := pool.Get().(weigher)
	use(one.weights(s))
	if len(v.Text()) <= shortBytes { // a collator keeps its buffers
		pool.Put(one)
	}
	return nil
}

// withText returns s as a value of the same kind as the string v.
func withText(v datum.Datum, s string) datum.Datum {
	if v.Kind() == datum.KindCIText {
		return datum.NewCIText(s)
	}
	return datum.NewText(s)
}

// keys implements collation_keys. An empty locale leaves the value unchanged.
func (c *collators) keys(env *sqlfn.Env, v, locales datum.Datum) (datum.Datum, error) {
	switch {
	case locales.Text() == "":
	case v.Kind() == datum.KindText || v.Kind() == datum.KindCIText:
		return c.key(env, v, locales)
	case v.Kind() == datum.KindJSONB:
		return mapJSONStrings(env, v, func(x datum.Datum) (datum.Datum, error) { return c.key(env, x, locales) })
	case v.Kind() == datum.KindArray:
		return mapElements(env, v, func(x datum.Datum) (datum.Datum, error) { return c.keys(env, x, locales) })
	case v.Kind() == datum.KindRecord:
		row, values := v.Record()
		fields, err := env.AllocElements(len(values))
		if err != nil {
			return datum.Datum{}, err
		}
		list := locales.Text()
		for i, x := range values {
			locale, rest, more := strings.Cut(list, ",")
			if more {
				list = rest
			}
			if t := row.Types[i]; hasStrings(t) {
				if x, err = c.keys(env, x, datum.NewText(locale)); err != nil {
					return datum.Datum{}, err
				}
			}
			fields = append(fields, x)
		}
		return datum.NewRecord(row, fields)
	}
	return v, nil
}

func valuesOfKeys(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	switch v.Kind() {
	case datum.KindText, datum.KindCIText:
		return valueOfKey(v)
	case datum.KindJSONB:
		return mapJSONStrings(env, v, valueOfKey)
	case datum.KindArray:
		return mapElements(env, v, func(x datum.Datum) (datum.Datum, error) { return valuesOfKeys(env, x) })
	}
	return v, nil
}

var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// mapJSONStrings applies f to the strings and the names of fields in a jsonb value. The fields keep their order, in which they
// are compared.
func mapJSONStrings(env *sqlfn.Env, v datum.Datum, f func(datum.Datum) (datum.Datum, error)) (datum.Datum, error) {
	var parts []string
	rest := datum.ViewJSON(v).Raw()
	for at := jsonString.FindStringIndex(rest); at != nil; at = jsonString.FindStringIndex(rest) {
		s, _, err := datum.ViewJSON(datum.NewJSON(rest[at[0]:at[1]])).Text()
		if err != nil {
			return datum.Datum{}, err
		}
		mapped, err := f(datum.NewText(s))
		if err != nil {
			return datum.Datum{}, err
		}
		parts, rest = append(parts, rest[:at[0]], datum.QuoteJSON(mapped.Text())), rest[at[1]:]
	}
	text, err := env.Concat(append(parts, rest)...)
	return datum.NewJSONB(text), err
}

// mapElements applies f to the elements of an array, if they can have strings.
func mapElements(env *sqlfn.Env, v datum.Datum, f func(datum.Datum) (datum.Datum, error)) (datum.Datum, error) {
	a := v.Array()
	if !hasStrings(a.Elem) {
		return v, nil
	}
	elems, err := env.AllocElements(len(a.Elems))
	for i := 0; i < len(a.Elems) && err == nil; i++ {
		x := a.Elems[i]
		if !x.IsNull() {
			x, err = f(x)
		}
		if elems = append(elems, x); err == nil {
			err = env.Spend(sqlfn.CallWork)
		}
	}
	if err != nil {
		return datum.Datum{}, err
	}
	return datum.NewArrayDims(a.Elem, a.Dims, elems), nil
}

func hasStrings(t datum.Type) bool {
	return t.IsString() || t.Is(datum.CIText) || t.Is(datum.JSONB) || t.Kind() == datum.KindRecord || t.IsArray()
}

func valueOfKey(key datum.Datum) (datum.Datum, error) {
	_, s, _ := strings.Cut(key.Text(), keyEnd)
	return withText(key, s), nil
}

func firstArgument(v, _ datum.Datum) (datum.Datum, error) { return v, nil }
