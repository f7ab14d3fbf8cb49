package pgcatalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// NameOf implements datum.CatalogNames. It returns the text form of a regclass, regtype or similar value, or "" if the
// object does not exist.
func (s *Source) NameOf(t datum.Type, oid uint32) string {
	if name := s.overloadName(t, oid); name != "" {
		return name
	}
	switch t.OID {
	case datum.RegClass.OID:
		return s.className(oid)
	case datum.RegType.OID:
		return s.typeName(oid)
	case datum.RegNamespace.OID:
		if schema := s.SchemaByID(object.OID(oid)); schema != nil {
			return expr.QuoteIdent(schema.Name)
		}
	case datum.RegRole.OID:
		if name := s.roleName(object.RoleID(oid)); name != "" {
			return expr.QuoteIdent(name)
		}
	case datum.RegProc.OID:
		if f := functionByOID(oid); f != nil {
			found := s.functionsNamed(f.name, s.Path...)
			return s.qualified(cmp.Or(s.schemaOf(f), catalog.CatalogSchema), f.name, len(found) == 1 && found[0] == f)
		}
	case datum.RegProcedure.OID:
		if f := functionByOID(oid); f != nil {
			return s.FunctionName(f.name) + "(" + typeNames(f.args, ",") + ")"
		}
	case datum.RegConfig.OID, datum.RegDictionary.OID:
		return datum.TextSearchName(t, oid)
	case datum.RegCollation.OID:
		if name := s.collationText(oid); name != "" {
			return name
		}
	case datum.RegOper.OID:
		return builtins("pg_operator").nameOf(oid)
	case datum.RegOperator.OID:
		if row := builtins("pg_operator").byOID[oid]; row != nil {
			at := relations().byName["pg_catalog.pg_operator"].index
			return row[1].Text() + "(" + cmp.Or(typeName(oidOf(row[at["oprleft"]])), "NONE") + "," + typeName(oidOf(row[at["oprright"]])) + ")"
		}
	}
	return ""
}

// className returns the SQL name of a relation, schema-qualified if necessary, or "" if the relation does not
// exist.
func (s *Source) className(oid uint32) string {
	if c := s.class(oid); c != nil {
		return s.qualified(c.schema, c.name, s.visible(c))
	}
	return ""
}

func quotedIfAny(name string) string {
	if name == "" {
		return ""
	}
	return expr.QuoteIdent(name)
}

// nameOf returns the name in the row with the given OID, or "" if there is no such row. In every catalog that has
// OIDs, the name is the second column.
func (b *builtinRows) nameOf(oid uint32) string {
	if row := b.byOID[oid]; row != nil {
		return row[1].Text()
	}
	return ""
}

// qualified returns a quoted name, prefixed with its schema unless plain is set.
func (s *Source) qualified(schema object.OID, name string, plain bool) string {
	if plain {
		return expr.QuoteIdent(name)
	}
	return expr.QuoteIdent(s.SchemaName(schema)) + "." + expr.QuoteIdent(name)
}

// visible reports whether the search path finds a relation by its unqualified name.
func (s *Source) visible(c *classRow) bool {
	for _, schema := range s.Path {
		if found := s.classNamed(catalog.QualifiedName{Schema: schema, Name: c.name}); found != nil {
			return found.oid == c.oid
		}
	}
	return false
}

// typeName returns the name of a built-in type as format_type prints it, or "" if the type does not exist.
func typeName(oid uint32) string {
	if t, ok := datum.ByOID(oid); ok {
		if t == datum.Char {
			return "character"
		}
		return t.String()
	}
	name := builtins("pg_type").nameOf(oid)
	switch {
	case name == "":
		return ""
	case name[0] == '_':
		elem := builtinTypeRow(oid).get("typelem")
		return typeName(uint32(elem.Int())) + "[]"
	}
	return expr.QuoteIdent(name)
}

func typeNames(types []uint32, between string) string {
	names := make([]string, len(types))
	for i, t := range types {
		names[i] = typeName(t)
	}
	return strings.Join(names, between)
}

// OIDOf implements datum.CatalogNames. It resolves name to an OID for t, which is regclass, regtype or a similar type.
func (s *Source) OIDOf(t datum.Type, name string) (uint32, error) {
	if err := s.CheckUsage(name); err != nil {
		return 0, err
	}
	return s.UncheckedOIDOf(t, name)
}

// UncheckedOIDOf is OIDOf without the check of the privileges on the name's schema.
func (s *Source) UncheckedOIDOf(t datum.Type, name string) (uint32, error) {
	if t.Is(datum.RegType) {
		return s.typeNamed(name)
	}
	bare, args, hasArgs := cutUnquoted(name, '(')
	if t.Is(datum.RegOper) || t.Is(datum.RegOperator) {
		return 0, pgerror.NotSupported("converting an operator name to %s", t)
	}
	parts, err := SplitName(bare)
	if err != nil {
		return 0, err
	}
	last := parts[len(parts)-1]
	switch t.OID {
	case datum.RegClass.OID:
		if c := s.findRelation(parts); c != nil {
			return c.oid, nil
		}
		if n := len(parts) - 2; n >= 0 && s.Schema(parts[n]) == nil {
			return 0, pgerror.New(pgerror.InvalidSchemaName, "schema \"%s\" does not exist", parts[n])
		}
		return 0, pgerror.New(pgerror.UndefinedTable, "relation \"%s\" does not exist", strings.Join(parts, "."))
	case datum.RegNamespace.OID:
		if schema := s.Schema(last); schema != nil && len(parts) == 1 {
			return uint32(schema.ID), nil
		}
		return 0, pgerror.New(pgerror.InvalidSchemaName, "schema \"%s\" does not exist", last)
	case datum.RegRole.OID:
		if r := s.Role(last); r != nil && len(parts) == 1 {
			return uint32(r.ID), nil
		}
		return 0, pgerror.New(pgerror.UndefinedObject, "role \"%s\" does not exist", last)
	case datum.RegCollation.OID:
		path := s.Path
		if n := len(parts) - 2; n >= 0 {
			if path = nil; s.Schema(parts[n]) != nil {
				path = []object.OID{s.Schema(parts[n]).ID}
			}
		}
		if oid := s.findCollation(last, path...); oid != 0 {
			return oid, nil
		}
		return 0, pgerror.New(pgerror.UndefinedObject, "collation \"%s\" for encoding \"UTF8\" does not exist", last)
	}
	var found []*function
	if len(parts) == 1 {
		found = s.functionsNamed(last, s.Path...)
	} else if parts[len(parts)-2] == "pg_temp" {
		found = s.functionsNamed(last, s.tempSchemaOID())
	} else if schema := s.Schema(parts[len(parts)-2]); schema != nil {
		found = s.functionsNamed(last, schema.ID)
	}
	if t.Is(datum.RegProcedure) {
		return s.resolveOverload(found, name, strings.TrimSuffix(strings.TrimSpace(args), ")"), hasArgs)
	}
	switch {
	case len(found) > 1:
		return 0, pgerror.New(pgerror.AmbiguousFunction, "more than one function named \"%s\"", name)
	case len(found) == 0:
		return 0, pgerror.New(pgerror.UndefinedFunction, "function \"%s\" does not exist", name)
	}
	return found[0].oid, nil
}

// resolveOverload picks one of the overloads of a function name, which are passed in the first argument. It returns
// the OID of the overload whose argument types match args, a comma-separated list of type names.
func (s *Source) resolveOverload(named []*function, name, args string, hasArgs bool) (uint32, error) {
	if !hasArgs {
		return 0, pgerror.New(pgerror.InvalidTextRepresentation, "expected a left parenthesis")
	}
	var types []uint32
	for more := strings.TrimSpace(args) != ""; more; {
		var arg string
		arg, args, more = cutUnquoted(args, ',')
		t, err := s.typeNamed(strings.TrimSpace(arg))
		if err != nil {
			return 0, err
		}
		types = append(types, t)
	}
	for _, f := range named {
		if slices.Equal(f.args, types) {
			return f.oid, nil
		}
	}
	return 0, pgerror.New(pgerror.UndefinedFunction, "function \"%s\" does not exist", name)
}

// cutUnquoted is like strings.Cut, but skips quoted identifiers.
func cutUnquoted(text string, separator byte) (before, after string, found bool) {
	quoted := false
	for i := range len(text) {
		if text[i] == '"' {
			quoted = !quoted
		} else if text[i] == separator && !quoted {
			return text[:i], text[i+1:], true
		}
	}
	return text, "", false
}

// SplitName splits a possibly qualified name into its identifiers.
func SplitName(name string) (parts []string, err error) {
	for rest := strings.TrimSpace(name); ; {
		part, after, ok := expr.CutIdent(rest, ".")
		if !ok || after != "" && after[0] != '.' {
			return nil, pgerror.New(pgerror.InvalidName, "invalid name syntax")
		}
		if parts = append(parts, part); after == "" {
			return parts, nil
		}
		rest = strings.TrimSpace(after[1:])
	}
}

// CheckUsage fails if a text like 'schema.name' is qualified with a schema on which the session's role lacks USAGE.
// It leaves malformed names and missing schemas to the lookup that follows.
func (s *Source) CheckUsage(name string) error {
	bare, _, _ := cutUnquoted(name, '(')
	parts, err := SplitName(bare)
	if err != nil || len(parts) < 2 || s.Actor == nil {
		return nil
	}
	if schema := s.Schema(parts[len(parts)-2]); schema != nil && schema.ID != s.tempSchemaOID() {
		if denied := s.Actor.CheckPrivilege(&catalog.RequiredPrivilege{OID: schema.ID, Class: catalog.SchemaClass, Rights: privilege.Usage}); denied != nil {
			return denied
		}
	}
	return nil
}

// findRelation resolves a possibly qualified name to a relation. It returns nil if the relation does not exist.
func (s *Source) findRelation(parts []string) *classRow {
	name := parts[len(parts)-1]
	if len(parts) > 1 {
		id := s.tempSchemaOID()
		if of := parts[len(parts)-2]; of != "pg_temp" {
			schema := s.Schema(of)
			if schema == nil {
				return nil
			}
			id = schema.ID
		}
		if x := s.Extension(catalog.StatementsExtension); x != nil && x.Schema == id && strings.HasPrefix(name, x.Name) {
			if c := s.classNamed(catalog.QualifiedName{Schema: catalog.CatalogSchema, Name: name}); c != nil {
				return c
			}
		}
		return s.classNamed(catalog.QualifiedName{Schema: id, Name: name})
	}
	for _, schema := range s.Path {
		if c := s.classNamed(catalog.QualifiedName{Schema: schema, Name: name}); c != nil {
			return c
		}
	}
	return nil
}

// tempSchemaOID returns the OID of the session's temporary schema, or 0 if it has none.
func (s *Source) tempSchemaOID() object.OID {
	for _, id := range s.Path {
		if s.TemporarySchema(id) {
			return id
		}
	}
	return 0
}

// isOtherTemporary implements pg_is_other_temp_schema.
func isOtherTemporary(s *Source, a []datum.Datum) (datum.Datum, error) {
	id := object.OID(oidOf(a[0]))
	return datum.NewBool(id != s.tempSchemaOID() && s.TemporarySchema(id)), nil
}

// ImplicitPrivileges returns the privileges that actor has on a system relation, an index or a composite type, and the
// subset that actor has with the grant option. The privileges are implicit because these relations have no access
// control list. ok is false if name is anything else.
func (s *Source) ImplicitPrivileges(actor *catalog.Actor, name string) (has, grantable privilege.Set, ok bool) {
	parts, err := SplitName(name)
	if err != nil {
		return 0, 0, false
	}
	switch c := s.findRelation(parts); {
	case c == nil || c.system == nil && c.kind != indexKind && c.kind != compositeKind:
		return 0, 0, false
	case actor.Superuser || c.system == nil && actor.Owns(s.entryOf(c)):
		return catalog.TableClass.AllPrivileges(), catalog.TableClass.AllPrivileges(), true
	case c.system != nil && c.system.SuperuserOnlyKind == "":
		return privilege.Select, 0, true
	}
	return 0, 0, true
}

// HasLanguage reports whether a language has the given name or OID.
func (s *Source) HasLanguage(of datum.Datum) bool {
	return slices.ContainsFunc(builtins("pg_language").rows, func(row []datum.Datum) bool { return identifies(of, oidOf(row[0]), row[1].Text()) })
}

// HasTablespace reports whether a tablespace has the given name or OID.
func (s *Source) HasTablespace(of datum.Datum) bool {
	return identifies(of, defaultTablespace, "pg_default") || identifies(of, defaultTablespace+1, "pg_global") ||
		slices.ContainsFunc(s.allTables(), func(t *catalog.Table) bool {
			oid := s.tablespaceOf(t)
			return oid != 0 && identifies(of, uint32(oid), tablespaceName(t))
		})
}

// identifies reports whether arg, the argument of a SQL function, refers to the object with the given OID and name.
// A text argument is compared with the name, and any other argument with the OID.
func identifies(arg datum.Datum, oid uint32, name string) bool {
	if arg.Kind() == datum.KindText {
		return arg.Text() == name
	}
	return oidOf(arg) == oid
}

// typeNamed resolves the name of a built-in type, such as 'timestamp with time zone' or 'int4[]', to an OID.
func typeNamed(text string) (uint32, error) {
	name := strings.Join(strings.Fields(text), " ")
	if open := strings.IndexByte(name, '('); open >= 0 { // ignore the type modifier
		if end := strings.IndexByte(name, ')'); end > open {
			name = strings.TrimSpace(name[:open]) + name[end+1:]
		}
	}
	name = strings.TrimPrefix(strings.ToLower(name), "pg_catalog.")
	bare, quoted := strings.ReplaceAll(name, `"`, ""), strings.Contains(name, `"`)
	if bare == "char" && !quoted {
		bare = "character"
	}
	if t, err := datum.ByName(bare, nil); err == nil && !t.IsUserDefined() {
		return t.OID, nil
	}
	if at := arraySuffix.FindStringIndex(bare); at != nil {
		bare = "_" + bare[:at[0]]
	}
	if rows := builtins("pg_type").byName[bare]; rows != nil {
		return oidOf(rows[0][0]), nil
	}
	return 0, pgerror.New(pgerror.UndefinedObject, "type \"%s\" does not exist", text)
}
