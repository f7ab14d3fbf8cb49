package pgcatalog

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// domainRow sets the pg_type columns of a domain. Most are copied from its base type.
func (s *Source) domainRow(d *catalog.Definition, set func(map[string]datum.Datum)) {
	base := s.typeRow(d.Domain.Base.OID)
	array, _ := datum.Type{OID: uint32(d.OID), Mod: -1}.Array()
	values := map[string]datum.Datum{
		"typname": text(d.Name), "typtype": text("d"), "typarray": integer(array.OID), "typbasetype": integer(d.Domain.UnderlyingType().OID), "typtypmod": integer(d.Domain.UnderlyingType().Mod),
		"typnotnull": datum.NewBool(d.Domain.NotNull()), "typinput": integer(2597), "typreceive": integer(2598),
	}
	for _, same := range [...]string{"typlen", "typbyval", "typalign", "typstorage", "typcategory", "typcollation", "typoutput", "typsend", "typdelim"} {
		values[same] = base.get(same)
	}
	if def := d.Domain.Default; def != nil {
		tree := nodeTree(def.Expr, def.Text)
		values["typdefaultbin"], values["typdefault"] = text(tree), text(s.exprText(nil, tree, false))
	}
	set(values)
}

// domains returns the user-defined domains.
func (s *Source) domains() (list []*catalog.Definition) {
	for _, d := range s.definitions()[catalog.TypeClass] {
		if d.Domain != nil {
			list = append(list, d)
		}
	}
	return list
}

// domainConstraints emits the pg_constraint rows for the CHECK constraints of domains.
func (r *rowEmitter) domainConstraints() {
	for _, d := range r.domains() {
		for i, c := range d.Domain.Checks {
			if c.Name == "" {
				continue
			}
			r.setConstraint(enumValueOID(d, i), d.Schema, c.Name, "c")
			r.set("contypid", integer(d.OID))
			r.set("conbin", text(nodeTree(c.Expr, "")))
			r.set("convalidated", datum.NewBool(!c.NotValid))
			if !r.emit() {
				return
			}
		}
	}
}

// domainCheck finds a domain's CHECK constraint by its OID in pg_constraint.
func (s *Source) domainCheck(oid uint32) (*catalog.Definition, *catalog.CheckConstraint) {
	if oid < firstEnumValueOID {
		return nil, nil
	}
	for _, d := range s.domains() {
		for i := range d.Domain.Checks {
			if enumValueOID(d, i) == oid {
				return d, &d.Domain.Checks[i]
			}
		}
	}
	return nil, nil
}

// infoDomains computes information_schema.domains.
func infoDomains(r *rowEmitter) {
	for _, d := range r.domains() {
		r.setQualifiedName("domain", r.SchemaName(d.Schema), d.Name)
		r.setTypeColumns(d.Domain.UnderlyingType())
		if def := d.Domain.Default; def != nil {
			r.set("domain_default", text(r.exprText(nil, nodeTree(def.Expr, def.Text), false)))
		}
		r.set("dtd_identifier", text("1"))
		if !r.emit() {
			return
		}
	}
}

// infoDomainConstraints computes information_schema.domain_constraints.
func infoDomainConstraints(r *rowEmitter) {
	for _, d := range r.domains() {
		for _, c := range d.Domain.Checks {
			if c.Name == "" {
				continue
			}
			r.setQualifiedName("constraint", r.SchemaName(d.Schema), c.Name)
			r.setQualifiedName("domain", r.SchemaName(d.Schema), d.Name)
			r.set("is_deferrable", yesOrNo(false))
			r.set("initially_deferred", yesOrNo(false))
			if !r.emit() {
				return
			}
		}
	}
}
