package migrate

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"
)

// table is an ordinary or partitioned table.
type table struct {
	OID         uint32
	Label       string // as in the name of its object, such as "TABLE public.users"
	Name        string // qualified and quoted
	Partitioned bool
	Rows        int64    // estimate
	Parents     []uint32 // the tables that its foreign keys reference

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

const tablesQuery = `SELECT c.oid, 'TABLE ' || nspname || '.' || relname, format('%I.%I', nspname, relname), relkind = 'p', reltuples::bigint,
	ARRAY(SELECT confrelid FROM pg_constraint WHERE conrelid = c.oid AND contype = 'f')
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p') AND NOT relispartition AND ` + isUserRelation + ` ORDER BY 2`

// isIdentityIndex is the condition that pg_index i identifies the rows of pg_class c in a stream of changes.
const isIdentityIndex = `i.indrelid = c.oid AND indimmediate AND CASE relreplident WHEN 'i' THEN indisreplident ELSE indisprimary END`

const columnsQuery = `SELECT c.oid, attname::text, quote_ident(attname), format_type(atttypid, atttypmod), atttypid, atttypmod,
	CASE WHEN typname IN ('citext', 'hstore', 'ltree', 'vector', 'halfvec') AND typtype = 'b' THEN format('OPERATOR(%s.=)', typnamespace::regnamespace) ELSE '=' END,
	attgenerated <> '', attidentity = 'a', coalesce(attnum = ANY ((indkey::int2[])[0:indnkeyatts - 1]), false)
FROM pg_class c JOIN pg_attribute ON attrelid = c.oid JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_index i ON ` + isIdentityIndex + `
WHERE c.oid = ANY ($1) AND attnum > 0 AND NOT attisdropped ORDER BY c.oid, attnum`

// loadTables returns the tables of a database that are not skipped. Unless foreign keys form a cycle, a table follows
// those that it references.
func (m *Migration) loadTables(ctx context.Context, d *database) ([]*table, error) {
	tables, err := queryStructs[table](ctx, d, tablesQuery)
	if err != nil {
		return nil, fmt.Errorf("could not list the tables of %s: %w", d.label, err)
	}
	byOID, oids := make(map[uint32]*table), []uint32{}
	for i, t := range tables {
		if !m.skip(t.Label) {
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
				visit(t.Parents)
				sorted = append(sorted, t)
			}
		}
	}
	visit(oids)
	return sorted, nil
}

// readRows passes each row of t to w, in the text format of COPY. It copies tables and never a query, because
// PostgreSQL's planner would run the functions of indexes and statistics, and would accept a view in place of the table.
func (d *database) readRows(ctx context.Context, t *table, columns []column, w io.Writer) (err error) {
	names := []string{t.Name}
	if t.Partitioned {
		names, err = queryList[string](ctx, d, "SELECT relid::text FROM pg_partition_tree($1::oid) JOIN pg_class c ON c.oid = relid WHERE relkind = 'r'", t.OID)
		if err != nil {
			return err
		}
	}
	for _, name := range names {
		leaf := table{Name: name, columns: columns}
		if _, err := d.PgConn().CopyTo(ctx, w, "COPY "+leaf.withColumns()+" TO STDOUT"); err != nil {
			return err
		}
	}
	return nil
}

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
		sql += " FOR TABLE " + joinMapped(tables, func(t *table) string { return t.Name })
	}
	if slices.ContainsFunc(tables, func(t *table) bool { return t.Partitioned }) {
		sql += " WITH (publish_via_partition_root = true)"
	}
	if err := d.write(ctx, sql); err != nil {
		return fmt.Errorf("could not create a publication in %s: %w", d.label, err)
	}
	return nil
}
