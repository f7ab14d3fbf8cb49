package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// Composite is the definition of a composite type.
type Composite struct {
	// Attributes lists the attributes in order of creation. A dropped attribute keeps its position. Only Name, Type,
	// Domain, Dropped and the collation are set, and Domain has no constraints; Snapshot.Fields adds them.
	Attributes []Column `json:"attributes"`
	// Extended means that attributes have been added or renamed without a rewrite. A stored value may then lack the last fields, or
	// have their former names. It needs format.ExtendedComposites.
	Extended bool `json:"extended,omitempty"`
}

// ExtendedFields returns the fields of t if it is a composite type that is Extended, and otherwise nil.
func (o *Objects) ExtendedFields(t datum.Type) *datum.RowType {
	if !t.IsComposite() {
		return nil
	}
	return o.extendedFields.Get(object.OID(t.OID))
}

func (o *Objects) listExtendedFields(d *Definition) {
	if d.Composite == nil || !d.Composite.Extended {
		return
	}
	row := &datum.RowType{}
	for _, a := range d.Composite.Attributes {
		if !a.Dropped {
			row.Names = append(row.Names, a.Name)
			row.Types = append(row.Types, a.Type)
		}
	}
	o.extendedFields.Set(d.OID, row)
}

// Extend gives a stored value of type t the current fields of that type, if it is Extended.
func (o *Objects) Extend(v datum.Datum, t datum.Type) (datum.Datum, error) {
	if row := o.ExtendedFields(t); row != nil {
		return datum.ExtendRecord(v, row)
	}
	return v, nil
}

// ExtendRow applies Extend to a stored row of t, in place. The row may be nil.
func (o *Objects) ExtendRow(t *Table, row []datum.Datum) (err error) {
	for i := 0; i < min(len(row), len(t.Columns)) && o.extendedFields.Len() > 0 && err == nil; i++ {
		row[i], err = o.Extend(row[i], t.Columns[i].Type)
	}
	return err
}

// NeedsCurrentFields reports whether a constraint, a generated column or an index uses a composite column other than by selecting
// its fields. Nothing extends the values for them, so all rows must have the current fields.
func (t *Table) NeedsCurrentFields(column int) bool {
	isKey := func(x Index) bool {
		return slices.ContainsFunc(x.Keys, func(k IndexKey) bool { return k.Column == column })
	}
	stored := t.derivingExprs()
	for i := range t.Checks {
		stored = append(stored, t.Checks[i].Expr)
	}
	return t.Columns[column].Domain != nil || slices.ContainsFunc(t.Indexes, isKey) || slices.ContainsFunc(stored, func(encoded []byte) bool {
		x, err := expr.Decode(encoded)
		return err == nil && expr.ReadsWholeValue(x, column)
	})
}

// RowType returns the composite type of the table's rows. Its fields are the columns that are neither dropped nor
// hidden.
func (t *Table) RowType() datum.Type { return datum.TableRow(uint32(t.OID)) }

// RowDefinition describes the table's row type. The definition is not stored and has no Entry: the type changes with
// the table and has the table's owner.
func (t *Table) RowDefinition() *Definition {
	return &Definition{OID: object.OID(t.RowType().OID), Class: TypeClass, Schema: t.Schema, Name: t.Name, Composite: &Composite{Attributes: t.Columns}}
}

// TableOfRow returns the table or view whose row type is t, or is the element type of t. It returns nil for other
// types.
func (s *Snapshot) TableOfRow(t datum.Type) *Table {
	if elem, ok := t.Elem(); ok {
		t = elem
	}
	if !t.IsTableRow() {
		return nil
	}
	table := s.TableByOID(UserTypeOID(t))
	if table == nil || s.unrestricted != nil && s.SchemaByID(table.Schema) == nil {
		return nil
	}
	return table
}

// TypeNamed returns the user-defined type or table row type with the given name, or nil if the schema has none.
func (s *Snapshot) TypeNamed(schema object.OID, name string) *Definition {
	if d := s.Definition(QualifiedName{Schema: schema, Name: name, Space: TypeNames}); d != nil {
		return d
	}
	if t := s.TablesByName.Get(QualifiedName{Schema: schema, Name: name}); t != nil {
		return t.RowDefinition()
	}
	return nil
}

// Fields returns the fields of a composite type or of a table's row type, in the order in which values hold them. ok
// is false for any other type.
func (s *Snapshot) Fields(t datum.Type) (fields []Column, ok bool) {
	if !t.IsComposite() {
		return nil, false
	}
	d := s.Type(t)
	if d == nil || d.Composite == nil {
		return nil, false
	}
	fields = make([]Column, 0, len(d.Composite.Attributes))
	for _, c := range d.Composite.Attributes {
		if c.Dropped || c.Hidden {
			continue
		}
		if c.Domain != nil {
			c.Domain = &ColumnDomain{OID: c.Domain.OID, Array: c.Domain.Array, Checks: ChainOf(c.Domain.OID, s.Definitions).Checks()}
		}
		fields = append(fields, c)
	}
	return fields, true
}

// domainCheckWork limits the work of checking the domains of one composite value.
const domainCheckWork = 1 << 26

// Composite returns the names and types of the fields of a composite type, or nil for any other type. It implements
// datum.CatalogNames.
func (s *Snapshot) Composite(t datum.Type) *datum.Composite {
	fields, ok := s.Fields(t)
	if !ok {
		return nil
	}
	c := &datum.Composite{RowType: datum.RowType{Names: make([]string, len(fields)), Types: make([]datum.Type, len(fields))}}
	for i := range fields {
		c.Names[i], c.Types[i] = fields[i].Name, fields[i].Type
	}
	if slices.ContainsFunc(fields, func(f Column) bool { return f.Domain != nil }) {
		c.Check = func(values []datum.Datum) error {
			env := &expr.Env{}
			env.Format = &datum.Format{Labels: s}
			env.LimitWork(domainCheckWork)
			for i := range fields {
				if err := fields[i].CheckDomain(env, values[i]); err != nil {
					return s.ResolveTypeNames(err)
				}
			}
			return nil
		}
	}
	return c
}

// DeclaredType returns the column's domain, or its type if it has no domain.
func (c *Column) DeclaredType() datum.Type {
	if c.Domain != nil {
		return c.Domain.Type()
	}
	return c.Type
}

// Uses reports whether an attribute is declared with a type for which match returns true. match receives the results
// of UserTypeOID.
func (c *Composite) Uses(match func(object.OID) bool) bool {
	return slices.ContainsFunc(c.Attributes, func(a Column) bool {
		id := UserTypeOID(a.DeclaredType())
		return !a.Dropped && id != 0 && match(id)
	})
}

// TypesWithin returns the results of UserTypeOID for t and for the types of its fields, at any depth. For a field that
// has a domain, it includes the domain and its base type.
func (s *Snapshot) TypesWithin(t datum.Type) map[object.OID]*Definition {
	found := make(map[object.OID]*Definition)
	for todo := []datum.Type{t}; len(todo) > 0; todo = todo[1:] {
		id := UserTypeOID(todo[0])
		if id == 0 || found[id] != nil {
			continue
		}
		d := s.Type(todo[0])
		if d == nil {
			continue
		}
		if found[id] = d; d.Domain != nil {
			todo = append(todo, d.Domain.UnderlyingType())
		}
		for i := 0; d.Composite != nil && i < len(d.Composite.Attributes); i++ {
			if a := &d.Composite.Attributes[i]; !a.Dropped {
				todo = append(todo, a.DeclaredType())
			}
		}
	}
	return found
}
