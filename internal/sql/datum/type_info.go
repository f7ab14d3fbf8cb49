package datum

import (
	"cmp"
	"strings"
)

// typeInfo is the definition of a type.
//
// The kind determines how values are stored and compared. It also gives the output and the binary input of the
// common types, which therefore need no indirect call. A type without a kind of its own uses KindBytes, with bytes
// that sort in the order of its values, and sets the functions in which it differs from bytea.
type typeInfo struct {
	oid      uint32
	array    uint32 // OID of the corresponding array type; 0 if there is none
	elem     uint32 // OID of the element type; 0 if this is not an array
	kind     Kind
	category byte  // as in pg_type.typcategory
	len      int16 // as in pg_type.typlen
	flags    typeFlags
	modifier modifierSyntax

	name    string   // as in pg_type.typname
	sql     string   // as printed by format_type; the default is name
	aliases []string // further names that SQL accepts

	extension     string // see Type.Extension
	maxDimensions int32  // the largest modifier of the syntax dimensionCount

	// parse is the text input, which every definition has. It returns errSyntax for the usual 22P02 error. Its
	// caller applies the type modifier.
	parse inputFunc
	// parseBinary replaces the binary input of the kind, including the check of a fixed length. It must not retain b.
	parseBinary func(b []byte, t Type, f *Format) (Datum, error)
	// appendText replaces the text output of KindBytes.
	appendText outputFunc
	// appendBinary replaces the binary output of KindBytes or KindText, which is the stored string.
	appendBinary outputFunc
	// fields is Definition.Fields.
	fields FieldsFunc
	// fit implements ApplyMod for KindBytes.
	fit func(d Datum, t Type, explicit bool) (Datum, error)
}

type inputFunc func(s string, t Type, f *Format) (Datum, error)

// outputFunc appends the output for d, which is not NULL. It must not panic if d has another type than t.
type outputFunc func(dst []byte, d Datum, t Type, m WorkMeter) []byte

type typeFlags uint8

const (
	preferred    typeFlags = 1 << iota // as in pg_type.typispreferred
	pseudo                             // see Type.IsPseudo
	collatable                         // see Type.IsCollatable
	incomparable                       // see Type.IsComparable
	oidAlias                           // see Type.IsOIDAlias
	unsigned                           // the values are unsigned 32-bit integers
	longInput                          // a KindBytes or KindRange type whose input may exceed maxShortText, because parse charges the meter

	elementFlags = pseudo | collatable | incomparable // an array type has these if its element type does
)

// The indexes of the built-in types, including arrays. They do not change after the program's initialization.
var (
	types          []*typeInfo
	typesByName    = map[string]*typeInfo{}
	typeIndex      []*typeInfo                      // by OID, without the types of extensions
	extensionTypes [2 * maxExtensionTypes]*typeInfo // by OID, from firstExtensionType
)

// init builds the indexes. They cannot have initializers, because the functions in definitions use them, which would
// be an initialization cycle.
func init() {
	for n := range definitions {
		addTypeAndArray(&definitions[n])
	}
}

func addTypeAndArray(i *typeInfo) {
	addType(i)
	if i.array != 0 {
		addType(&typeInfo{oid: i.array, elem: i.oid, name: "_" + i.name, extension: i.extension,
			kind: KindArray, len: -1, category: 'A', flags: i.flags & elementFlags})
	}
}

func addType(i *typeInfo) {
	types = append(types, i)
	if i.extension != "" {
		extensionTypes[i.oid-firstExtensionType] = i
	} else {
		typeIndex = append(typeIndex, make([]*typeInfo, max(0, int(i.oid)+1-len(typeIndex)))...)
		typeIndex[i.oid] = i
	}
	i.sql = cmp.Or(i.sql, i.name)
	for _, name := range append([]string{i.name, i.sql}, i.aliases...) {
		if !strings.HasPrefix(name, `"`) { // ByName takes unquoted names
			typesByName[name] = i
		}
	}
}

// infoOf returns the definition of a type, or nil if the OID is not supported.
func infoOf(oid uint32) *typeInfo {
	if uint(oid) < uint(len(typeIndex)) {
		return typeIndex[oid]
	}
	return userType(oid)
}

// unsupportedType stands in for the definition of an OID that is not supported.
var unsupportedType = typeInfo{kind: KindNull, len: -1, category: 'U'}

// info is like infoOf, but never returns nil.
func (t Type) info() *typeInfo {
	if i := infoOf(t.OID); i != nil {
		return i
	}
	return &unsupportedType
}

func (t Type) has(flag typeFlags) bool { return t.info().flags&flag != 0 }
