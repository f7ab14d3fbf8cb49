package pgcatalog

import (
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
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
