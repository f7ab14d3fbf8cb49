package pgcatalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// pgSeclabel computes pg_seclabel. It shows the parameter of a sequence and the placement of a schema as security labels,
// because pg_dump keeps the labels of these objects but no options.
func pgSeclabel(r *rowEmitter) { emitSecurityLabels(r, func(string, object.OID, string) {}) }

// pgSeclabels computes pg_seclabels, which also names the labeled objects.
func pgSeclabels(r *rowEmitter) {
	emitSecurityLabels(r, func(kind string, schema object.OID, name string) {
		r.set("objtype", text(kind))
		r.set("objnamespace", integer(schema))
		r.set("objname", text(name))
	})
}

func emitSecurityLabels(r *rowEmitter, describe func(kind string, schema object.OID, name string)) {
	if r.shownPlacements() == NoPlacements {
		return
	}
	emit := func(class int, id object.OID, label string) bool {
		r.set("objoid", integer(id))
		r.set("classoid", integer(class))
		r.set("objsubid", integer(0))
		r.set("provider", text("ssmr"))
		r.set("label", text(label))
		return r.emit()
	}
	for _, c := range r.candidates() {
		if c.kind != sequenceKind || c.definition.Sequence.Parameter() == "" {
			continue
		}
		if describe("sequence", c.schema, c.definition.Name); !emit(classRelation, object.OID(c.oid), c.definition.Sequence.Parameter()) {
			return
		}
	}
	// If a dump restores the setting, an empty label undoes its effect on the schemas that are not placement groups.
	placesNew := slices.ContainsFunc(r.Snapshot.Settings, func(s catalog.Setting) bool { return s.Name == catalog.SchemaPlacementSetting }) &&
		slices.ContainsFunc(r.schemas(), func(s catalog.Schema) bool { return s.IsGroup() })
	for _, s := range r.searchedSchemas("objoid") {
		created := s.ID >= catalog.FirstOID && s.Name != "public" && !catalog.IsOtherTempSchema(s.Name, "")
		if s.IsGroup() && !slices.ContainsFunc(r.StoredTablesIn(s.ID), r.hidesSpread) || placesNew && created {
			if describe("schema", s.ID, s.Name); !emit(namespaceRelation, s.ID, s.Placement.Options) {
				return
			}
		}
	}
}
