package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The subscription carries only rows, so a fail-back must find the schema changes that the source lacks. The two servers print the
// same definition differently. The source's schema is therefore loaded into a scratch database of ssmr, and ssmr prints both.

// schemaComparison is the result of checkSourceIsComplete.
type schemaComparison struct {
	inTarget []object
	// refreshes has the refreshes of the target's materialized views that the source has too.
	refreshes []object
}

// checkSourceIsComplete fails unless the source has all objects of the target, with the same definitions, and no others. It ignores
// the objects whose names match one of the accepted patterns.
func (m *Migration) checkSourceIsComplete(ctx context.Context, accepted []string) (c schemaComparison, err error) {
	m.observer.Progress("comparing the schemas", 0, 0, "")
	if c.inTarget, err = m.target.dump(ctx, m.cfg.Target); err != nil {
		return c, err
	}
	inSource, err := m.dumpSchema(ctx)
	if err != nil {
		return c, err
	}
	translated, err := m.translate(ctx, inSource)
	if err != nil {
		return c, fmt.Errorf("could not load the source's schema into a scratch database of the target: %w", err)
	}
	var findings []finding
	sourceTexts := definitions(inSource)
	for _, d := range compareObjects(withoutRefreshes(translated), withoutRefreshes(c.inTarget)) {
		if d.after == "" || d.after != sourceTexts[d.name] {
			findings = append(findings, d.finding())
		}
	}
	ofRoles, err := m.checkRoleChanges(ctx, m.target, m.source, atCutover)
	if err != nil {
		return c, err
	}
	c.refreshes = slices.DeleteFunc(inPhase(c.inTarget, following), func(o object) bool {
		return sourceTexts[strings.Replace(o.Name, "VIEW DATA ", "VIEW ", 1)] == ""
	})
	return c, m.rejectDifferences(append(findings, ofRoles...), accepted)
}

func withoutRefreshes(objects []object) []object {
	return slices.DeleteFunc(slices.Clone(objects), func(o object) bool { return o.Phase == following })
}

// reportDifferences logs the differences between the databases, and returns the number of those that are not accepted.
func (m *Migration) reportDifferences(findings []finding, accepted []string) int {
	var rejected []finding
	for _, f := range findings {
		if slices.ContainsFunc(accepted, func(pattern string) bool { return patternMatches(pattern, f.Subject) }) {
			m.observer.Log("accepting the difference in " + f.Subject)
		} else {
			rejected = append(rejected, f)
		}
	}
	return m.report(rejected)
}

// rejectDifferences fails unless all differences of the source from the target are accepted.
func (m *Migration) rejectDifferences(findings []finding, accepted []string) error {
	rejected := m.reportDifferences(findings, accepted)
	if rejected == 0 {
		return nil
	}
	hint := "Make the same changes in PostgreSQL, and repeat the command. If a difference is only one of spelling, or may be lost, name the object with --accept."
	if m.state.phase == moved {
		hint += " " + howToWrite
	}
	return failf("PostgreSQL differs from ssmr in %s\nHINT: %s", count(rejected, "object"), hint)
}

// finding describes a difference between the source's object and the target's.
func (d difference) finding() finding {
	f := finding{Subject: d.name, Problem: "its definition differs"}
	switch {
	case d.before == "":
		f.Problem = "PostgreSQL lacks it"
	case d.after == "":
		f.Problem = "only PostgreSQL has it"
	}
	lines := slices.Concat(linesOnlyIn("ssmr", d.after, d.before), linesOnlyIn("PostgreSQL", d.before, d.after))
	if len(lines) == 0 {
		lines = []string{"Its parts are in another order."}
	}
	f.Advice = strings.Join(lines, "\n")
	return f
}

// linesOnlyIn returns the first lines of text that other lacks, each with the name of its server.
func linesOnlyIn(server, text, other string) (only []string) {
	split := func(text string) (lines []string) {
		for line := range strings.Lines(text) {
			lines = append(lines, strings.Trim(line, " \t\n,"))
		}
		return lines
	}
	const maxLines = 10
	others := split(other)
	for _, line := range split(text) {
		if line != "" && !slices.Contains(others, line) && len(only) < maxLines {
			only = append(only, fmt.Sprintf("In %s: %s", server, line))
		}
	}
	return only
}

// checkUnchanged fails if the target's schema has changed since the comparison.
func (m *Migration) checkUnchanged(ctx context.Context, c schemaComparison) error {
	current, err := m.target.dump(ctx, m.cfg.Target)
	if err != nil {
		return err
	}
	if differences := compareObjects(c.inTarget, current); len(differences) > 0 {
		return failf("the schema in ssmr has changed during the fail-back: %s\nHINT: Repeat the command.", joinMapped(differences, difference.String))
	}
	return nil
}

// translate returns the source's objects as ssmr prints them. An object that ssmr rejects keeps the source's text.
func (m *Migration) translate(ctx context.Context, objects []object) (translated []object, err error) {
	scratch := &database{label: "the scratch database", config: m.target.config.Copy()}
	if scratch.config.Database, err = m.createScratch(ctx); err != nil {
		return nil, err
	}
	defer func() {
		scratch.close()
		err = errors.Join(err, m.dropScratch(ctx))
	}()
	if err := scratch.connect(ctx); err != nil {
		return nil, err
	}
	objects = slices.Concat(inPhase(objects, creating), inPhase(objects, building))
	for i, o := range objects {
		m.observer.Progress("comparing the schemas", int64(i), int64(len(objects)), "objects")
		if err := scratch.run(ctx, o.SQL); err != nil && isTransient(err) {
			return nil, err
		} else if err != nil {
			translated = append(translated, o)
		}
	}
	if err := scratch.awaitIndexes(ctx); err != nil {
		return nil, err
	}
	loaded, err := scratch.dump(ctx, withDatabase(withoutPasswords(m.cfg.Target), scratch.config.Database))
	return append(translated, loaded...), err
}

// scratchName returns the name of the scratch database. It needs no quotes, and differs for each target in a cluster.
func (m *Migration) scratchName(ctx context.Context) (string, error) {
	return queryValue[string](ctx, m.target, "SELECT 'ssmr_migration_scratch_' || "+thisDatabase)
}

// createScratch creates an empty database to which only superusers can connect, and returns its name.
func (m *Migration) createScratch(ctx context.Context) (string, error) {
	if err := m.dropScratch(ctx); err != nil { // an earlier command may have been killed
		return "", err
	}
	name, err := m.scratchName(ctx)
	if err != nil {
		return "", err
	}
	if err := m.target.run(ctx, "CREATE DATABASE "+name+" TEMPLATE template0 ALLOW_CONNECTIONS false"); err != nil {
		return "", err
	}
	return name, m.target.run(ctx, fmt.Sprintf("REVOKE ALL ON DATABASE %[1]s FROM PUBLIC; ALTER DATABASE %[1]s ALLOW_CONNECTIONS true", name))
}

func (m *Migration) dropScratch(ctx context.Context) error {
	name, err := m.scratchName(ctx)
	if err != nil {
		return err
	}
	return m.target.run(ctx, "DROP DATABASE IF EXISTS "+name+" WITH (FORCE)")
}

// withDatabase returns a connection string for another database, whose name needs no quotes. The last value of a parameter counts.
func withDatabase(connString, name string) string {
	switch {
	case !isURL(connString):
		return connString + " dbname=" + name
	case strings.HasSuffix(connString, "?") || strings.HasSuffix(connString, "&"):
		return connString + "dbname=" + name
	case strings.Contains(connString, "?"):
		return connString + "&dbname=" + name
	}
	return connString + "?dbname=" + name
}
