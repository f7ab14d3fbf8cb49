package pgcatalog

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// pgPolicy computes pg_policy, which lists the row security policies.
func pgPolicy(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != tableKind || c.table == nil {
			continue
		}
		for i := range c.table.Security.Policies {
			p := &c.table.Security.Policies[i]
			r.set("oid", integer(partOID(c.table, firstPolicy+subobjectNumber(i))))
			r.set("polname", text(p.Name))
			r.set("polrelid", integer(c.oid))
			r.set("polcmd", text([...]string{"*", "r", "a", "w", "d"}[p.Command]))
			r.set("polpermissive", datum.NewBool(!p.Restrictive))
			roles := make([]datum.Datum, len(p.Roles))
			for k, role := range p.Roles {
				roles[k] = integer(role)
			}
			r.set("polroles", datum.NewArray(datum.OID, roles))
			for column, cond := range map[string]*catalog.StoredExpr{"polqual": p.Using, "polwithcheck": p.Check} {
				r.setCondition(column, c.table, cond, func(x []byte) string { return nodeTree(x, "") })
			}
			if !r.emit() {
				return
			}
		}
	}
}

// pgPolicies computes the view pg_policies.
func pgPolicies(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != tableKind || c.table == nil {
			continue
		}
		for i := range c.table.Security.Policies {
			p := &c.table.Security.Policies[i]
			r.set("schemaname", text(r.SchemaName(c.schema)))
			r.set("tablename", text(c.name))
			r.set("policyname", text(p.Name))
			r.set("permissive", text(map[bool]string{false: "PERMISSIVE", true: "RESTRICTIVE"}[p.Restrictive]))
			r.set("roles", r.roleNames(p.Roles))
			r.set("cmd", text(p.Command.String()))
			for column, cond := range map[string]*catalog.StoredExpr{"qual": p.Using, "with_check": p.Check} {
				r.setCondition(column, c.table, cond, func(x []byte) string { return r.encodedExprText(c.table, x, false) })
			}
			if !r.emit() {
				return
			}
		}
	}
}

// setCondition sets a column to a row security condition of t, which may be nil. show formats a condition without subqueries.
func (r *rowEmitter) setCondition(column string, t *catalog.Table, c *catalog.StoredExpr, show func(encoded []byte) string) {
	r.setComputed(column, func() (datum.Datum, error) {
		switch {
		case c == nil:
			return datum.Null, nil
		case c.Names == nil:
			return text(show(c.Expr)), nil
		}
		sql, err := r.storedText(catalog.StoredText{View: c.Source(), Table: t}, false)
		return text(sql), err
	})
}

func (s *Source) roleNames(roles []object.RoleID) datum.Datum {
	names := make([]datum.Datum, len(roles))
	for i, role := range roles {
		if names[i] = text(s.roleName(role)); role == privilege.Public {
			names[i] = text("public")
		}
	}
	return datum.NewArray(datum.Name, names)
}

// policyDependencies returns the dependencies of row security policy i of t: the table itself, and the tables and
// columns that its conditions read.
func (s *Source) policyDependencies(t *catalog.Table, i int) []dependency {
	p, oid := &t.Security.Policies[i], partOID(t, firstPolicy+subobjectNumber(i))
	list := []dependency{{policyRelation, oid, 0, classRelation, uint32(t.OID), 0, "a"}}
	for _, c := range p.Conditions() {
		list = append(list, columnDependencies(policyRelation, oid, uint32(t.OID), expr.StoredColumns(c.Expr), "n")...)
		list = append(list, s.referenceDependencies(policyRelation, oid, c.References())...)
		for k, n := range c.Names {
			if k > 0 && len(n.Used) == 0 {
				list = append(list, dependency{policyRelation, oid, 0, classRelation, uint32(n.Table), 0, "n"})
			}
			list = append(list, columnDependencies(policyRelation, oid, uint32(n.Table), n.Used, "n")...)
		}
	}
	return list
}
