package planner

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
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
	source  *pgcatalog.Source // cached by nameResolver.source; nil until needed
	// queried is cached by nameResolver.queriedSource, and queriedFrom is its unfiltered catalog.
	queried     *pgcatalog.Source
	queriedFrom *catalog.Snapshot
}

// nameResolver resolves the names of catalog objects with the session's search path.
type nameResolver struct {
	catalog   *catalogView
	identity  *identity
	values    *settings.Values
	functions *sqlfn.Session
	newSource func(*catalog.Snapshot) *pgcatalog.Source

	tempSchema string     // name of the session's temporary schema, which may not exist yet
	path       searchPath // kept up to date by snapshot
}

// refresh recomputes the search path after a change of the settings or of the current role.
func (r *nameResolver) refresh() {
	r.path.actor = nil
	r.snapshot()
}

// source returns the source from which pg_catalog is computed for this session. It also resolves names such as
// 'account'::regclass.
func (r *nameResolver) source() *pgcatalog.Source {
	if snap := r.snapshot(); r.path.source == nil || r.path.source.Snapshot != snap {
		r.path.source = r.newSource(snap)
	}
	return r.path.source
}

// queriedSource is like source, but has the state of the catalog that the system relations show to the session's
// transaction, which may be older.
func (r *nameResolver) queriedSource() *pgcatalog.Source {
	latest, txn := r.source(), r.catalog.tx.txn
	if txn == nil {
		return latest
	}
	pinned := txn.Reads.QueriedCatalog()
	if pinned == nil || pinned == r.catalog.whole {
		return latest
	}
	if r.path.queriedFrom != pinned {
		r.path.queried, r.path.queriedFrom = r.newSource(pinned.ForDatabase(r.catalog.database)), pinned
	}
	return r.path.queried
}

// snapshot returns the session's current catalog and brings the search path up to date with it.
func (r *nameResolver) snapshot() *catalog.Snapshot {
	snap := r.catalog.current()
	if actor := r.identity.actor(); r.path.actor != actor {
		names, _ := settings.SplitNames(r.values.Get("search_path"))
		r.path = newSearchPath(snap, actor, names, r.identity.acting.name, r.tempSchema)
		r.functions.Schemas = r.path.names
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
func (r *nameResolver) resolveRelation(text string, find func(catalog.QualifiedName) bool) error {
	if err := r.source().CheckUsage(text); err != nil {
		return err
	}
	return r.resolveRelationUnchecked(text, find)
}

// resolveRelationUnchecked is like resolveRelation but skips the privilege check. It is for names that may have
// come from an OID or from a stored expression.
func (r *nameResolver) resolveRelationUnchecked(text string, find func(catalog.QualifiedName) bool) error {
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
	snap, name := r.snapshot(), parts[len(parts)-1]
	if len(parts) > 1 {
		of := parts[len(parts)-2]
		if of == "pg_temp" {
			of = r.tempSchema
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
	for _, schema := range r.path.schemas {
		if find(catalog.QualifiedName{Schema: schema, Name: name}) {
			return nil
		}
	}
	return missing
}

// FindTable resolves a possibly qualified table name.
func (r *nameResolver) FindTable(text string) (t *catalog.Table, err error) {
	snap := r.snapshot()
	err = r.resolveRelationUnchecked(text, func(n catalog.QualifiedName) bool { t = snap.TablesByName.Get(n); return t != nil })
	return t, err
}

// FindSequence resolves a possibly qualified sequence name.
func (r *nameResolver) FindSequence(text string) (seq *catalog.Definition, err error) {
	snap, table := r.snapshot(), ""
	err = r.resolveRelationUnchecked(text, func(n catalog.QualifiedName) bool {
		if seq = snap.Definition(n); seq == nil && snap.TablesByName.Get(n) != nil {
			table = n.Name
		}
		return seq != nil || table != ""
	})
	if err == nil && table != "" {
		err = pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a sequence", table)
	}
	return seq, err
}

func systemTable(snap *catalog.Snapshot, n catalog.QualifiedName) bool {
	switch n.Schema {
	case catalog.ServerSchema:
		return plan.LookupVirtual(n.Name) != nil
	case catalog.CatalogSchema, catalog.InformationSchema:
		return pgcatalog.Lookup(snap.SchemaByID(n.Schema).Name, n.Name) != nil
	}
	return false
}
