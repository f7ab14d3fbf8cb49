package contribfn

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"hash"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/systemfn"
	"github.com/ssmr/ssmr/internal/sql/expr/timefn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Functions returns the functions of the extensions uuid-ossp, pg_uuidv7, pgcrypto, pg_trgm and
// pg_stat_statements. They have no fixed OIDs in PostgreSQL.
func Functions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(90100, "uuid_generate_v4", "", "uuid", "v", mathfn.GenUUID),
		sqlfn.Define(90101, "uuid_generate_v1", "", "uuid", "vh", sqlfn.WithSession(timeUUID)),
		sqlfn.Define(90102, "uuid_generate_v1mc", "", "uuid", "vh", sqlfn.WithSession(timeUUID)),
		sqlfn.Define(90103, "uuid_generate_v3", "uuid,text", "uuid", "", nameUUID(md5.New, 3)),
		sqlfn.Define(90104, "uuid_generate_v5", "uuid,text", "uuid", "", nameUUID(sha1.New, 5)),
		sqlfn.Define(90105, "uuid_nil", "", "uuid", "", fixedUUID("00000000-0000-0000-0000-000000000000")),
		sqlfn.Define(90106, "uuid_ns_dns", "", "uuid", "", fixedUUID("6ba7b810-9dad-11d1-80b4-00c04fd430c8")),
		sqlfn.Define(90107, "uuid_ns_url", "", "uuid", "", fixedUUID("6ba7b811-9dad-11d1-80b4-00c04fd430c8")),
		sqlfn.Define(90108, "uuid_ns_oid", "", "uuid", "", fixedUUID("6ba7b812-9dad-11d1-80b4-00c04fd430c8")),
		sqlfn.Define(90109, "uuid_ns_x500", "", "uuid", "", fixedUUID("6ba7b814-9dad-11d1-80b4-00c04fd430c8")),
		sqlfn.Define(90110, "digest", "text,text", "bytea", "", digest),
		sqlfn.Define(90111, "digest", "bytea,text", "bytea", "", digest),
		sqlfn.Define(90112, "hmac", "text,text,text", "bytea", "", keyedDigest),
		sqlfn.Define(90113, "hmac", "bytea,bytea,text", "bytea", "", keyedDigest),
		sqlfn.Define(90114, "gen_random_bytes", "int4", "bytea", "v", randomBytes),
		sqlfn.Define(90115, "gen_salt", "text", "text", "v", genSalt),
		sqlfn.Define(90116, "gen_salt", "text,int4", "text", "v", genSalt),
		sqlfn.Define(90117, "crypt", "text,text", "text", "", crypt),
		sqlfn.Define(90118, "uuid_generate_v7", "", "uuid", "vh", sqlfn.WithSession(orderedUUID)),
		sqlfn.Define(90120, "show_trgm", "text", "_text", "", showTrigrams),
		sqlfn.Define(90121, "similarity", "text,text", "float4", "", similarity),
		sqlfn.Define(90122, "similarity_op", "text,text", "bool", "s", reachesThreshold(similarity)),
		sqlfn.Define(90123, "similarity_dist", "text,text", "float4", "", distance(similarity)),
		sqlfn.Define(90600, "show_limit", "", "float4", "sh", sqlfn.WithSession(showLimit)),
		sqlfn.Define(90601, "set_limit", "float4", "float4", "vh", sqlfn.WithSession(setLimit)),
		sqlfn.Define(90602, "word_similarity", "text,text", "float4", "", wordSimilarity(false)),
		sqlfn.Define(90603, "word_similarity_op", "text,text", "bool", "s", reachesThreshold(wordSimilarity(false))),
		sqlfn.Define(90604, "word_similarity_commutator_op", "text,text", "bool", "s", reachesThreshold(commuted(wordSimilarity(false)))),
		sqlfn.Define(90605, "word_similarity_dist_op", "text,text", "float4", "", distance(wordSimilarity(false))),
		sqlfn.Define(90606, "word_similarity_dist_commutator_op", "text,text", "float4", "", distance(commuted(wordSimilarity(false)))),
		sqlfn.Define(90607, "strict_word_similarity", "text,text", "float4", "", wordSimilarity(true)),
		sqlfn.Define(90608, "strict_word_similarity_op", "text,text", "bool", "s", reachesThreshold(wordSimilarity(true))),
		sqlfn.Define(90609, "strict_word_similarity_commutator_op", "text,text", "bool", "s", reachesThreshold(commuted(wordSimilarity(true)))),
		sqlfn.Define(90610, "strict_word_similarity_dist_op", "text,text", "float4", "", distance(wordSimilarity(true))),
		sqlfn.Define(90611, "strict_word_similarity_dist_commutator_op", "text,text", "float4", "", distance(commuted(wordSimilarity(true)))),
		sqlfn.Define(90124, "pg_stat_statements_reset", "", "void", "vh", systemfn.CatalogFunction("pg_stat_statements_reset")),
		sqlfn.Define(90125, "pg_stat_statements_reset", "oid", "void", "vh", systemfn.CatalogFunction("pg_stat_statements_reset")),
		sqlfn.Define(90126, "pg_stat_statements_reset", "oid,oid", "void", "vh", systemfn.CatalogFunction("pg_stat_statements_reset")),
		sqlfn.Define(90127, "pg_stat_statements_reset", "oid,oid,int8", "void", "vh", systemfn.CatalogFunction("pg_stat_statements_reset")),
	}
}

func fixedUUID(s string) sqlfn.GeneralFn {
	return func(*sqlfn.Env, sqlfn.Call, []datum.Datum) (datum.Datum, error) {
		return datum.ParseText(s, datum.UUID, nil)
	}
}

// nameUUID returns a function that derives a UUID from a namespace and a name (RFC 4122, 4.3).
func nameUUID(h func() hash.Hash, version byte) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		space := a[0].UUID()
		var u [16]byte
		sum := h()
		sum.Write(space[:])
		copy(u[:], env.Digest(sum, a[1].Text()))
		return datum.NewUUID(withUUIDVersion(u, version)), nil
	}
}

// withUUIDVersion returns u with the version and variant bits set.
func withUUIDVersion(u [16]byte, version byte) [16]byte {
	u[6], u[8] = u[6]&0x0f|version<<4, u[8]&0x3f|0x80
	return u
}

// gregorian is the number of microseconds from the UUID epoch, 1582-10-15, to 2000-01-01.
const gregorian = 152671 * timefn.MicroDay

// timeUUID returns a version 1 UUID from the current time and a random node ID (RFC 4122, 4.2 and 4.5).
func timeUUID(env *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
	u := env.Rand.UUID()
	ticks := uint64(sqlfn.ClockTime(s)+gregorian)*10 + uint64(u[0])%10
	for i, at := range [...]int{3, 2, 1, 0, 5, 4, 7, 6} {
		u[at] = byte(ticks >> (8 * i))
	}
	u[10] |= 1 // the multicast bit avoids collisions with real MAC addresses
	return datum.NewUUID(withUUIDVersion(u, 1)), nil
}

// orderedUUID returns a version 7 UUID (RFC 9562, 5.7). It starts with the milliseconds since 1970, followed by 12
// bits for the fraction of a millisecond. The results of a session increase even if its clock does not, so the hidden
// keys of a table are in insertion order.
func orderedUUID(env *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
	u := env.Rand.UUID()
	micros := uint64(sqlfn.ClockTime(s) + timefn.UnixEpoch*timefn.MicroSecond)
	s.LastUUIDTime = max(s.LastUUIDTime+1, micros/1000<<12|micros%1000<<12/1000)
	binary.BigEndian.PutUint64(u[:], s.LastUUIDTime>>12<<16|s.LastUUIDTime&0xfff)
	return datum.NewUUID(withUUIDVersion(u, 7)), nil
}

// hashOf returns the constructor of the named hash algorithm, or nil if the name is unknown.
func hashOf(name string) func() hash.Hash {
	switch sqlfn.FoldName(name) {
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

func digest(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	h := hashOf(a[1].Text())
	if h == nil {
		return datum.Null, noHash(a[1].Text())
	}
	return datum.NewBytes(env.Digest(h(), octets(a[0]))), nil
}

func keyedDigest(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	h := hashOf(a[2].Text())
	if h == nil {
		return datum.Null, noHash(a[2].Text())
	}
	key := octets(a[1])
	if len(key) > sqlfn.PieceBytes { // RFC 2104 hashes any key that is longer than a block
		key = string(env.Digest(h(), key))
	}
	return datum.NewBytes(env.Digest(hmac.New(h, []byte(key)), octets(a[0]))), nil
}

func randomBytes(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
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
