package planner

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/privilege"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/settings"
)

// searchPath is the search_path setting resolved for one role and one catalog snapshot.
type searchPath struct {
	actor *catalog.Actor // nil if the path must be recomputed
	// schemas lists the schemas in lookup order. It contains the schemas in search_path that exist and that the
	// role may use. The session's temporary schema and pg_catalog come first unless search_path names them.
	schemas []object.OID
	target  object.OID        // schema for new tables; 0 if there is none
	names   []string          // schema names, without the implicitly added schemas
	key     string            // schemas encoded for plancache.Settings
	source  *pgcatalog.Source // cached by Session.catalogSource; nil until needed
}

// currentCatalog returns the node's latest catalog, filtered to the session's database. It includes the uncommitted
// catalog changes of the session's transaction.
func (s *Session) currentCatalog() *catalog.Snapshot {
	newest := s.backend.deps.Catalog.Catalog()
	whole := newest
	if s.tx.txn != nil {
		whole = s.tx.txn.Catalog()
	}
	switch whole {
	case s.cachedCatalog.whole:
	case newest:
		s.cachedCatalog.whole, s.cachedCatalog.in = whole, s.backend.databases.view(whole, s.database)
	default:
		s.cachedCatalog.whole, s.cachedCatalog.in = whole, whole.ForDatabase(s.database)
	}
	return s.cachedCatalog.in
}

// catalog returns currentCatalog and brings the session's search path up to date with it.
func (s *Session) catalog() *catalog.Snapshot {
	snap := s.currentCatalog()
	if actor := s.actor(); s.derived.path.actor != actor {
		text, _ := s.settingValue("search_path")
		names, _ := settings.SplitNames(text)
		s.derived.path = newSearchPath(snap, actor, names, s.derived.acting.name, s.temporary.schema)
		s.derived.plan.Path = s.derived.path.key
		s.functions.Schemas = s.derived.path.names
	}
	return snap
}

func newSearchPath(snap *catalog.Snapshot, actor *catalog.Actor, names []string, user, temporary string) searchPath {
	p := searchPath{actor: actor}
	for _, name := range names {
		switch name {
		case "$user":
			name = user
		case "pg_temp":
			name = temporary
		}
		schema := snap.Schema(name)
		if schema == nil || slices.Contains(p.schemas, schema.ID) || catalog.IsOtherTempSchema(name, temporary) ||
			name != temporary && actor.CheckPrivilege(&catalog.RequiredPrivilege{OID: schema.ID, Class: catalog.SchemaClass, Rights: privilege.Usage}) != nil {
			continue
		}
		p.schemas, p.names = append(p.schemas, schema.ID), append(p.names, name)
	}
	if len(p.schemas) > 0 {
		p.target = p.schemas[0]
	}
	if !slices.Contains(p.schemas, catalog.CatalogSchema) {
		p.schemas = slices.Insert(p.schemas, 0, catalog.CatalogSchema)
	}
	if own := snap.Schema(temporary); own != nil && !slices.Contains(p.schemas, own.ID) {
		p.schemas = slices.Insert(p.schemas, 0, own.ID)
	}
	key := make([]byte, 0, 4*len(p.schemas))
	for _, id := range p.schemas {
		key = binary.LittleEndian.AppendUint32(key, uint32(id))
	}
	p.key = string(key)
	return p
}

// resolveRelation resolves a possibly qualified name such as 'schema.name', as a cast to regclass does. It calls
// find for each candidate schema until find returns true. The role needs USAGE on the schema.
func (s *Session) resolveRelation(text string, find func(catalog.QualifiedName) bool) error {
	if err := s.catalogSource().CheckUsage(text); err != nil {
		return err
	}
	return s.resolveRelationUnchecked(text, find)
}

// resolveRelationUnchecked is like resolveRelation but skips the privilege check. It is for names that may have
// come from an OID or from a stored expression.
func (s *Session) resolveRelationUnchecked(text string, find func(catalog.QualifiedName) bool) error {
	missing := pgerror.New(pgerror.UndefinedTable, "relation \"%s\" does not exist", text)
	var parts []string
	for rest := strings.TrimSpace(text); ; {
		name, after, ok := expr.CutIdent(rest, ".")
		if !ok || after != "" && after[0] != '.' {
			return pgerror.New(pgerror.InvalidName, "invalid name syntax")
		}
		if parts = append(parts, name); after == "" {
			break
		}
		rest = strings.TrimSpace(after[1:])
	}
	snap, name := s.catalog(), parts[len(parts)-1]
	if len(parts) > 1 {
		of := parts[len(parts)-2]
		if of == "pg_temp" {
			of = s.temporary.schema
		}
		schema := snap.Schema(of)
		if schema == nil {
			return pgerror.New(pgerror.InvalidSchemaName, "schema \"%s\" does not exist", parts[len(parts)-2])
		}
		if find(catalog.QualifiedName{Schema: schema.ID, Name: name}) {
			return nil
		}
		return missing
	}
	for _, schema := range s.derived.path.schemas {
		if find(catalog.QualifiedName{Schema: schema, Name: name}) {
			return nil
		}
	}
	return missing
}
