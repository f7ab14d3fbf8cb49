package expr

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"hash"
	"slices"
	"strings"
	"unicode"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/timeslice"
)

// extensionFunctions returns the functions of the extensions uuid-ossp, pg_uuidv7, pgcrypto, pg_trgm and
// pg_stat_statements. They have no fixed OIDs in PostgreSQL.
func extensionFunctions() []functionDef {
	return []functionDef{
		{90100, "uuid_generate_v4", "", "uuid", "v", generalFn(genUUID)},
		{90101, "uuid_generate_v1", "", "uuid", "vh", withSession(timeUUID)},
		{90102, "uuid_generate_v1mc", "", "uuid", "vh", withSession(timeUUID)},
		{90103, "uuid_generate_v3", "uuid,text", "uuid", "", generalFn(nameUUID(md5.New, 3))},
		{90104, "uuid_generate_v5", "uuid,text", "uuid", "", generalFn(nameUUID(sha1.New, 5))},
		{90105, "uuid_nil", "", "uuid", "", generalFn(fixedUUID("00000000-0000-0000-0000-000000000000"))},
		{90106, "uuid_ns_dns", "", "uuid", "", generalFn(fixedUUID("6ba7b810-9dad-11d1-80b4-00c04fd430c8"))},
		{90107, "uuid_ns_url", "", "uuid", "", generalFn(fixedUUID("6ba7b811-9dad-11d1-80b4-00c04fd430c8"))},
		{90108, "uuid_ns_oid", "", "uuid", "", generalFn(fixedUUID("6ba7b812-9dad-11d1-80b4-00c04fd430c8"))},
		{90109, "uuid_ns_x500", "", "uuid", "", generalFn(fixedUUID("6ba7b814-9dad-11d1-80b4-00c04fd430c8"))},
		{90110, "digest", "text,text", "bytea", "", generalFn(digest)},
		{90111, "digest", "bytea,text", "bytea", "", generalFn(digest)},
		{90112, "hmac", "text,text,text", "bytea", "", generalFn(keyedDigest)},
		{90113, "hmac", "bytea,bytea,text", "bytea", "", generalFn(keyedDigest)},
		{90114, "gen_random_bytes", "int4", "bytea", "v", generalFn(randomBytes)},
		{90115, "gen_salt", "text", "text", "v", generalFn(genSalt)},
		{90116, "gen_salt", "text,int4", "text", "v", generalFn(genSalt)},
		{90117, "crypt", "text,text", "text", "", generalFn(crypt)},
		{90118, "uuid_generate_v7", "", "uuid", "vh", withSession(orderedUUID)},
		{90120, "show_trgm", "text", "_text", "", generalFn(showTrigrams)},
		{90121, "similarity", "text,text", "float4", "", generalFn(similarity)},
		{90122, "similarity_op", "text,text", "bool", "s", generalFn(similar)},
		{90123, "similarity_dist", "text,text", "float4", "", generalFn(dissimilarity)},
		{90124, "pg_stat_statements_reset", "", "void", "vh", catalogFunction("pg_stat_statements_reset")},
		{90125, "pg_stat_statements_reset", "oid", "void", "vh", catalogFunction("pg_stat_statements_reset")},
		{90126, "pg_stat_statements_reset", "oid,oid", "void", "vh", catalogFunction("pg_stat_statements_reset")},
		{90127, "pg_stat_statements_reset", "oid,oid,int8", "void", "vh", catalogFunction("pg_stat_statements_reset")},
	}
}

// ExtensionOf returns the name of the extension that a function belongs to, or "" if there is none.
func ExtensionOf(function string) string {
	switch function {
	case "digest", "hmac", "crypt", "gen_salt", "gen_random_bytes", "gen_random_uuid":
		return "pgcrypto"
	case "show_trgm", "similarity", "similarity_op", "similarity_dist":
		return "pg_trgm"
	case "pg_stat_statements", "pg_stat_statements_reset":
		return "pg_stat_statements"
	}
	if strings.HasPrefix(function, "uuid_generate_") || strings.HasPrefix(function, "uuid_ns_") || function == "uuid_nil" {
		return "uuid-ossp"
	}
	return ""
}

func fixedUUID(s string) generalFn {
	return func(*Env, *Call, []datum.Datum) (datum.Datum, error) { return datum.ParseText(s, datum.UUID, nil) }
}

// nameUUID returns a function that derives a UUID from a namespace and a name (RFC 4122, 4.3).
func nameUUID(h func() hash.Hash, version byte) generalFn {
	return func(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
		space := a[0].UUID()
		var u [16]byte
		sum := h()
		sum.Write(space[:])
		copy(u[:], env.hash(sum, a[1].Text()))
		return datum.NewUUID(withUUIDVersion(u, version)), nil
	}
}

// withUUIDVersion returns u with the version and variant bits set.
func withUUIDVersion(u [16]byte, version byte) [16]byte {
	u[6], u[8] = u[6]&0x0f|version<<4, u[8]&0x3f|0x80
	return u
}

// gregorian is the number of microseconds from the UUID epoch, 1582-10-15, to 2000-01-01.
const gregorian = 152671 * microDay

// timeUUID returns a version 1 UUID from the current time and a random node ID (RFC 4122, 4.2 and 4.5).
func timeUUID(env *Env, s *Session, _ []datum.Datum) (datum.Datum, error) {
	u := env.Rand.UUID()
	ticks := uint64(clockTime(s)+gregorian)*10 + uint64(u[0])%10
	for i, at := range [...]int{3, 2, 1, 0, 5, 4, 7, 6} {
		u[at] = byte(ticks >> (8 * i))
	}
	u[10] |= 1 // the multicast bit avoids collisions with real MAC addresses
	return datum.NewUUID(withUUIDVersion(u, 1)), nil
}

// orderedUUID returns a version 7 UUID (RFC 9562, 5.7). It starts with the milliseconds since 1970, followed by 12
// bits for the fraction of a millisecond.
func orderedUUID(env *Env, s *Session, _ []datum.Datum) (datum.Datum, error) {
	u := env.Rand.UUID()
	micros := uint64(clockTime(s) + unixEpoch*microSecond)
	binary.BigEndian.PutUint64(u[:], micros/1000<<16|micros%1000<<12/1000)
	return datum.NewUUID(withUUIDVersion(u, 7)), nil
}

// GeneratesUniqueValue reports whether every evaluation of x returns a globally unique value, which is the case for
// a random UUID.
func GeneratesUniqueValue(x Expr) bool {
	c, ok := x.(*Call)
	return ok && slices.Contains([]string{"gen_random_uuid", "uuid_generate_v4", "uuid_generate_v7"}, c.Fn.Name)
}

// hashOf returns the constructor of the named hash algorithm, or nil if the name is unknown.
func hashOf(name string) func() hash.Hash {
	switch foldName(name) {
	case "md5":
		return md5.New
	case "sha1":
		return sha1.New
	case "sha224":
		return sha256.New224
	case "sha256":
		return sha256.New
	case "sha384":
		return sha512.New384
	case "sha512":
		return sha512.New
	}
	return nil
}

func noHash(name string) error {
	return pgerror.New(pgerror.InvalidParameterValue, "Cannot use \"%s\": No such hash algorithm", name)
}

// octets returns the bytes of a text or bytea value.
func octets(d datum.Datum) string {
	if d.Kind() == datum.KindBytes {
		return d.ByteString()
	}
	return d.Text()
}

func digest(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	h := hashOf(a[1].Text())
	if h == nil {
		return datum.Null, noHash(a[1].Text())
	}
	return datum.NewBytes(env.hash(h(), octets(a[0]))), nil
}

func keyedDigest(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	h := hashOf(a[2].Text())
	if h == nil {
		return datum.Null, noHash(a[2].Text())
	}
	key := octets(a[1])
	if len(key) > pieceBytes { // RFC 2104 hashes any key that is longer than a block
		key = string(env.hash(h(), key))
	}
	return datum.NewBytes(env.hash(hmac.New(h, []byte(key)), octets(a[0]))), nil
}

func randomBytes(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	n := a[0].Int()
	if n < 1 || n > 1024 {
		return datum.Null, pgerror.New("39000", "Length not in range")
	}
	b := make([]byte, 0, n+16)
	for int64(len(b)) < n {
		u := env.Rand.UUID()
		b = append(b, u[0], u[1], u[2], u[3], u[4], u[5]) // later bytes include the UUID's fixed version and variant bits
	}
	return datum.NewBytes(b[:n]), nil
}

// trigrams returns the distinct trigrams of the words in s, in ascending order.
func trigrams(env *Env, s string) ([]string, error) {
	if err := env.reserve(40 * int64(len(s))); err != nil {
		return nil, err
	}
	var list []string
	seen, blank := map[[3]rune]bool{}, [3]rune{' ', ' ', ' '}
	last := blank
	add := func(r rune) {
		if last = [3]rune{last[1], last[2], r}; !seen[last] {
			seen[last], list = true, append(list, string(last[:]))
		}
	}
	endWord := func() {
		if last != blank {
			add(' ')
			last = blank
		}
	}
	for rest := s; rest != ""; {
		piece := cutRunes(rest, 4096)
		for _, r := range piece {
			if r = unicode.ToLower(r); unicode.IsLetter(r) || unicode.IsDigit(r) {
				add(r)
			} else {
				endWord()
			}
		}
		err := env.Spend(16 * int64(len(piece)))
		if err == nil {
			list, err = timeslice.Grow(env.Interrupt, list, min(len(list), 4096))
		}
		if err != nil {
			return nil, err
		}
		rest = rest[len(piece):]
	}
	endWord()
	return Sort(env, list, strings.Compare)
}

func showTrigrams(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	list, err := trigrams(env, a[0].Text())
	if err != nil {
		return datum.Null, err
	}
	elems, err := env.allocElements(len(list))
	for i := 0; err == nil && i < len(list); i++ {
		elems, err = append(elems, datum.NewText(list[i])), env.interruptedAt(i)
	}
	return datum.NewArray(datum.Text, elems), err
}

// trigramSimilarity returns the fraction of their trigrams that two texts have in common.
func trigramSimilarity(env *Env, a, b string) (float32, error) {
	x, err := trigrams(env, a)
	if err != nil {
		return 0, err
	}
	y, err := trigrams(env, b)
	if err != nil || len(x) == 0 || len(y) == 0 {
		return 0, err
	}
	common := 0
	for i, j := 0, 0; i < len(x) && j < len(y); {
		if err := env.Spend(elementWork); err != nil {
			return 0, err
		}
		switch c := strings.Compare(x[i], y[j]); {
		case c == 0:
			common, i, j = common+1, i+1, j+1
		case c < 0:
			i++
		default:
			j++
		}
	}
	return float32(common) / float32(len(x)+len(y)-common), nil
}

func similarity(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	s, err := trigramSimilarity(env, a[0].Text(), a[1].Text())
	return datum.NewFloat(float64(s)), err
}

func dissimilarity(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	s, err := trigramSimilarity(env, a[0].Text(), a[1].Text())
	return datum.NewFloat(float64(1 - s)), err
}

// similarityThreshold is the default value of pg_trgm.similarity_threshold.
const similarityThreshold = 0.3

func similar(env *Env, _ *Call, a []datum.Datum) (datum.Datum, error) {
	s, err := trigramSimilarity(env, a[0].Text(), a[1].Text())
	return datum.NewBool(s >= similarityThreshold), err
}
