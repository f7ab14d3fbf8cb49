package pgcatalog

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// types returns the user-defined types, in OID order.
func (s *Source) types() []*catalog.Definition { return s.definitionsOf(catalog.TypeClass) }

// typeName returns the SQL name of a type, or "" if it does not exist.
func (s *Source) typeName(oid uint32) string {
	t := datum.Type{OID: oid, Mod: -1}
	if !t.IsUserDefined() {
		return typeName(oid)
	}
	d := s.Type(t)
	if d == nil {
		return ""
	}
	name := s.TypeName(d)
	if t.IsArray() {
		name += "[]"
	}
	return name
}

// typeVisible reports whether the search path finds a user-defined type by its unqualified name.
func (s *Source) typeVisible(d *catalog.Definition) bool {
	for _, schema := range s.Path {
		if found := s.TypeNamed(schema, d.Name); found != nil {
			return found.OID == d.OID
		}
	}
	return false
}

// arraySuffix matches the ways to turn the name of a type into that of its array type.
var arraySuffix = regexp.MustCompile(`(?i)((\s+array)?(\s*\[\s*\d*\s*\])+|\s+array)\s*$`)

// typeNamed resolves a type name, such as 'timestamp with time zone', 'int4[]' or 'a.mood', to an OID.
func (s *Source) typeNamed(name string) (uint32, error) {
	oid, err := typeNamed(name)
	if err == nil {
		return oid, nil
	}
	bare, array := name, false
	if at := arraySuffix.FindStringIndex(name); at != nil {
		bare, array = name[:at[0]], true
	}
	parts, malformed := SplitName(bare)
	if malformed != nil || len(parts) > 2 {
		return 0, err
	}
	path := s.Path
	if len(parts) == 2 {
		schema := s.Schema(parts[0])
		if schema == nil {
			return 0, err
		}
		path = []object.OID{schema.ID}
	}
	for _, schema := range path {
		d := s.TypeNamed(schema, parts[len(parts)-1])
		if d != nil && array {
			t, _ := datum.Type{OID: uint32(d.OID), Mod: -1}.Array()
			return t.OID, nil
		}
		if d != nil {
			return uint32(d.OID), nil
		}
	}
	if elem, ok := strings.CutPrefix(parts[len(parts)-1], "_"); ok && !array { // the name of an array type in pg_type
		for _, schema := range path {
			if d := s.TypeNamed(schema, elem); d != nil {
				t, _ := datum.Type{OID: uint32(d.OID), Mod: -1}.Array()
				return t.OID, nil
			}
		}
	}
	return 0, err
}

// typeRow returns the pg_type row of a built-in or user-defined type, or nil if it does not exist.
func (s *Source) typeRow(oid uint32) typeRow {
	t := datum.Type{OID: oid, Mod: -1}
	if !t.IsUserDefined() {
		return builtinTypeRow(oid)
	}
	d, owner := s.typeDefinition(t)
	if d == nil {
		return nil
	}
	r := relations().byName["pg_catalog.pg_type"]
	row := slices.Clone(r.defaultRow)
	set := func(values map[string]datum.Datum) {
		for name, v := range values {
			row[r.index[name]] = v
		}
	}
	array, _ := datum.Type{OID: uint32(d.OID), Mod: -1}.Array()
	set(map[string]datum.Datum{
		"oid": integer(oid), "typnamespace": integer(d.Schema), "typowner": integer(owner),
		"typisdefined": yes, "typdelim": text(","), "typalign": text("i"), "typtypmod": integer(-1),
	})
	if t.IsArray() {
		set(map[string]datum.Datum{
			"typname": text("_" + d.Name), "typlen": integer(-1), "typtype": text("b"), "typcategory": text("A"),
			"typsubscript": integer(6179), "typelem": integer(d.OID), "typinput": integer(750), "typoutput": integer(751),
			"typreceive": integer(2400), "typsend": integer(2401), "typanalyze": integer(3816), "typstorage": text("x"),
		})
		return row
	}
	if s.GrantableType(t) != nil {
		set(map[string]datum.Datum{"typacl": s.acl(s.Entry(d.OID, d.Class).ACL)})
	}
	if d.Composite != nil {
		set(map[string]datum.Datum{
			"typname": text(d.Name), "typlen": integer(-1), "typtype": text("c"), "typcategory": text("C"),
			"typrelid": integer(datum.CatalogNumber(oid)), "typinput": integer(2290), "typoutput": integer(2291),
			"typreceive": integer(2402), "typsend": integer(2403), "typalign": text("d"), "typstorage": text("x"),
		})
		if s.Type(array) != nil {
			set(map[string]datum.Datum{"typarray": integer(array.OID)})
		}
		return row
	}
	if d.Domain != nil {
		s.domainRow(d, set)
		return row
	}
	if t.Extension() != "" { // the support functions are those of text
		if t.IsCollatable() {
			set(map[string]datum.Datum{"typcollation": integer(defaultCollation)})
		}
		set(map[string]datum.Datum{
			"typname": text(d.Name), "typlen": integer(-1), "typtype": text("b"), "typcategory": text(string(t.Category())),
			"typarray": integer(array.OID), "typinput": integer(46), "typoutput": integer(47),
			"typreceive": integer(2414), "typsend": integer(2415), "typstorage": text("x"),
		})
		return row
	}
	set(map[string]datum.Datum{
		"typname": text(d.Name), "typlen": integer(4), "typbyval": yes, "typtype": text("e"), "typcategory": text("E"),
		"typarray": integer(array.OID), "typinput": integer(3506), "typoutput": integer(3507),
		"typreceive": integer(3532), "typsend": integer(3533), "typstorage": text("p"),
	})
	return row
}

// pgType computes pg_type.
func pgType(r *rowEmitter) {
	if oid, ok := r.filterValue("oid"); ok {
		r.emitType(oid)
		return
	}
	if name, ok := r.filter("typname"); ok {
		if r.emitBuiltin() {
			r.typesNamed(name.Text())
		}
		return
	}
	if oid, _ := r.filterValue("typrelid"); oid != 0 {
		if c := r.class(oid); c != nil {
			r.emitType(c.rowType())
		}
		return
	}
	if !r.rejects("typnamespace", integer(catalog.CatalogSchema)) && !r.emitBuiltin() {
		return
	}
	for _, d := range r.types() {
		if !r.rejects("typnamespace", integer(d.Schema)) && (!r.emitType(arrayOID(d)) || !r.emitType(uint32(d.OID))) {
			return
		}
	}
	r.rowTypes()
}

// arrayOID returns the OID of the array type of a user-defined type.
func arrayOID(d *catalog.Definition) uint32 {
	array, _ := datum.Type{OID: uint32(d.OID), Mod: -1}.Array()
	return array.OID
}

// emitType emits the pg_type row of a type if it exists. It returns false if the consumer wants no more rows.
func (r *rowEmitter) emitType(oid uint32) bool {
	row := r.typeRow(oid)
	return row == nil || r.emitRow(row)
}

// typesNamed emits the pg_type rows with the given name, except those of built-in types.
func (r *rowEmitter) typesNamed(name string) {
	for _, schema := range r.searchedSchemas("typnamespace") {
		if system := relations().byClassName[catalog.QualifiedName{Schema: schema.ID, Name: name}]; system != nil {
			r.emitType(system.class.rowType())
		}
		if d := r.TypeNamed(schema.ID, name); d != nil {
			r.emitType(uint32(d.OID))
		}
		if element, ok := strings.CutPrefix(name, "_"); ok {
			if d := r.TypeNamed(schema.ID, element); d != nil {
				r.emitType(arrayOID(d))
			}
		}
	}
}

// rowType returns the OID of the relation's row type, or 0 if it has none.
func (c *classRow) rowType() uint32 {
	switch c.kind {
	case indexKind, sequenceKind:
		return 0
	case compositeKind:
		return uint32(c.definition.OID)
	}
	return datum.TableRow(c.oid).OID
}

// rowTypes emits the pg_type rows for the row types of tables, views and system relations.
func (r *rowEmitter) rowTypes() {
	for _, c := range r.candidates() {
		oid := c.rowType()
		if oid == 0 || c.kind == compositeKind {
			continue
		}
		if !r.emitRow(r.typeRow(oid)) || c.table != nil && !r.emitRow(r.typeRow(oid+1)) {
			return
		}
	}
}

// typeDefinition is like Type, but also describes the row type of a system relation. It returns the type's owner too.
func (s *Source) typeDefinition(t datum.Type) (*catalog.Definition, object.RoleID) {
	if table := s.TableOfRow(t); table != nil {
		return table.RowDefinition(), s.Entry(table.OID, catalog.TableClass).Owner
	}
	if d := s.Type(t); d != nil {
		return d, s.Entry(d.OID, d.Class).Owner
	}
	if c := s.class(datum.CatalogNumber(t.OID)); c != nil && c.system != nil && c.rowType() == t.OID {
		return &catalog.Definition{OID: object.OID(t.OID), Class: catalog.TypeClass, Schema: c.schema, Name: c.name, Composite: &catalog.Composite{}}, catalog.BootstrapRole
	}
	return nil, 0
}

// pgEnum computes pg_enum.
func pgEnum(r *rowEmitter) {
	var types []*catalog.Definition
	if oid, ok := r.filterValue("enumtypid"); ok {
		types = append(types, r.definition(object.OID(oid)))
	} else {
		types = r.types()
	}
	for _, d := range types {
		if d == nil || d.Enum == nil {
			continue
		}
		for i, v := range d.Enum.Values {
			r.set("oid", integer(enumValueOID(d, i)))
			r.set("enumtypid", integer(d.OID))
			r.set("enumsortorder", datum.NewFloat(float64(i+1)))
			r.set("enumlabel", text(v.Label))
			if !r.emit() {
				return
			}
		}
	}
}

// firstEnumValueOID starts the range of enumValueOID, which no other object uses.
const firstEnumValueOID = 1 << 31

// enumValueOID returns the OID of value i of an enum, or of constraint i of a domain.
func enumValueOID(d *catalog.Definition, i int) uint32 {
	return firstEnumValueOID | uint32(d.OID)<<partBits | uint32(i)
}

// typeIsVisible implements pg_type_is_visible.
func typeIsVisible(s *Source, a []datum.Datum) (datum.Datum, error) {
	t := datum.Type{OID: oidOf(a[0]), Mod: -1}
	if !t.IsUserDefined() {
		return yesOrNull(builtinTypeRow(t.OID) != nil), nil
	}
	d := s.Type(t)
	if d == nil {
		return datum.Null, nil
	}
	return datum.NewBool(s.typeVisible(d)), nil
}
