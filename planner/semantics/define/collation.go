package define

import (
	"cmp"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// setCollation gives c the collation that a COLLATE clause names, or the default if name is nil. t is the column's type.
func (b *binder) setCollation(c *catalog.Column, name *ast.TableName, t datum.Type) error {
	if c.Collation, c.UserCollation, c.UsesCType = "", 0, false; name == nil {
		return nil
	}
	if err := bind.CheckCollatable(t); err != nil {
		return bind.At(err, name)
	}
	ref, err := b.Names.Collation(*name)
	c.Collation, c.UserCollation = ref.Name, ref.OID
	c.UsesCType = ref != bind.CollationRef{}
	return err
}

// collationOf returns the collation that the locale options select, or nil if they name no locale.
func (b *binder) collationOf(l ast.Locale) (*catalog.Collation, error) {
	c, locale := &catalog.Collation{}, cmp.Or(l.Collate, l.Locale)
	switch {
	case l.Provider == nil || strings.EqualFold(*l.Provider, "libc"):
	case strings.EqualFold(*l.Provider, "icu"):
		c.ICU, locale = true, cmp.Or(l.ICULocale, l.Locale)
	default:
		return nil, pgerror.New(pgerror.InvalidObjectDefinition, "unrecognized collation provider: %s", *l.Provider)
	}
	if locale == nil || *locale == "" && !c.ICU {
		return nil, nil
	}
	if len(*locale) > maxLocale {
		return nil, pgerror.New(pgerror.InvalidParameterValue, "locale name is too long")
	}
	var err error
	c.Locale = *locale
	c.Tag, err = collatefn.ParseLocale(c.Locale)
	if err == nil && !c.ICU && b.Config.Catalog.Cluster.Has(format.LibcCollations) {
		c.Tag, err = collatefn.LibcTag(c.Tag)
	}
	if err == nil {
		err = b.setCType(c, cmp.Or(l.CType, l.Locale))
	}
	return c, err
}

// setCType gives c the letters of the locale ctype, or of its own if that is nil. ICU always uses its own.
func (b *binder) setCType(c *catalog.Collation, ctype *string) error {
	next := *c
	next.CType = cmp.Or(c.Locale, "und")
	if ctype != nil && *ctype != "" && !c.ICU {
		if len(*ctype) > maxLocale {
			return pgerror.New(pgerror.InvalidParameterValue, "locale name is too long")
		}
		if _, err := collatefn.ParseLocale(*ctype); err != nil {
			return err
		}
		next.CType = *ctype
	}
	if b.Config.Catalog.Cluster.Has(format.CaseRules) {
		*c = next
	} else if !c.ICU && next.CaseRules() != c.CaseRules() {
		return b.requireCType(next.CType)
	}
	return nil
}

func (b *binder) requireCType(ctype string) error {
	if err := b.Config.Catalog.Cluster.Require(format.CaseRules, "LC_CTYPE %q", ctype); err != nil {
		return err
	}
	return nil
}

// setKeyCollation records the COLLATE clause of an index key whose column and type are set.
func (d *tableBuilder) setKeyCollation(k *catalog.IndexKey, name *ast.TableName) error {
	if name == nil {
		return nil
	}
	var c catalog.Column
	if err := d.binder.setCollation(&c, name, k.Type); err != nil {
		return bind.WithoutPosition(err)
	}
	k.Collation, k.UserCollation = c.Collation, c.UserCollation
	if c.Collation == "" && c.UserCollation == 0 {
		k.Collation = "default"
	}
	return nil
}

// byteOrderNotice explains the cost of a default collation that does not order by bytes.
func byteOrderNotice(collation string) plan.Notice {
	return plan.Notice{Code: pgerror.SuccessfulCompletion, Message: "primary keys do not supply the order of " + collation,
		Hint: `If queries page through a text primary key, create an index on it or declare it with COLLATE "C".`}
}

// maxLocale is the maximum length of a locale name in bytes.
const maxLocale = 128

// databaseCollation returns the collation of a new database, or nil if it orders by bytes and has the letters of Unicode.
func (b *binder) databaseCollation(l ast.Locale) (*catalog.Collation, error) {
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
	c, err := b.collationOf(l)
	switch {
	case err != nil || c == nil || c.Tag != "":
		return c, err
	case ctype == nil || c.CaseRules() == textfn.UnicodeCase:
		return nil, nil
	}
	return c, b.requireCType(*ctype)
}

// createCollation binds CREATE COLLATION.
func (b *binder) createCollation(s *ast.CreateCollation) (*plan.Plan, error) {
	schema, err := b.creationSchema(s.Name)
	if err != nil {
		return nil, bind.WithoutPosition(err)
	}
	b.Privileges.RequireSchema(schema, privilege.Create)
	d := catalog.Definition{Class: catalog.CollationClass, Schema: schema, Name: s.Name.Name}
	if d.Collation, err = b.newCollation(s); err != nil {
		return nil, err
	}
	out := &plan.ChangeDefinitions{}
	switch err := b.checkNewCollationName(&d); {
	case err == nil:
		out.Change = catalog.DefinitionChange{Set: []catalog.Definition{d}, Owner: b.Config.Role}
	case s.IfNotExists:
		out.Notices = []plan.Notice{{Code: err.Code, Message: err.Message + ", skipping"}}
	default:
		return nil, err
	}
	return &plan.Plan{Tag: "CREATE COLLATION", Root: out}, nil
}

func (b *binder) newCollation(s *ast.CreateCollation) (*catalog.Collation, error) {
	if s.From != nil {
		ref, err := b.Names.Collation(*s.From)
		if err != nil {
			return nil, bind.WithoutPosition(err)
		}
		if ref == (bind.CollationRef{}) {
			return nil, pgerror.New(pgerror.InvalidObjectDefinition, `collation "default" cannot be copied`)
		}
		c := ref.In(b.Config.Catalog)
		return &c, nil
	}
	c, err := b.collationOf(s.Locale)
	if err == nil && c == nil {
		missing := "lc_collate"
		if s.Locale.Provider != nil && strings.EqualFold(*s.Locale.Provider, "icu") {
			missing = "locale"
		}
		err = pgerror.New(pgerror.InvalidObjectDefinition, "parameter %q must be specified", missing)
	}
	return c, err
}

func (b *binder) checkNewCollationName(d *catalog.Definition) *pgerror.Error {
	if b.Config.Catalog.Definition(d.FullName()) != nil {
		return pgerror.New(pgerror.DuplicateObject, "collation %q already exists", d.Name)
	}
	return nil
}

// existingCollation looks up the collation that ALTER or DROP names.
func (b *binder) existingCollation(n ast.TableName) (*catalog.Definition, error) {
	ref, err := b.Names.Collation(n)
	if err != nil {
		return nil, bind.WithoutPosition(err)
	}
	if ref.OID == 0 {
		return nil, pgerror.NotSupported("changing the predefined collation %q", n.Name)
	}
	return b.Config.Catalog.Definitions.Get(ref.OID), nil
}

// alterCollation binds ALTER COLLATION.
func (b *binder) alterCollation(s *ast.AlterCollation) (*plan.Plan, error) {
	old, err := b.existingCollation(s.Name)
	if err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(old.OID, old.Class)
	p, next := &plan.Plan{Tag: "ALTER COLLATION"}, *old
	switch {
	case s.Owner != nil:
		p.Root, err = b.changeOwnerInSchema(old.Schema, old.OID, old.Class, *s.Owner)
		return p, err
	case s.Rename != nil:
		next.Name = s.Rename.Name
	case s.Schema != nil:
		schema, err := b.setSchemaTarget("collation", old.FullName(), s.Schema.Name)
		if err != nil {
			return nil, err
		}
		next.Schema = schema.ID
	default:
		p.Root = &plan.ChangeDefinitions{Notices: []plan.Notice{{Code: pgerror.SuccessfulCompletion, Message: "version has not changed"}}}
		return p, nil
	}
	b.Privileges.RequireSchema(next.Schema, privilege.Create)
	if err := b.checkNewCollationName(&next); err != nil && (s.Rename != nil || next.Schema != old.Schema) {
		return nil, err
	}
	p.Root = &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{next}}}
	return p, nil
}

// dropCollation binds DROP COLLATION.
func (b *binder) dropCollation(s *ast.DropCollation) (*plan.Plan, error) {
	d := dropBuilder{binder: b}
	for _, n := range s.Names {
		c, err := b.existingCollation(n)
		if s.IfExists && isMissingObject(err) {
			d.notices = append(d.notices, skipNotice("collation %q does not exist", bind.QualifiedName(n)))
			continue
		}
		if err = cmp.Or(err, b.Budget.Interrupted()); err != nil {
			return nil, err
		}
		b.Privileges.Require(catalog.RequiredPrivilege{OID: c.OID, Class: c.Class, Owner: true, OwningSchema: c.Schema})
		d.addDefinition(c)
	}
	return d.plan("DROP COLLATION", s.Cascade)
}
