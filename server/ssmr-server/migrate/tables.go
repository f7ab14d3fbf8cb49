package migrate

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"
)

// table is a table of the source or the target. Only listTables returns partitioned ones.
type table struct {
	OID         uint32
	Label       string // as in the name of its object, such as "TABLE public.users"
	Name        string // qualified and quoted
	Partitioned bool
	IsPartition bool
	Rows        int64    // estimate
	References  []uint32 // the tables that its foreign keys reference
	Inherits    uint32   // the table of which it is a partition or a child, or 0

	// ancestors has the labels of the tables of which it is a partition or a child, with the nearest first.
	ancestors []string
	// columns omits generated columns, which the target computes itself.
	columns []column
	// keyed is true if the columns with IsKey identify a row, and the source sends them with each change.
	keyed bool
	// copiedAt is the LSN of the snapshot that the table was copied from, or 0.
	copiedAt pglogrepl.LSN
}

type column struct {
	Table     uint32
	Name      string
	Quoted    string
	Type      string
	TypeOID   uint32
	Modifier  int32
	Equals    string // the operator
	Generated bool
	Identity  bool // GENERATED ALWAYS, so UPDATE cannot assign it
	IsKey     bool
}

// isUserRelation is the condition that pg_class c, in pg_namespace n, was created by a user.
const isUserRelation = `n.nspname !~ '^pg_' AND n.nspname NOT IN ('information_schema', 'ssmr', 'ssmr_migration')
	AND c.oid NOT IN (SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'e')`

const tablesQuery = `SELECT c.oid, 'TABLE ' || nspname || '.' || relname, format('%I.%I', nspname, relname), relkind = 'p', relispartition, reltuples::bigint,
	ARRAY(SELECT confrelid FROM pg_constraint WHERE conrelid = c.oid AND contype = 'f'),
	coalesce((SELECT inhparent FROM pg_inherits WHERE inhrelid = c.oid ORDER BY inhseqno LIMIT 1), 0::oid)
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p') AND ` + isUserRelation + ` ORDER BY 2`

// isIdentityIndex is the condition that pg_index i identifies the rows of pg_class c in a stream of changes.
const isIdentityIndex = `i.indrelid = c.oid AND indimmediate AND CASE relreplident WHEN 'i' THEN indisreplident ELSE indisprimary END`

// columnsQuery describes the columns of the tables in $1. The operators of an extension's type are in the type's schema.
const columnsQuery = `SELECT c.oid, attname::text, quote_ident(attname), format_type(atttypid, atttypmod), atttypid, atttypmod,
	CASE WHEN typtype = 'b' AND typcategory <> 'A' AND typnamespace <> 'pg_catalog'::regnamespace THEN format('OPERATOR(%s.=)', typnamespace::regnamespace) ELSE '=' END,
	attgenerated <> '', attidentity = 'a', coalesce(attnum = ANY ((indkey::int2[])[0:indnkeyatts - 1]), false)
FROM pg_class c JOIN pg_attribute ON attrelid = c.oid JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_index i ON ` + isIdentityIndex + `
WHERE c.oid = ANY ($1) AND attnum > 0 AND NOT attisdropped ORDER BY c.oid, attnum`

// loadTables returns the tables of a database that can hold rows, unless they or their ancestors are skipped. Unless
// foreign keys form a cycle, a table follows those that it references.
func (m *Migration) loadTables(ctx context.Context, d *database) ([]*table, error) {
	tables, err := d.listTables(ctx)
	if err != nil {
		return nil, err
	}
	return m.describeTables(ctx, d, tables)
}

// describeTables is like loadTables, for a result of listTables.
func (m *Migration) describeTables(ctx context.Context, d *database, tables []table) ([]*table, error) {
	byOID, oids := make(map[uint32]*table), []uint32{}
	for i, t := range tables {
		if !t.Partitioned && !m.skipTable(t) {
			byOID[t.OID], oids = &tables[i], append(oids, t.OID)
		}
	}
	columns, err := queryStructs[column](ctx, d, columnsQuery, oids)
	if err != nil {
		return nil, fmt.Errorf("could not list the columns of %s: %w", d.label, err)
	}
	generatedKeys := make(map[uint32]bool)
	for _, c := range columns {
		t := byOID[c.Table]
		if !c.Generated {
			t.columns = append(t.columns, c)
		} else if c.IsKey {
			generatedKeys[c.Table] = true
		}
		t.keyed = (t.keyed || c.IsKey) && !generatedKeys[c.Table]
	}
	var sorted []*table
	var visit func(oids []uint32)
	visit = func(oids []uint32) {
		for _, oid := range oids {
			if t := byOID[oid]; t != nil {
				delete(byOID, oid)
				visit(t.References)
				sorted = append(sorted, t)
			}
		}
	}
	visit(oids)
	return sorted, nil
}

// listTables returns all tables of the database, without their columns.
func (d *database) listTables(ctx context.Context) ([]table, error) {
	tables, err := queryStructs[table](ctx, d, tablesQuery)
	if err != nil {
		return nil, fmt.Errorf("could not list the tables of %s: %w", d.label, err)
	}
	setAncestors(tables)
	return tables, nil
}

// setAncestors sets the ancestors of each table.
func setAncestors(tables []table) {
	byOID := make(map[uint32]*table)
	for i := range tables {
		byOID[tables[i].OID] = &tables[i]
	}
	for _, t := range byOID {
		for above := byOID[t.Inherits]; above != nil; above = byOID[above.Inherits] {
			t.ancestors = append(t.ancestors, above.Label)
		}
	}
}

// tableOIDs returns the OIDs of m.tables. The result is never nil, which a query would receive as NULL.
func (m *Migration) tableOIDs() []uint32 {
	oids := []uint32{}
	for _, t := range m.tables {
		oids = append(oids, t.OID)
	}
	return oids
}

// readRows passes each row of t to w, in the text format of COPY. It omits the rows of t's children. It copies the table
// and never a query, because PostgreSQL's planner would run the functions of indexes and statistics, and would accept a
// view in place of the table.
func (d *database) readRows(ctx context.Context, t *table, columns []column, w io.Writer) error {
	selected := table{Name: t.Name, columns: columns}
	_, err := d.PgConn().CopyTo(ctx, w, "COPY "+selected.withColumns()+" TO STDOUT")
	return err
}

// needs reports whether the target's table lacks the changes of a transaction, and will not get them from a later copy. t is nil
// if the source has dropped the table.
func (t *table) needs(commit pglogrepl.LSN) bool {
	return t != nil && t.copiedAt != 0 && commit >= t.copiedAt
}

// only returns the table's name for a statement that must not reach its children.
func (t *table) only() string { return "ONLY " + t.Name }

// columnList returns the quoted names of the columns, separated by commas.
func (t *table) columnList() string {
	return joinMapped(t.columns, func(c column) string { return c.Quoted })
}

// withColumns returns the table and its columns, for COPY or INSERT.
func (t *table) withColumns() string {
	if len(t.columns) == 0 {
		return t.Name
	}
	return t.Name + " (" + t.columnList() + ")"
}

// matches reports whether a stream's description of the table agrees with t.
func (t *table) matches(r *pglogrepl.RelationMessage) bool {
	return t.Label == "TABLE "+r.Namespace+"."+r.RelationName &&
		slices.EqualFunc(t.columns, r.Columns, func(c column, sent *pglogrepl.RelationMessageColumn) bool {
			return c.Name == sent.Name && c.TypeOID == sent.DataType && c.Modifier == sent.TypeModifier
		})
}

func joinMapped[T any](items []T, text func(T) string) string {
	parts := make([]string, len(items))
	for i, item := range items {
		parts[i] = text(item)
	}
	return strings.Join(parts, ", ")
}

// publish replaces the migration's publication in d with one for the given tables.
func publish(ctx context.Context, d *database, tables []*table) error {
	if err := d.write(ctx, "DROP PUBLICATION IF EXISTS "+ownName); err != nil {
		return err
	}
	sql := "CREATE PUBLICATION " + ownName
	if len(tables) > 0 {
		sql += " FOR TABLE " + joinMapped(tables, (*table).only)
	}
	if err := d.write(ctx, sql); err != nil {
		return fmt.Errorf("could not create a publication in %s: %w", d.label, err)
	}
	return nil
}

// unpublished returns those of the database's tables that the migration's publication lacks. A table that was dropped and
// created again looks unchanged in a dump, but its changes are no longer in the stream.
func (d *database) unpublished(ctx context.Context, tables []*table) ([]*table, error) {
	published, err := queryList[uint32](ctx, d, "SELECT prrelid FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid WHERE pubname = $1", ownName)
	return slices.DeleteFunc(slices.Clone(tables), func(t *table) bool { return slices.Contains(published, t.OID) }), err
}
