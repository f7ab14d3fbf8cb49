package types

import (
	"cmp"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/attached"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/drop"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// ByteOrderNotice explains the cost of a default collation that does not order by bytes.
func ByteOrderNotice(collation string) plan.Notice {
	return plan.Notice{Code: pgerror.SuccessfulCompletion, Message: "primary keys do not supply the order of " + collation,
		Hint: `If queries page through a text primary key, create an index on it or declare it with COLLATE "C".`}
}

// DatabaseCollation returns the collation of a new database, or nil if it orders by bytes and has the letters of Unicode.
func DatabaseCollation(b *core.Binder, l ast.Locale) (*catalog.Collation, error) {
	isSet := func(option *string) bool { return option != nil && *option != "" }
	if !isSet(l.Locale) && !isSet(l.Collate) {
		l.Collate = new("C")
	}
	ctype := cmp.Or(l.CType, l.Locale)
	if !isSet(ctype) {
		ctype = new(catalog.UnicodeLocale)
	}
	if !b.Config.Catalog.Cluster.Has(format.CaseRules) && textfn.LocaleCaseRules(*ctype, false) == textfn.UnicodeCase {
		ctype = nil // every database has these rules
	}
	l.CType = ctype
	c, err := b.CollationOf(l)
	switch {
	case err != nil || c == nil || c.Tag != "":
		return c, err
	case ctype == nil || c.CaseRules() == textfn.UnicodeCase:
		return nil, nil
	}
	return c, b.RequireCType(*ctype)
}

// CreateCollation binds CREATE COLLATION.
func CreateCollation(b *core.Binder, s *ast.CreateCollation) (*plan.Plan, error) {
	schema, err := b.CreationSchema(s.Name)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	b.Privileges.RequireSchema(schema, privilege.Create)
	d := catalog.Definition{Class: catalog.CollationClass, Schema: schema, Name: s.Name.Name}
	if d.Collation, err = newCollation(b, s); err != nil {
		return nil, err
	}
	out := &plan.ChangeDefinitions{}
	switch err := checkNewCollationName(b, &d); {
	case err == nil:
		out.Change = catalog.DefinitionChange{Set: []catalog.Definition{d}, Owner: b.Config.Role}
	case s.IfNotExists:
		out.Notices = []plan.Notice{{Code: err.Code, Message: err.Message + ", skipping"}}
	default:
		return nil, err
	}
	return &plan.Plan{Tag: "CREATE COLLATION", Root: out}, nil
}

func newCollation(b *core.Binder, s *ast.CreateCollation) (*catalog.Collation, error) {
	if s.From != nil {
		ref, err := b.Names.Collation(*s.From)
		if err != nil {
			return nil, resolve.WithoutPosition(err)
		}
		if ref == (resolve.CollationRef{}) {
			return nil, pgerror.New(pgerror.InvalidObjectDefinition, `collation "default" cannot be copied`)
		}
		c := ref.In(b.Config.Catalog)
		return &c, nil
	}
	c, err := b.CollationOf(s.Locale)
	if err == nil && c == nil {
		missing := "lc_collate"
		if s.Locale.Provider != nil && strings.EqualFold(*s.Locale.Provider, "icu") {
			missing = "locale"
		}
		err = pgerror.New(pgerror.InvalidObjectDefinition, "parameter %q must be specified", missing)
	}
	return c, err
}

func checkNewCollationName(b *core.Binder, d *catalog.Definition) *pgerror.Error {
	if b.Config.Catalog.Definition(d.FullName()) != nil {
		return pgerror.New(pgerror.DuplicateObject, "collation %q already exists", d.Name)
	}
	return nil
}

// ExistingCollation looks up the collation that ALTER or DROP names.
func ExistingCollation(b *core.Binder, n ast.TableName) (*catalog.Definition, error) {
	ref, err := b.Names.Collation(n)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	if ref.OID == 0 {
		return nil, pgerror.NotSupported("changing the predefined collation %q", n.Name)
	}
	return b.Config.Catalog.Definitions.Get(ref.OID), nil
}

// AlterCollation binds ALTER COLLATION.
func AlterCollation(b *core.Binder, s *ast.AlterCollation) (*plan.Plan, error) {
	old, err := ExistingCollation(b, s.Name)
	if err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(old.OID, old.Class)
	p, next := &plan.Plan{Tag: "ALTER COLLATION"}, *old
	switch {
	case s.Owner != nil:
		p.Root, err = b.ChangeOwnerInSchema(old.Schema, old.OID, old.Class, *s.Owner)
		return p, err
	case s.Rename != nil:
		next.Name = s.Rename.Name
	case s.Schema != nil:
		schema, err := b.SetSchemaTarget("collation", old.FullName(), s.Schema.Name)
		if err != nil {
			return nil, err
		}
		next.Schema = schema.ID
	default:
		p.Root = &plan.ChangeDefinitions{Notices: []plan.Notice{{Code: pgerror.SuccessfulCompletion, Message: "version has not changed"}}}
		return p, nil
	}
	b.Privileges.RequireSchema(next.Schema, privilege.Create)
	if err := checkNewCollationName(b, &next); err != nil && (s.Rename != nil || next.Schema != old.Schema) {
		return nil, err
	}
	p.Root = &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{next}}}
	return p, nil
}

// DropCollation binds DROP COLLATION.
func DropCollation(b *core.Binder, s *ast.DropCollation) (*plan.Plan, error) {
	d := drop.Builder{Binder: b}
	for _, n := range s.Names {
		c, err := ExistingCollation(b, n)
		if s.IfExists && attached.IsMissingObject(err) {
			d.Notices = append(d.Notices, core.SkipNotice("collation %q does not exist", resolve.QualifiedName(n)))
			continue
		}
		if err = cmp.Or(err, b.Budget.Interrupted()); err != nil {
			return nil, err
		}
		b.Privileges.Require(catalog.RequiredPrivilege{OID: c.OID, Class: c.Class, Owner: true, OwningSchema: c.Schema})
		d.AddDefinition(c)
	}
	return d.Plan("DROP COLLATION", s.Cascade)
}
