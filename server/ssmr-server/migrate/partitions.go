package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Applications create and drop partitions routinely, so Run follows these changes. It replaces a table instead of altering it: it
// drops the target's table if there is one, creates the source's table if there is one, and copies the rows.

// errTablesChanged reports changes that Run can follow.
var errTablesChanged = errors.New("the source's tables have changed")

// tablesChanged returns errTablesChanged for the tables with the given labels. Only a cutover shows it to the user.
func tablesChanged(labels []string) error {
	return failf("%w: the target lacks the current state of %s\n"+
		"HINT: Repeat the command after \"ssmr-server migrate run\" has copied the changes.", errTablesChanged, strings.Join(labels, ", "))
}

// partsQuery returns each table, and the objects that are dropped with it, except its partitions.
const partsQuery = `WITH RECURSIVE part (label, class, id) AS (
	SELECT 'TABLE ' || nspname || '.' || relname, c.tableoid, c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
	WHERE relkind IN ('r', 'p') AND ` + isUserRelation + `
	UNION
	SELECT label, classid, objid FROM part JOIN pg_depend ON refclassid = class AND refobjid = id
	WHERE deptype IN ('a', 'i') AND NOT EXISTS (SELECT FROM pg_class c WHERE c.tableoid = classid AND c.oid = objid AND relkind IN ('r', 'p'))
) SELECT label, class, id FROM part ORDER BY 1`

// setTables sets the table of each object of a fresh dump that is a table or a part of one.
func (m *Migration) setTables(ctx context.Context, objects []object) error {
	parts, err := queryStructs[struct {
		Label      string
		Class, OID uint32
	}](ctx, m.source, partsQuery)
	labels := make(map[catalogID]string)
	for _, p := range parts {
		labels[catalogID{p.Class, p.OID}] = p.Label
	}
	for i, o := range objects {
		objects[i].table = labels[o.id]
	}
	return err
}

// schemaChange is a difference between the source's schema and the stored one, which Run can follow.
type schemaChange struct {
	objects []object // the source's current schema
	// replaced has the labels of the tables that differ. It is empty if the schemas are equal.
	replaced []string
	// inSource and inTarget list all tables, including the partitioned ones.
	inSource, inTarget []table
}

// findChange compares the source's schema with the stored one. It fails if Run cannot follow the difference.
func (m *Migration) findChange(ctx context.Context, stored []object) (c schemaChange, err error) {
	if c.objects, c.inSource, err = m.dumpWithTables(ctx); err != nil {
		return c, err
	}
	differences := compareObjects(stored, c.objects)
	if len(differences) == 0 {
		return c, nil
	}
	if c.inTarget, err = m.target.listTables(ctx); err != nil {
		return c, err
	}
	both := slices.Concat(c.inSource, c.inTarget)
	var others []string
	for _, d := range differences {
		isPartition := slices.ContainsFunc(both, func(t table) bool { return t.Label == d.table && t.IsPartition })
		isDropped := d.table != "" && findTable(c.inSource, d.table) == nil
		if isPartition || isDropped {
			c.replaced = append(c.replaced, d.table)
		} else {
			others = append(others, d.String())
		}
	}
	if len(others) > 0 {
		return c, failf("%w: %s\nHINT: Use \"ssmr-server migrate abort\" and start again. If no rows of a changed table have been written since, "+
			"you can instead undo the change and repeat the command.", errSchemaChanged, strings.Join(others, ", "))
	}
	for _, t := range both { // dropping a partitioned table drops its partitions
		if t.IsPartition && slices.ContainsFunc(t.ancestors, func(label string) bool { return slices.Contains(c.replaced, label) }) {
			c.replaced = append(c.replaced, t.Label)
		}
	}
	slices.Sort(c.replaced)
	c.replaced = slices.Compact(c.replaced)
	return c, nil
}

// dumpWithTables returns the source's objects and tables. It repeats the dump if a table was created or dropped during it,
// because the two results would not agree.
func (m *Migration) dumpWithTables(ctx context.Context) ([]object, []table, error) {
	before, err := m.source.listTables(ctx)
	if err != nil {
		return nil, nil, err
	}
	for {
		objects, failure := m.dumpSchema(ctx)
		after, err := m.source.listTables(ctx)
		if err != nil {
			return nil, nil, err
		}
		if slices.EqualFunc(before, after, func(a, b table) bool { return a.OID == b.OID && a.Inherits == b.Inherits }) {
			return objects, after, failure
		}
		before = after
	}
}

func findTable(tables []table, label string) *table {
	if i := slices.IndexFunc(tables, func(t table) bool { return t.Label == label }); i >= 0 {
		return &tables[i]
	}
	return nil
}

// followChange gives the target the source's current tables, and returns the objects that are then stored. It leaves the new tables
// empty and without a record in ssmr_migration.copies, so that copyRows copies them.
func (m *Migration) followChange(ctx context.Context) ([]object, error) {
	stored, c, err := m.loadSchema(ctx)
	if err != nil {
		return nil, err
	}
	if m.state.lsn != 0 { // without the slot, no copy can be brought up to date
		if err := m.checkSlot(ctx); err != nil {
			return nil, err
		}
	}
	unpublished, err := m.source.unpublished(ctx, m.tables)
	if err != nil {
		return nil, err
	}
	for _, t := range m.tables {
		if slices.Contains(c.replaced, t.Label) || slices.Contains(unpublished, t) {
			t.copiedAt = 0
		}
	}
	// The stream ignores the changes of these tables from now on. Forget their copies first, so that they are copied again even if
	// the command is killed and the source's change is undone.
	copied := []string{}
	for _, t := range m.tables {
		if t.copiedAt != 0 {
			copied = append(copied, t.Name)
		}
	}
	if err := m.target.run(ctx, "DELETE FROM ssmr_migration.copies WHERE name <> ALL ($1::text[])", copied); err != nil {
		return nil, err
	}
	if len(c.replaced) == 0 {
		return stored, nil
	}
	if err := m.checkReplacements(ctx, c); err != nil {
		return nil, err
	}
	// The source may have moved rows out of a default partition, or deleted those that referred to a dropped one.
	if m.state.lsn != 0 {
		marker, err := m.markSource(ctx)
		if err != nil {
			return nil, err
		}
		if err := m.follow(ctx, marker, nil); err != nil {
			return nil, err
		}
	}
	if err := m.replaceTables(ctx, c); err != nil {
		return nil, fmt.Errorf("could not follow the change of %s: %w", strings.Join(c.replaced, ", "), err)
	}
	for _, label := range c.replaced {
		verb := "replaced "
		if findTable(c.inSource, label) == nil {
			verb = "dropped "
		} else if findTable(c.inTarget, label) == nil {
			verb = "created "
		}
		m.observer.Log(verb + label + ", as in the source")
	}
	return c.objects, nil
}

// checkReplacements applies the checks of a new migration to the tables of c. Publishing a table without a replica identity, for
// example, would break the application's updates.
func (m *Migration) checkReplacements(ctx context.Context, c schemaChange) error {
	for _, t := range c.inSource {
		isAttachment := func(o object) bool { return o.table == t.Label && o.isAttachment() }
		if t.IsPartition && slices.Contains(c.replaced, t.Label) && !slices.ContainsFunc(c.objects, isAttachment) {
			return failf("%w: partition %s was created or altered\nDETAIL: The command can follow this change only if it has started with pg_dump 14 or later.\n"+
				"HINT: Undo the change and repeat the command, or use \"ssmr-server migrate abort\" and start again.", errSchemaChanged, t.Name)
		}
	}
	oids := []uint32{}
	for _, t := range m.tables {
		if slices.Contains(c.replaced, t.Label) {
			oids = append(oids, t.OID)
		}
	}
	ofTables, err := queryStructs[finding](ctx, m.source, tableChecks, oids)
	if err != nil {
		return err
	}
	ofCode, err := m.checkUntrustedCode(ctx, c.replacements())
	if err != nil {
		return err
	}
	findings := slices.DeleteFunc(append(ofTables, ofCode...), func(f finding) bool { return m.skip(f.Subject) })
	if failures := m.report(findings); failures > 0 {
		return failf("the source's new partitions have %s\nHINT: Correct them in the source, and repeat the command. It keeps the other tables.", count(failures, "error"))
	}
	return nil
}

// dueAttachmentsQuery returns the pairs of a parent in $1 and a child in $2 that can be attached, and are not yet.
const dueAttachmentsQuery = `SELECT parent, child FROM unnest($1::text[], $2::text[]) pair (parent, child)
JOIN pg_index p ON p.indexrelid = to_regclass(parent) JOIN pg_index c ON c.indexrelid = to_regclass(child)
JOIN pg_inherits ON inhrelid = c.indrelid AND inhparent = p.indrelid
WHERE c.indexrelid NOT IN (SELECT inhrelid FROM pg_inherits) ORDER BY 1, 2`

// attachIndexes attaches the indexes of partitions as in the source, wherever the target has both indexes and their tables are
// attached. A partition that is replaced later attaches its indexes along with itself.
func (m *Migration) attachIndexes(ctx context.Context) error {
	var parents, children []string
	err := m.source.QueryRow(ctx, `SELECT array_agg(format('%s.%I', p.relnamespace::regnamespace, p.relname)),
			array_agg(format('%s.%I', c.relnamespace::regnamespace, c.relname))
		FROM pg_inherits JOIN pg_class p ON p.oid = inhparent JOIN pg_class c ON c.oid = inhrelid WHERE p.relkind = 'I'`).Scan(&parents, &children)
	if err != nil {
		return err
	}
	pairs, err := queryStructs[struct{ Parent, Child string }](ctx, m.target, dueAttachmentsQuery, parents, children)
	if err != nil {
		return err
	}
	for _, pair := range pairs {
		if err := m.target.run(ctx, "ALTER INDEX "+pair.Parent+" ATTACH PARTITION "+pair.Child); err != nil {
			return fmt.Errorf("could not attach index %s: %w", pair.Child, err)
		}
	}
	return nil
}

// isAttachment reports whether o attaches a partition. Before version 14, pg_dump does that in the entry of the table.
func (o object) isAttachment() bool {
	return strings.HasPrefix(o.Name, "TABLE ATTACH ") && o.Name != o.table
}

// replacements returns the objects of the replaced tables, in the order of their creation. Unlike in a dump, a partition is attached
// after it has its indexes, because it would otherwise get a second copy of those that its parent has already. Its triggers follow,
// because their entries may refer to the inherited ones.
func (c schemaChange) replacements() []object {
	var objects, attachments []object
	for _, o := range c.objects {
		switch {
		case !slices.Contains(c.replaced, o.table):
		case o.isAttachment():
			attachments = append(attachments, o)
		default:
			objects = append(objects, o)
		}
	}
	at := slices.IndexFunc(objects, func(o object) bool { return strings.HasPrefix(o.Name, "TRIGGER ") })
	if at < 0 {
		at = len(objects)
	}
	return slices.Insert(objects, at, attachments...)
}

// replaceTables replaces the tables of c and the stored schema, in one transaction.
func (m *Migration) replaceTables(ctx context.Context, c schemaChange) error {
	if err := m.createRewritingIndexesEarly(ctx, c.objects); err != nil {
		return err
	}
	statements, dropped := []string{"BEGIN"}, []string{}
	for _, t := range c.inTarget {
		if !slices.Contains(c.replaced, t.Label) {
			continue
		}
		dropped = append(dropped, t.Name)
		if t.IsPartition && !slices.Contains(c.replaced, t.ancestors[0]) { // a foreign key may refer to the parent
			statements = append(statements, fmt.Sprintf("ALTER TABLE %s DETACH PARTITION %s", findTable(c.inTarget, t.ancestors[0]).Name, t.Name))
		}
	}
	if len(dropped) > 0 {
		statements = append(statements, "DROP TABLE "+strings.Join(dropped, ", "))
	}
	for _, t := range m.tables { // an interrupted copy may have left rows that belong in a new partition
		if t.copiedAt == 0 && t.IsPartition && !slices.Contains(c.replaced, t.Label) && findTable(c.inTarget, t.Label) != nil {
			statements = append(statements, m.emptyStatement(t))
		}
	}
	if err := m.target.run(ctx, strings.Join(statements, "; ")); err != nil {
		return err
	}
	restoreDefaults, err := m.target.suspendDefaultPrivileges(ctx)
	if err != nil {
		return err
	}
	for _, o := range c.replacements() {
		if m.state.phase == copying && o.Phase != creating {
			continue
		}
		if err := m.target.run(ctx, o.SQL); err != nil {
			return fmt.Errorf("could not create %s: %w", o.Name, err)
		}
	}
	if err := m.target.run(ctx, restoreDefaults); err != nil {
		return err
	}
	if err := m.target.run(ctx, "DELETE FROM ssmr_migration.objects WHERE phase NOT LIKE $1", string(after("%"))); err != nil {
		return err
	}
	if err := m.storeObjects(ctx, c.objects); err != nil {
		return err
	}
	return m.commit(ctx, m.state.position)
}
