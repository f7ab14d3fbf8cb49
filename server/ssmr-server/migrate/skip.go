package migrate

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// patternMatches reports whether a pattern of Config.Skip matches the name of an object. "TABLE public.users" is also
// called "public.users" and "users".
func patternMatches(pattern, name string) bool {
	names := []string{name}
	if qualified, ok := strings.CutPrefix(name, "TABLE "); ok {
		_, bare, _ := strings.Cut(qualified, ".")
		names = append(names, qualified, bare)
	}
	re, err := regexp.Compile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$")
	return err == nil && slices.ContainsFunc(names, re.MatchString)
}

// skip reports whether the user has asked to leave out the object with the given name, and records it if so.
func (m *Migration) skip(name string) bool {
	matched := slices.ContainsFunc(m.state.skip, func(pattern string) bool { return patternMatches(pattern, name) })
	if matched {
		m.skipped[name] = true
	}
	return matched
}

// skipTable is like skip, for a table and its ancestors.
func (m *Migration) skipTable(t table) bool {
	return m.skip(t.Label) || slices.ContainsFunc(t.ancestors, m.skip)
}

// withoutSkipped removes the objects that the user has asked to leave out, and their dependents.
func (m *Migration) withoutSkipped(ctx context.Context, objects []object) ([]object, error) {
	dependents := make(map[catalogID]bool)
	for _, o := range objects {
		if m.skip(o.Name) {
			if err := m.addDependents(ctx, dependents, o); err != nil {
				return nil, err
			}
		}
	}
	return slices.DeleteFunc(objects, func(o object) bool {
		if dependents[o.id] {
			m.skipped[o.Name] = true
		}
		return dependents[o.id] || m.skip(o.Name)
	}), nil
}

// dependentsQuery returns an object, its parts, partitions and children, and the foreign keys and views that refer to
// them. It omits other dependents, such as another table or its row security policy, which the user must skip explicitly.
//
// A foreign key to a partitioned table has an internal constraint for each partition. The last branch leads from such a
// constraint to the declared one, which cannot hold without the partition's rows.
const dependentsQuery = `WITH RECURSIVE found (class, id) AS (
	SELECT $1::oid, $2::oid
	UNION
	SELECT dependent.* FROM found, LATERAL (
		SELECT CASE WHEN r.oid IS NULL THEN classid ELSE 'pg_class'::regclass::oid END, coalesce(ev_class, objid) FROM pg_depend
		LEFT JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND r.oid = objid AND rulename = '_RETURN'
		LEFT JOIN pg_constraint c ON classid = 'pg_constraint'::regclass AND c.oid = objid
		WHERE refclassid = class AND refobjid = id AND (deptype IN ('a', 'i', 'P') OR r.oid IS NOT NULL OR contype = 'f')
		UNION ALL
		SELECT class, inhrelid FROM pg_inherits WHERE class = 'pg_class'::regclass AND inhparent = id
		UNION ALL
		SELECT class, above.oid FROM pg_constraint c JOIN pg_constraint above ON above.oid = c.conparentid AND above.conrelid = c.conrelid
		WHERE class = 'pg_constraint'::regclass AND c.oid = id
	) dependent
) SELECT class, id FROM found`

// addDependents adds an object of the source to set, with the objects that cannot exist without it.
func (m *Migration) addDependents(ctx context.Context, set map[catalogID]bool, o object) error {
	if !o.ownsID || set[o.id] {
		return nil
	}
	ids, err := queryStructs[catalogID](ctx, m.source, dependentsQuery, o.id.Class, o.id.OID)
	for _, id := range ids {
		set[id] = true
	}
	return err
}

// reportSkipped logs the skipped objects, and returns a finding for each pattern that matches none.
func (m *Migration) reportSkipped() (findings []finding) {
	names := slices.Sorted(maps.Keys(m.skipped))
	for _, name := range names {
		m.observer.Log("skipping " + name)
	}
	for _, pattern := range m.state.skip {
		if !slices.ContainsFunc(names, func(name string) bool { return patternMatches(pattern, name) }) {
			findings = append(findings, finding{Subject: skipFlag(pattern), Problem: "it matches nothing",
				Advice: "Give the name of a table, or the name of an object as the check prints it."})
		}
	}
	return findings
}

// skipFlag returns the flag that skips an object, quoted for a shell.
func skipFlag(name string) string {
	return "--skip '" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}
