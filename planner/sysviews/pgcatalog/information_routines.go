package pgcatalog

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// setSpecificName sets the specific_* columns, which identify the function f.
func (r *rowEmitter) setSpecificName(f *expr.Signature) {
	r.setQualifiedName("specific", r.SchemaName(catalog.CatalogSchema), specificName(f))
}

// specificName returns a name that distinguishes a function from its overloads, by appending its OID.
func specificName(f *expr.Signature) string { return f.Name + "_" + strconv.Itoa(int(f.ID)) }

// infoRoutines computes information_schema.routines.
func infoRoutines(r *rowEmitter) {
	for _, f := range functions() {
		r.setSpecificName(&f)
		r.setQualifiedName("routine", r.SchemaName(catalog.CatalogSchema), f.Name)
		if f.Kind != expr.AggregateSignature {
			r.set("routine_type", text("FUNCTION"))
		}
		r.set("data_type", text(standardName(f.Result)))
		r.setQualifiedName("type_udt", r.SchemaName(catalog.CatalogSchema), f.Result.Name())
		r.set("dtd_identifier", text("0"))
		r.set("routine_body", text("EXTERNAL"))
		r.set("external_language", text("INTERNAL"))
		r.set("parameter_style", text("GENERAL"))
		r.set("is_deterministic", yesOrNo(f.Volatility == expr.Immutable))
		r.set("sql_data_access", text("MODIFIES"))
		r.set("is_null_call", yesOrNo(f.Strict))
		r.set("schema_level_routine", yesOrNo(true))
		r.set("security_type", text("INVOKER"))
		if !r.emit() {
			return
		}
	}
	for _, d := range r.accessibleRoutines() {
		if r.setUserRoutine(d); !r.emit() {
			return
		}
	}
}

// accessibleRoutines returns the user-defined routines that the current role owns or may execute.
func (s *Source) accessibleRoutines() []*catalog.Definition {
	return slices.DeleteFunc(s.overloads(catalog.RoutineClass), func(d *catalog.Definition) bool {
		return !s.ownsRoutine(d) && s.Actor.Rights(s.Entry(d.OID, d.Class)) == 0
	})
}

func (s *Source) ownsRoutine(d *catalog.Definition) bool {
	return s.Actor == nil || s.Actor.Owns(s.Entry(d.OID, d.Class))
}

// setSpecificNameOf sets the specific_* columns for a user-defined routine.
func (r *rowEmitter) setSpecificNameOf(d *catalog.Definition) {
	r.setQualifiedName("specific", r.SchemaName(d.Schema), specificNameOf(d))
}

// specificNameOf is like specificName, for a user-defined routine.
func specificNameOf(d *catalog.Definition) string {
	suffix := "_" + strconv.FormatUint(uint64(d.OID), 10)
	return strings.ToValidUTF8(d.Routine.Name[:min(len(d.Routine.Name), 63-len(suffix))], "") + suffix
}

// setDeclaredType sets data_type and the columns whose names start with udt.
func (r *rowEmitter) setDeclaredType(udt string, declared datum.Type) {
	kind := standardName(declared)
	schema, name := r.udtName(declared)
	if pseudo := catalog.PseudoTypeName(declared); pseudo != "" {
		kind, name = pseudo, pseudo
	} else if declared.IsUserDefined() && !declared.IsArray() {
		kind = "USER-DEFINED"
	}
	r.set("data_type", text(kind))
	r.setQualifiedName(udt, schema, name)
}

// setUserRoutine fills a row of information_schema.routines.
func (r *rowEmitter) setUserRoutine(d *catalog.Definition) {
	f := d.Routine
	r.setRoutineNames(d)
	if f.Kind != catalog.AggregateRoutine {
		r.set("routine_type", text(strings.ToUpper(f.Kind.String())))
	}
	if f.Kind != catalog.ProcedureRoutine {
		r.setDeclaredType("type_udt", f.Returns.Declared())
		r.set("dtd_identifier", text("0"))
		r.set("is_null_call", yesOrNo(f.Strict))
	}
	if r.set("routine_body", text("EXTERNAL")); f.Language == "sql" {
		r.set("routine_body", text("SQL"))
	}
	if r.ownsRoutine(d) {
		r.set("routine_definition", text(sourceOf(f)))
	}
	r.set("external_language", text(strings.ToUpper(cmp.Or(f.Language, "internal"))))
	r.set("parameter_style", text("GENERAL"))
	r.set("is_deterministic", yesOrNo(f.Volatility == catalog.ImmutableRoutine))
	r.set("sql_data_access", text("MODIFIES"))
	r.set("schema_level_routine", yesOrNo(true))
	r.set("max_dynamic_result_sets", integer(0))
	r.set("as_locator", yesOrNo(false))
	r.set("is_udt_dependent", yesOrNo(false))
	if r.set("security_type", text("INVOKER")); f.SecurityDefiner {
		r.set("security_type", text("DEFINER"))
	}
}

var standardModes = map[catalog.ArgMode]string{
	catalog.InArg: "IN", catalog.VariadicArg: "IN", catalog.OutArg: "OUT", catalog.TableArg: "OUT", catalog.InOutArg: "INOUT",
}

// userParameters emits the rows of information_schema.parameters for user-defined routines.
func (r *rowEmitter) userParameters() {
	for _, d := range r.accessibleRoutines() {
		for i, a := range d.Routine.Args {
			r.setSpecificNameOf(d)
			r.set("ordinal_position", integer(i+1))
			r.set("parameter_mode", text(standardModes[a.Mode]))
			r.set("is_result", yesOrNo(false))
			r.set("as_locator", yesOrNo(false))
			r.set("parameter_name", textOrNull(a.Name))
			r.setDeclaredType("udt", a.Type.Declared())
			r.set("dtd_identifier", text(strconv.Itoa(i+1)))
			if r.ownsRoutine(d) {
				r.set("parameter_default", textOrNull(r.argumentDefault(&a)))
			}
			if !r.emit() {
				return
			}
		}
	}
}

// userRoutineGrants emits the rows of information_schema.routine_privileges for user-defined routines.
func (r *rowEmitter) userRoutineGrants() {
	for _, d := range r.overloads(catalog.RoutineClass) {
		e := r.Entry(d.OID, d.Class)
		for _, g := range r.grantsOf(e.Privileges(), privilege.Execute, e.Owner) {
			r.setRoutineNames(d)
			if !r.emitGrant(g) {
				return
			}
		}
	}
}

// infoParameters computes information_schema.parameters.
func infoParameters(r *rowEmitter) {
	for _, f := range functions() {
		for i, t := range f.Args {
			r.setSpecificName(&f)
			r.set("ordinal_position", integer(i+1))
			r.set("parameter_mode", text("IN"))
			r.set("is_result", yesOrNo(false))
			r.set("as_locator", yesOrNo(false))
			r.set("data_type", text(standardName(t)))
			r.setQualifiedName("udt", r.SchemaName(catalog.CatalogSchema), t.Name())
			r.set("dtd_identifier", text(strconv.Itoa(i+1)))
			if !r.emit() {
				return
			}
		}
	}
	r.userParameters()
}

// standardName returns the SQL standard name of a built-in type.
func standardName(t datum.Type) string {
	switch {
	case t.IsArray():
		return "ARRAY"
	case t.Is(datum.Char):
		return "character"
	}
	return t.WithMod(-1).String()
}

// infoEnabledRoles computes information_schema.enabled_roles, which lists the roles whose privileges the session
// has.
func infoEnabledRoles(r *rowEmitter) {
	for i := range r.Roles {
		if r.Actor != nil && !r.Actor.Superuser && !r.Actor.HasPrivilegesOf(r.Roles[i].ID) {
			continue
		}
		r.set("role_name", text(r.Roles[i].Name))
		if !r.emit() {
			return
		}
	}
}

// infoApplicableRoles computes information_schema.applicable_roles, which lists the memberships of the session's
// roles. It also computes administrable_role_authorizations, which lists only the memberships with the admin
// option.
func infoApplicableRoles(r *rowEmitter) {
	for i := range r.Roles {
		role := &r.Roles[i]
		if r.Actor != nil && !r.Actor.Superuser && !r.Actor.HasPrivilegesOf(role.ID) {
			continue
		}
		for _, m := range role.MemberOf {
			if !m.Admin && r.relation.Name == "administrable_role_authorizations" {
				continue
			}
			r.set("grantee", text(role.Name))
			r.set("role_name", text(r.roleName(m.Role)))
			r.set("is_grantable", yesOrNo(m.Admin))
			if !r.emit() {
				return
			}
		}
	}
}
