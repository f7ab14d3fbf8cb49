package pgcatalog

// pgSeclabel computes pg_seclabel. It shows the parameter of a sequence as a security label, because pg_dump keeps the
// labels of a sequence but not its reloptions.
func pgSeclabel(r *rowEmitter) { emitSecurityLabels(r, func(*classRow) {}) }

// pgSeclabels computes pg_seclabels, which also names the labeled objects.
func pgSeclabels(r *rowEmitter) {
	emitSecurityLabels(r, func(c *classRow) {
		r.set("objtype", text("sequence"))
		r.set("objnamespace", integer(c.schema))
		r.set("objname", text(c.definition.Name))
	})
}

func emitSecurityLabels(r *rowEmitter, describe func(*classRow)) {
	if r.shownPlacements() == NoPlacements {
		return
	}
	for _, c := range r.candidates() {
		if c.kind != sequenceKind || c.definition.Sequence.Parameter() == "" {
			continue
		}
		r.set("objoid", integer(c.oid))
		r.set("classoid", integer(classRelation))
		r.set("objsubid", integer(0))
		r.set("provider", text("ssmr"))
		r.set("label", text(c.definition.Sequence.Parameter()))
		if describe(c); !r.emit() {
			return
		}
	}
}
