package core

import (
	"cmp"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// SetCollation gives c the collation that a COLLATE clause names, or the default if name is nil. t is the column's type.
func (b *Binder) SetCollation(c *catalog.Column, name *ast.TableName, t datum.Type) error {
	if c.Collation, c.UserCollation, c.UsesCType = "", 0, false; name == nil {
		return nil
	}
	if err := bind.CheckCollatable(t); err != nil {
		return resolve.At(err, name)
	}
	ref, err := b.Names.Collation(*name)
	c.Collation, c.UserCollation = ref.Name, ref.OID
	c.UsesCType = ref != resolve.CollationRef{}
	return err
}

// CollationOf returns the collation that the locale options select, or nil if they name no locale.
func (b *Binder) CollationOf(l ast.Locale) (*catalog.Collation, error) {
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
func (b *Binder) setCType(c *catalog.Collation, ctype *string) error {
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
		return b.RequireCType(next.CType)
	}
	return nil
}

// RequireCType fails if the cluster's format version cannot store an LC_CTYPE.
func (b *Binder) RequireCType(ctype string) error {
	if err := b.Config.Catalog.Cluster.Require(format.CaseRules, "LC_CTYPE %q", ctype); err != nil {
		return err
	}
	return nil
}

// maxLocale is the maximum length of a locale name in bytes.
const maxLocale = 128
