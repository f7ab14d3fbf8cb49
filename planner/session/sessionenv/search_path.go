package sessionenv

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
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// SearchPath is the search_path setting resolved for one role and one catalog snapshot.
type SearchPath struct {
	Actor *catalog.Actor // nil if the path must be recomputed
	// Schemas lists the schemas in lookup order. It contains the schemas in search_path that exist and that the
	// role may use. The session's temporary schema and pg_catalog come first unless search_path names them.
	Schemas []object.OID
	Target  object.OID        // schema for new tables; 0 if there is none
	names   []string          // schema names, without the implicitly added schemas
	Key     string            // database and schemas, encoded for plancache.Settings
	source  *pgcatalog.Source // cached by Names.Source; nil until needed
	// queried is cached by Names.QueriedSource, and queriedFrom is its unfiltered catalog.
	queried     *pgcatalog.Source
	queriedFrom *catalog.Snapshot
}

// Names resolves the names of catalog objects with the session's search path.
type Names struct {
	Catalog   *Catalog
	Identity  *Identity
	Values    *settings.Values
	Functions *sqlfn.Session
	NewSource func(*catalog.Snapshot) *pgcatalog.Source

	TempSchema string     // name of the session's temporary schema, which may not exist yet
	Path       SearchPath // kept up to date by Snapshot
}

// refresh recomputes the search path after a change of the settings or of the current role.
func (r *Names) refresh() {
	r.Path.Actor = nil
	r.Snapshot()
}

// Source returns the source from which pg_catalog is computed for this session. It also resolves names such as
// 'account'::regclass.
func (r *Names) Source() *pgcatalog.Source {
	if snap := r.Snapshot(); r.Path.source == nil || r.Path.source.Snapshot != snap {
		r.Path.source = r.NewSource(snap)
	}
	return r.Path.source
}

// QueriedSource is like Source, but has the state of the catalog that the system relations show to the session's
// transaction, which may be older.
func (r *Names) QueriedSource() *pgcatalog.Source {
	latest, txn := r.Source(), r.Catalog.Tx.Txn
	if txn == nil {
		return latest
	}
	pinned := txn.Reads.QueriedCatalog()
	if pinned == nil || pinned == r.Catalog.whole {
		return latest
	}
	if r.Path.queriedFrom != pinned {
		r.Path.queried, r.Path.queriedFrom = r.NewSource(pinned.ForDatabase(r.Catalog.Database)), pinned
	}
	return r.Path.queried
}

// Snapshot returns the session's current catalog and brings the search path and the names of the session's roles up to
// date with it.
func (r *Names) Snapshot() *catalog.Snapshot {
	snap := r.Catalog.Current()
	if actor := r.Identity.Actor(); r.Path.Actor != actor {
		names, _ := settings.SplitNames(r.Values.Get("search_path"))
		r.Functions.User, r.Functions.SessionUser = r.Identity.CurrentUser(), r.Identity.SessionUser()
		r.Path = newSearchPath(snap, actor, names, r.Functions.User, r.TempSchema)
		r.Functions.Schemas = r.Path.names
	}
	return snap
}

func newSearchPath(snap *catalog.Snapshot, actor *catalog.Actor, names []string, user, temporary string) SearchPath {
	p := SearchPath{Actor: actor}
	for _, name := range names {
		switch name {
		case "$user":
			if user == plan.VirtualSchema { // PostgreSQL has no such schema, and tables cannot be created in it
				continue
			}
			name = user
		case "pg_temp":
			name = temporary
		}
		schema := snap.Schema(name)
		if schema == nil || slices.Contains(p.Schemas, schema.ID) || catalog.IsOtherTempSchema(name, temporary) {
			continue
		}
		usage := catalog.RequiredPrivilege{OID: schema.ID, Class: catalog.SchemaClass, Rights: privilege.Usage}
		if name != temporary && actor.CheckPrivilege(&usage) != nil {
			continue
		}
		p.Schemas = append(p.Schemas, schema.ID)
		p.names = append(p.names, name)
	}
	if len(p.Schemas) > 0 {
		p.Target = p.Schemas[0]
	}
	if !slices.Contains(p.Schemas, catalog.CatalogSchema) {
		p.Schemas = slices.Insert(p.Schemas, 0, catalog.CatalogSchema)
	}
	if own := snap.Schema(temporary); own != nil && !slices.Contains(p.Schemas, own.ID) {
		p.Schemas = slices.Insert(p.Schemas, 0, own.ID)
	}
	// The meaning of a collation depends on the database and the format version. The schemas alone may not tell a database from a
	// dropped one of the same name.
	key := make([]byte, 0, 4*(len(p.Schemas)+2))
	key = binary.LittleEndian.AppendUint32(key, uint32(snap.Database))
	key = binary.LittleEndian.AppendUint32(key, uint32(snap.Cluster.Version))
	for _, id := range p.Schemas {
		key = binary.LittleEndian.AppendUint32(key, uint32(id))
	}
	p.Key = string(key)
	return p
}

// ResolveRelation resolves a possibly qualified name such as 'schema.name', as a cast to regclass does. It calls
// find for each candidate schema until find returns true. The role needs USAGE on the schema.
func (r *Names) ResolveRelation(text string, find func(catalog.QualifiedName) bool) error {
	if err := r.Source().CheckUsage(text); err != nil {
		return err
	}
	return r.resolveRelationUnchecked(text, find)
}

// resolveRelationUnchecked is like ResolveRelation but skips the privilege check. It is for names that may have
// come from an OID or from a stored expression.
func (r *Names) resolveRelationUnchecked(text string, find func(catalog.QualifiedName) bool) error {
	missing := pgerror.New(pgerror.UndefinedTable, "relation \"%s\" does not exist", text)
	var parts []string
	for rest := strings.TrimSpace(text); ; {
		name, after, ok := expr.CutIdent(rest, ".")
		if !ok || after != "" && after[0] != '.' {
			return pgerror.New(pgerror.InvalidName, "invalid name syntax")
		}
		parts = append(parts, name)
		if after == "" {
			break
		}
		rest = strings.TrimSpace(after[1:])
	}
	snap, name := r.Snapshot(), parts[len(parts)-1]
	if len(parts) > 1 {
		of := parts[len(parts)-2]
		if of == "pg_temp" {
			of = r.TempSchema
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
	for _, schema := range r.Path.Schemas {
		if find(catalog.QualifiedName{Schema: schema, Name: name}) {
			return nil
		}
	}
	return missing
}

// FindTable resolves a possibly qualified table name.
func (r *Names) FindTable(text string) (t *catalog.Table, err error) {
	snap := r.Snapshot()
	err = r.resolveRelationUnchecked(text, func(n catalog.QualifiedName) bool { t = snap.TablesByName.Get(n); return t != nil })
	return t, err
}

// FindSequence resolves a possibly qualified sequence name.
func (r *Names) FindSequence(text string) (seq *catalog.Definition, err error) {
	snap, table := r.Snapshot(), ""
	err = r.resolveRelationUnchecked(text, func(n catalog.QualifiedName) bool {
		seq = snap.Definition(n)
		if seq == nil && snap.TablesByName.Get(n) != nil {
			table = n.Name
		}
		return seq != nil || table != ""
	})
	if err == nil && table != "" {
		err = pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a sequence", table)
	}
	return seq, err
}

// SystemTable reports whether a name refers to a relation of pg_catalog, information_schema or ssmr.
func SystemTable(snap *catalog.Snapshot, n catalog.QualifiedName) bool {
	switch n.Schema {
	case catalog.ServerSchema:
		return plan.LookupVirtual(n.Name) != nil
	case catalog.CatalogSchema, catalog.InformationSchema:
		return pgcatalog.Lookup(snap.SchemaByID(n.Schema).Name, n.Name) != nil
	}
	return false
}
