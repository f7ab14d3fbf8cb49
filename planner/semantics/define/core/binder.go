package core

import (
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/deparse"
	"github.com/ssmr/ssmr/planner/semantics/dml"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Binder binds DDL statements. It uses the embedded dml.Binder to resolve names and to bind queries and
// expressions.
type Binder struct {
	*dml.Binder
	NamedSequences []*ast.Literal          // sequence names used in the statement's defaults
	NewSequences   []*catalog.Definition   // sequences created for serial and identity columns
	Dropping       map[object.TableID]bool // the tables that a DROP statement removes
	Referenced     []*catalog.Table        // the tables that new foreign keys reference
}

// Actor returns the role that executes the statement.
func (b *Binder) Actor() *catalog.Actor { return b.Config.Catalog.Actor(b.Config.Role) }

// SkipNotice returns the notice for an object that IF EXISTS or IF NOT EXISTS skips.
func SkipNotice(format string, args ...any) plan.Notice {
	return plan.Notice{Code: pgerror.SuccessfulCompletion, Message: fmt.Sprintf(format, args...) + ", skipping"}
}

// ErrWrongKind returns the error for a relation that is not of the kind that the statement names.
func ErrWrongKind(kind ast.RelationKind, name string) *pgerror.Error {
	return pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a %s", name, kind)
}

// AddRef appends a reference to t, unless list has one.
func AddRef(list []catalog.TableRef, t *catalog.Table) []catalog.TableRef {
	for _, r := range list {
		if r.ID == t.ID {
			return list
		}
	}
	return append(list, TableRefOf(t))
}

// TableRefOf returns a reference to this version of t.
func TableRefOf(t *catalog.Table) catalog.TableRef {
	return catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name}
}

// CatalogNames returns a source for the names of types, routines and operators in messages.
func (b *Binder) CatalogNames() *pgcatalog.Source {
	return &pgcatalog.Source{SnapshotIndex: pgcatalog.NewSnapshotIndex(b.Config.Catalog), Session: pgcatalog.Session{Path: b.Names.SearchPath()}}
}

// NewTypeRef returns the type of a parameter or result. Only a domain keeps its type modifier.
func NewTypeRef(t datum.Type, domain *catalog.ColumnDomain) catalog.TypeRef {
	if domain == nil {
		return catalog.TypeRef{Type: t.WithMod(-1)}
	}
	return catalog.TypeRef{Type: t, Domain: domain.OID, DomainArray: domain.Array}
}

// Store returns the canonical form of a text that was bound as m.
func (b *Binder) Store(m *bind.Bindings, text catalog.StoredText) (*catalog.View, error) {
	return deparse.Store(m, text, b.Binder.Binder)
}

// ConvertTogether returns the canonical forms of texts. It returns nil if they have that form already, or if none is wanted.
func (b *Binder) ConvertTogether(wanted func(*bind.Bindings) bool, texts ...catalog.StoredText) (stored []*catalog.View, err error) {
	if len(texts) == 0 || texts[0].Bound {
		return nil, nil
	}
	bound := make([]*bind.Bindings, len(texts))
	for i, text := range texts {
		if bound[i], err = dml.Describe(b.Context, text, b.Config); err != nil {
			return nil, err
		}
	}
	if !slices.ContainsFunc(bound, wanted) {
		return nil, nil
	}
	if err := b.Config.Catalog.Cluster.Require(format.BoundDefinitions, "this change of an object that a view, policy or routine uses"); err != nil {
		return nil, err
	}
	stored = make([]*catalog.View, len(texts))
	for i, text := range texts {
		if construct := bound[i].Unconvertible; construct != "" {
			return nil, pgerror.NotSupported("converting a definition that uses %s", construct).WithHint("Create the definition again.")
		}
		if stored[i], err = b.Store(bound[i], text); err != nil {
			return nil, err
		}
	}
	return stored, nil
}
