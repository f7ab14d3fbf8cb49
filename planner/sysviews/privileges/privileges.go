package privileges

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Resolver resolves possibly qualified names with the session's search path. It does not check privileges.
type Resolver interface {
	FindTable(name string) (*catalog.Table, error)
	FindSequence(name string) (*catalog.Definition, error)
}

// inquiry is one call of a privilege function.
type inquiry struct {
	source *pgcatalog.Source
	names  Resolver
}

// Has evaluates the named function for the session that source describes. The arguments are an optional role, the
// object, and a list of privileges. The result is true if the role has any of the privileges, and NULL if an OID or
// column number does not exist.
func Has(source *pgcatalog.Source, names Resolver, function string, given []datum.Datum) (datum.Datum, error) {
	q, snap, actor := inquiry{source, names}, source.Snapshot, source.Actor
	about := 1
	if function == "has_column_privilege" {
		about = 2
	}
	if len(given) > about+1 {
		id := object.RoleID(given[0].Int())
		if given[0].Kind() == datum.KindText {
			var err error
			if id, err = q.roleNamed(snap, given[0].Text()); err != nil {
				return datum.Null, err
			}
		}
		actor, given = snap.Actor(id), given[1:]
	}
	switch function {
	case "has_function_privilege":
		if d := q.userRoutine(given[0]); d != nil {
			return hasOnlyPrivilege(actor, snap.Entry(d.OID, d.Class), given[1].Text())
		}
	case "has_type_privilege":
		if d := q.userType(given[0]); d != nil {
			return hasOnlyPrivilege(actor, snap.Entry(d.OID, d.Class), given[1].Text())
		}
	case "has_parameter_privilege": // GRANT does not support parameters, and any name is valid
		return anyPrivilege(given[1].Text(), []string{"SET", "ALTER SYSTEM"}, func(bool) bool { return actor.Superuser })
	}
	if kind, ok := withoutGrants[function]; ok {
		return q.hasFixedPrivilege(actor, kind, given[0], given[1].Text())
	}
	if ofRelation := !slices.Contains([]string{"has_schema_privilege", "has_database_privilege", "pg_has_role"}, function); ofRelation && given[0].Kind() == datum.KindText {
		if err := q.source.CheckUsage(given[0].Text()); err != nil {
			return datum.Null, err
		}
	}
	args, ok := q.privilegeNames(snap, function, given)
	if !ok {
		return datum.Null, nil // the OID or column number does not exist
	}
	has, err := q.hasPrivilegeByName(snap, actor, function, args, about)
	return datum.NewBool(has), err
}

// userRoutine returns the user-defined routine with the given OID or signature, or nil if there is none.
func (q inquiry) userRoutine(of datum.Datum) *catalog.Definition {
	var oid uint32
	if of.Kind() == datum.KindText {
		oid, _ = q.source.OIDOf(datum.RegProcedure, of.Text()) // the lookup of a built-in function reports the error
	} else {
		oid = uint32(of.Int())
	}
	if d := q.source.Definitions.Get(object.OID(oid)); d != nil && d.Routine != nil && q.source.SchemaByID(d.Schema) != nil {
		return d
	}
	return nil
}

// userType returns the definition of the type with the given OID or name, or that of its element type. It returns nil
// if the type has no privileges of its own.
func (q inquiry) userType(of datum.Datum) *catalog.Definition {
	var oid uint32
	if of.Kind() == datum.KindText {
		oid, _ = q.source.OIDOf(datum.RegType, of.Text()) // the lookup of a built-in type reports the error
	} else {
		oid = uint32(of.Int())
	}
	if d := q.source.GrantableType(datum.Type{OID: oid, Mod: -1}); d != nil && q.source.SchemaByID(d.Schema) != nil {
		return d
	}
	return nil
}

// hasOnlyPrivilege evaluates a list of privileges on an object whose class has a single one, such as a routine.
func hasOnlyPrivilege(actor *catalog.Actor, e *catalog.Entry, privileges string) (datum.Datum, error) {
	right := e.Class.AllPrivileges()
	return anyPrivilege(privileges, []string{right.String()}, func(option bool) bool {
		if option {
			return actor.CanGrant(e, right, nil)
		}
		return actor.Rights(e) != 0
	})
}

// anyPrivilege evaluates a list of privileges on an object for which the named ones are equivalent. The argument
// of has says whether the item of the list ends in WITH GRANT OPTION.
func anyPrivilege(privileges string, names []string, has func(option bool) bool) (datum.Datum, error) {
	found := false
	for text := range strings.SplitSeq(privileges, ",") {
		text = strings.TrimSpace(text)
		word, option := strings.CutSuffix(strings.ToUpper(text), " WITH GRANT OPTION")
		if !slices.Contains(names, word) {
			return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "unrecognized privilege type: \"%s\"", text)
		}
		found = found || has(option)
	}
	return datum.NewBool(found), nil
}

// fixedPrivilege describes a kind of object that GRANT does not support. Such objects have a single privilege, and
// the roles that hold it cannot be changed.
type fixedPrivilege struct {
	name   string
	public bool // every role has it; otherwise only superusers do
	// find reports whether the object with the given OID or name exists. An unknown OID yields false, whereas an
	// unknown name is an error.
	find func(*pgcatalog.Source, datum.Datum) (bool, error)
}

// withoutGrants lists the privilege functions for kinds of objects that GRANT does not support, which include the
// built-in functions and types.
var withoutGrants = map[string]fixedPrivilege{
	"has_type_privilege":       {"USAGE", true, findAs(datum.RegType)},
	"has_function_privilege":   {"EXECUTE", true, findAs(datum.RegProcedure)},
	"has_language_privilege":   {"USAGE", true, findWith("language", (*pgcatalog.Source).HasLanguage)},
	"has_tablespace_privilege": {"CREATE", false, findWith("tablespace", (*pgcatalog.Source).HasTablespace)},
}

// findAs is fixedPrivilege.find for objects that have an OID alias type.
func findAs(alias datum.Type) func(*pgcatalog.Source, datum.Datum) (bool, error) {
	return func(s *pgcatalog.Source, of datum.Datum) (bool, error) {
		if of.Kind() != datum.KindText {
			return s.NameOf(alias, uint32(of.Int())) != "", nil
		}
		_, err := s.OIDOf(alias, of.Text())
		return err == nil, err
	}
}

// findWith is fixedPrivilege.find for other objects.
func findWith(kind string, exists func(*pgcatalog.Source, datum.Datum) bool) func(*pgcatalog.Source, datum.Datum) (bool, error) {
	return func(s *pgcatalog.Source, of datum.Datum) (bool, error) {
		found := exists(s, of)
		if !found && of.Kind() == datum.KindText {
			return false, pgerror.New(pgerror.UndefinedObject, "%s \"%s\" does not exist", kind, of.Text())
		}
		return found, nil
	}
}

// hasFixedPrivilege implements Has for the functions in withoutGrants.
func (q inquiry) hasFixedPrivilege(actor *catalog.Actor, kind fixedPrivilege, of datum.Datum, privileges string) (datum.Datum, error) {
	if found, err := kind.find(q.source, of); !found {
		return datum.Null, err
	}
	return anyPrivilege(privileges, []string{kind.name}, func(option bool) bool { return kind.public && !option || actor.Superuser })
}

// hasPrivilegeByName implements Has after the role has been resolved and OIDs have been converted to names. The
// about argument is the index in args of the comma-separated list of privileges.
func (q inquiry) hasPrivilegeByName(snap *catalog.Snapshot, actor *catalog.Actor, function string, args []string, about int) (bool, error) {
	if function == "pg_has_role" {
		return q.hasRole(snap, actor, args[0], args[1])
	}
	var held, grantable privilege.Set
	implicit, ofTable := false, strings.Contains(function, "_table_") || strings.Contains(function, "_column_")
	if ofTable {
		held, grantable, implicit = q.source.ImplicitPrivileges(actor, args[0])
	}
	var need catalog.RequiredPrivilege
	var entry *catalog.Entry
	if !implicit {
		var err error
		if need, err = q.privilegeTarget(snap, function, args); err != nil {
			return false, err
		}
		entry = snap.Entry(need.OID, need.Class)
	}
	valid, has := catalog.TableClass.AllPrivileges(), false
	if strings.Contains(function, "column") {
		valid = catalog.ColumnPrivileges
	} else if !ofTable {
		valid = need.Class.AllPrivileges()
	}
	for _, text := range strings.Split(args[about], ",") {
		text = strings.TrimSpace(text)
		word, option := strings.CutSuffix(strings.ToUpper(text), " WITH GRANT OPTION")
		right := privilege.Parse(strings.TrimSpace(word))
		if word == "TEMP" {
			right = privilege.Temporary
		}
		if right&valid == 0 {
			return false, pgerror.New(pgerror.InvalidParameterValue, "unrecognized privilege type: \"%s\"", text)
		}
		need.Rights = right
		switch {
		case implicit:
			has = has || grantable&right != 0 || !option && held&right != 0
		case need.Class == catalog.SequenceClass && (actor.Superuser || right&need.Class.AllPrivileges() == 0): // asked about as a table
			has = has || actor.Superuser
		case option:
			has = has || actor.CanGrant(entry, right, need.Columns)
		case strings.Contains(function, "column"):
			has = has || actor.CheckPrivilege(&need) == nil
		default: // column-level privileges are not enough
			has = has || actor.Rights(entry)&right != 0
		}
	}
	return has, nil
}

// privilegeNames converts the arguments of a privilege function to text, replacing OIDs and column numbers with
// names. It reports false if one of them does not exist.
func (q inquiry) privilegeNames(snap *catalog.Snapshot, function string, given []datum.Datum) ([]string, bool) {
	args := make([]string, len(given))
	for i, a := range given {
		if a.Kind() != datum.KindInt {
			args[i] = a.Text()
			continue
		}
		switch oid := uint32(a.Int()); {
		case i > 0: // a column number; args[0] is its table
			t, err := q.names.FindTable(args[0])
			if err != nil {
				return nil, false
			}
			args[i] = t.PrivilegeColumnName(t.ColumnIndex(int(a.Int())))
		case function == "has_schema_privilege":
			args[i] = snap.SchemaName(object.OID(oid))
		case function == "has_database_privilege" && object.OID(oid) == snap.DatabaseOID():
			args[i] = q.source.Database
		case function == "has_database_privilege" && object.OID(oid) == catalog.Database:
			args[i] = q.source.FirstDatabase
		case function == "has_database_privilege" && snap.Definitions.Get(object.OID(oid)) != nil:
			args[i] = snap.Definitions.Get(object.OID(oid)).Name
		case function == "pg_has_role":
			if r := snap.RoleByID(object.RoleID(oid)); r != nil {
				args[i] = r.Name
			}
		default:
			args[i] = q.source.NameOf(datum.RegClass, oid)
		}
		if args[i] == "" {
			return nil, false
		}
	}
	return args, true
}

// privilegeTarget resolves the object that a privilege function checks. The caller fills in the Rights field.
func (q inquiry) privilegeTarget(snap *catalog.Snapshot, function string, args []string) (catalog.RequiredPrivilege, error) {
	switch function {
	case "has_schema_privilege":
		schema := snap.Schema(args[0])
		if schema == nil {
			return catalog.RequiredPrivilege{}, pgerror.New(pgerror.InvalidSchemaName, "schema \"%s\" does not exist", args[0])
		}
		return catalog.RequiredPrivilege{OID: schema.ID, Class: catalog.SchemaClass}, nil
	case "has_database_privilege":
		if d := snap.DatabaseNamed(args[0]); d != nil {
			return catalog.RequiredPrivilege{OID: d.OID, Class: catalog.DatabaseClass}, nil
		}
		if args[0] != q.source.FirstDatabase {
			return catalog.RequiredPrivilege{}, pgerror.New(pgerror.InvalidCatalogName, "database \"%s\" does not exist", args[0])
		}
		return catalog.RequiredPrivilege{OID: catalog.Database, Class: catalog.DatabaseClass}, nil
	}
	seq, err := q.names.FindSequence(args[0]) // the table functions also accept a sequence name
	if err == nil {
		return catalog.RequiredPrivilege{OID: seq.OID, Class: catalog.SequenceClass}, nil
	}
	if function == "has_sequence_privilege" {
		return catalog.RequiredPrivilege{}, err
	}
	t, err := q.names.FindTable(args[0])
	if err != nil {
		return catalog.RequiredPrivilege{}, err
	}
	need := catalog.RequiredPrivilege{OID: t.OID, Class: catalog.TableClass}
	if function == "has_column_privilege" {
		i := t.PrivilegeColumn(args[1])
		if i == catalog.NoColumn {
			return need, pgerror.New(pgerror.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", args[1], t.Name)
		}
		need.Columns = []int{i}
	}
	return need, nil
}

// hasRole implements pg_has_role.
func (q inquiry) hasRole(snap *catalog.Snapshot, actor *catalog.Actor, role, how string) (bool, error) {
	id, err := q.roleNamed(snap, role)
	if err != nil {
		return false, err
	}
	has := false
	for _, word := range strings.Split(how, ",") {
		word = strings.ToUpper(strings.TrimSpace(word))
		switch word {
		case "USAGE":
			has = has || actor.Superuser || actor.HasPrivilegesOf(id)
		case "MEMBER":
			has = has || actor.Superuser || snap.IsMember(actor.ID, id)
		case "USAGE WITH GRANT OPTION", "USAGE WITH ADMIN OPTION", "MEMBER WITH GRANT OPTION", "MEMBER WITH ADMIN OPTION":
			has = has || actor.Superuser || snap.HasAdminOption(actor.ID, id)
		default:
			return false, pgerror.New(pgerror.InvalidParameterValue, "unrecognized privilege type: \"%s\"", word)
		}
	}
	return has, nil
}

// roleNamed resolves the role argument of a privilege function. If the client logged in under a name that has no
// role, that name refers to the current role.
func (q inquiry) roleNamed(snap *catalog.Snapshot, name string) (object.RoleID, error) {
	if name == "public" {
		return privilege.Public, nil
	}
	if r := snap.Role(name); r != nil {
		return r.ID, nil
	}
	return 0, pgerror.New(pgerror.UndefinedObject, "role \"%s\" does not exist", name)
}
