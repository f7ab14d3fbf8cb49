// Package datum implements SQL values: their types, their ordering and their encodings.
//
// A [Type] is a PostgreSQL OID with a type modifier. A [Datum] is NULL or a value of one of a few kinds ([Kind]). A
// Datum does not store its SQL type. The caller passes the type to the functions that need it, for example to
// choose between a four-byte and an eight-byte integer, or to pad a character(n).
//
// Each built-in type has one definition in type_definitions.go, which gives its names, its kind, its properties and
// its input and output functions.
//
// # Encodings
//
// A value has four encodings:
//
//   - Text ([AppendText], [ParseText]) matches the output, input and errors of PostgreSQL 15. A [Format] holds the
//     session settings that affect it.
//   - Binary ([AppendBinary], [ParseBinary]) is the binary format of the PostgreSQL protocol.
//   - The key encoding ([AppendKey], [DecodeKey]) sorts bytewise in the same order as the values. A key is the
//     concatenation of its encoded columns. The encoding of the leading columns is therefore a prefix of all keys
//     that start with those values, and [PrefixEnd] returns the end of that range. Equal values have the same key,
//     for example numeric 1.50 and 1.5. If a table's key has an interval or a numeric without a scale, the table
//     also stores the key columns in the row.
//   - The self-describing encoding is lossless and deterministic. Use [AppendDatum] for one value, [AppendTuple]
//     for a sequence (result rows, parameters) and [AppendRow] for stored rows.
//
// A stored row identifies its columns by position. A column beyond the end of the row was added after the row was
// written, and [DecodeRow] fills in the value that the catalog records for that case. [DecodeRow] decodes only the
// requested columns.
//
// The key and self-describing encodings are stored on disk and sent between nodes, so changing them requires a new
// format version (see docs/formats.md). Their decoders accept arbitrary input and fail with [ErrMalformed]. They
// allocate memory in proportion to the input, and do not retain it unless documented otherwise. The parsers for
// client input fail with *pgerror.Error.
//
// # Order and equality
//
// [Compare], [Equal] and [Hash] are consistent with each other and with the key order. Strings compare bytewise
// (collation C), NaN is greater than all numbers, and NULL is greater than all values. Values of different kinds
// are not coerced, so convert them first.
//
// # Representation
//
// An enum value holds its sort order and the label that it was created with. ALTER TYPE ... RENAME VALUE changes neither, so
// rows and keys stay valid. The text functions look up the current label through their [Format].
//
// As in PostgreSQL, dates count days and timestamps count microseconds since 2000-01-01, and the extreme values
// represent infinity. A character(n) is stored without its trailing spaces, so comparison, length and the cast to
// text need no special case. [AppendText] and [AppendBinary] pad it according to the type modifier. A json value
// stores its input text unchanged. A jsonb value stores the text in PostgreSQL's output form, and its numbers
// compare numerically. [ViewJSON] navigates both lazily, without building a tree. [SearchJSON] also uses an index,
// which a large jsonb value gets in memory if it is searched repeatedly.
//
//	d, err := datum.ParseText("12.50", datum.NumericOf(10, 2), nil)
//	...
//	key, err = datum.AppendKey(key, d, datum.NumericOf(10, 2))
//	out = datum.AppendText(out, d, datum.NumericOf(10, 2), session.Format())
//
// # Limits
//
// Values have these limits:
//
//   - A numeric has up to 131072 digits before the decimal point and 16383 after it.
//   - An array has up to 6 dimensions. Its numerics may not be much larger than their input ([MaxNumericGrowth]).
//   - JSON is nested at most [MaxJSONDepth] levels deep, and a jsonb has at most [MaxJSONBSize] bytes.
//   - Dates range from 4713 BC to 5874897 AD, and timestamps end in 294276 AD.
//   - json has no key encoding. The key encoding of jsonb preserves equality but not order.
//
// Inputs such as 'now' and 'today' need [Format].Now. They are rejected inside partitions, which do not know the
// current time. The time zone database is embedded in the binary so that all replicas use the same rules. Look up
// zones with [ParseTimeZone] and [FindZone], not with package time. Date/time input accepts PostgreSQL's labeled
// fields, such as 'y2001m02d04'. It does not accept POSIX time zones with daylight saving rules unless they are in
// the time zone database.
package datum
