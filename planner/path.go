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
	of *catalog.Actor // nil if the path must be recomputed
	// schemas lists the schemas in lookup order. It contains the schemas in search_path that exist and that the
	// role may use. The session's temporary schema and pg_catalog come first unless search_path names them.
	schemas []object.OID
	target  object.OID        // schema for new tables; 0 if there is none
	names   []string          // schema names, without the implicitly added schemas
	key     string            // schemas encoded for planSettings
	source  *pgcatalog.Source // cached by Session.catalogSource; nil until needed
}

// currentCatalog returns the node's latest catalog, filtered to the session's database. It includes the uncommitted
// catalog changes of the session's transaction.
func (s *Session) known() *catalog.Snapshot {
	newest := s.backend.deps.Catalog.Catalog()
	whole := newest
	if s.tx.work != nil {
		whole = s.tx.work.Catalog()
	}
	switch whole {
	case s.seen.whole:
	case newest:
		s.seen.whole, s.seen.in = whole, s.backend.databases.view(whole, s.database)
	default:
		s.seen.whole, s.seen.in = whole, whole.In(s.database)
	}
	return s.seen.in
}

// catalog returns currentCatalog and brings the session's search path up to date with it.
func (s *Session) catalog() *catalog.Snapshot {
	snap := s.known()
	if actor := s.actor(); s.now.path.of != actor {
		text, _ := s.value("search_path")
		names, _ := settings.SplitNames(text)
		s.now.path = newSearchPath(snap, actor, names, s.now.acting.name, s.temporary.schema)
		s.now.plan.path = s.now.path.key
		s.functions.Schemas = s.now.path.names
	}
	return snap
}

func newSearchPath(snap *catalog.Snapshot, actor *catalog.Actor, names []string, user, temporary string) searchPath {
	p := searchPath{of: actor}
	for _, name := range names {
		switch name {
		case "$user":
			name = user
		case "pg_temp":
			name = temporary
		}
		schema := snap.Schema(name)
		if schema == nil || slices.Contains(p.schemas, schema.ID) || catalog.OthersTemporary(name, temporary) ||
			name != temporary && actor.Refuse(&catalog.Need{OID: schema.ID, Class: catalog.SchemaClass, Rights: privilege.Usage}) != nil {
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
func (s *Session) relation(text string, find func(catalog.Name) bool) error {
	if err := s.catalogSource().CheckUsage(text); err != nil {
		return err
	}
	return s.uncheckedRelation(text, find)
}

// resolveRelationUnchecked is like resolveRelation but skips the privilege check. It is for names that may have
// come from an OID or from a stored expression.
func (s *Session) uncheckedRelation(text string, find func(catalog.Name) bool) error {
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
		if find(catalog.Name{Schema: schema.ID, Name: name}) {
			return nil
		}
		return missing
	}
	for _, schema := range s.now.path.schemas {
		if find(catalog.Name{Schema: schema, Name: name}) {
			return nil
		}
	}
	return missing
}
