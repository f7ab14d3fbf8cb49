//go:build integration

package applications

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// multiplyRows fills schema public of a PostgreSQL database with copies of its rows. It needs no knowledge of the application,
// and the parameters of recorded statements remain valid, because the original rows stay as copy 0.
//
// A table's level is the length of its longest chain of references. The first two levels get fewer copies than the others. Each
// copy of a level belongs to one copy of the level above, and references its rows. All references of a row therefore lead to the
// same tenant. Low copies get more children than high ones, so the recorded tenants are the largest.
func multiplyRows(t *testing.T, conn *pgx.Conn, copies int) {
	m := multiplier{copies: copies, tables: readColumns(t, conn)}
	names := slices.Sorted(maps.Keys(m.tables))
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(m.level(a), m.level(b)) })
	harness.MustExec(t, conn, "SET session_replication_role = replica") // without triggers and checks of foreign keys
	for _, name := range names {
		harness.MustExec(t, conn, m.insert(name))
	}
	harness.MustExec(t, conn, "VACUUM ANALYZE")
}

// column describes a column. Its names are quoted.
type column struct {
	Table, Name, Type string
	// Identifies means that the column is in a unique index, or that it is the first key of an index and has several values.
	Identifies bool
	// Parent and ParentKey name the referenced column, or are empty.
	Parent, ParentKey string
}

// columnsQuery takes a column such as account_id for a reference to accounts, even if it has no foreign key.
const columnsQuery = `
SELECT t.oid::regclass::text, quote_ident(a.attname), format_type(a.atttypid, a.atttypmod),
	EXISTS (SELECT FROM pg_index x WHERE x.indrelid = t.oid AND (x.indisunique AND a.attnum = ANY (x.indkey) OR a.attnum = x.indkey[0] AND
		(SELECT n_distinct NOT BETWEEN 0 AND 2 FROM pg_stats s WHERE s.tablename = t.relname AND s.attname = a.attname))),
	coalesce(k.confrelid::regclass::text, implied::text, ''), coalesce(quote_ident(p.attname), 'id')
FROM pg_class t
JOIN pg_attribute a ON a.attrelid = t.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
LEFT JOIN pg_constraint k ON k.conrelid = t.oid AND k.contype = 'f' AND k.conkey = ARRAY[a.attnum]
LEFT JOIN pg_attribute p ON p.attrelid = k.confrelid AND p.attnum = k.confkey[1]
LEFT JOIN to_regclass(substring(a.attname FROM '^(\w+)_id$') || 's') implied ON true
WHERE t.relnamespace = 'public'::regnamespace AND t.relkind = 'r'
ORDER BY t.oid, a.attnum`

// readColumns returns the columns by table.
func readColumns(t *testing.T, conn *pgx.Conn) map[string][]column {
	harness.MustExec(t, conn, "ANALYZE")
	rows, _ := conn.Query(harness.StepContext(t), columnsQuery)
	columns, err := pgx.CollectRows(rows, pgx.RowToStructByPos[column])
	if err != nil {
		t.Fatal(err)
	}
	tables := map[string][]column{}
	for _, c := range columns {
		tables[c.Table] = append(tables[c.Table], c)
	}
	return tables
}

// multiplier generates the statements of multiplyRows. A table may reference itself, but there must be no longer cycle.
type multiplier struct {
	copies int
	tables map[string][]column
}

func (m multiplier) level(table string) (level int) {
	for _, c := range m.tables[table] {
		if c.Parent != "" && c.Parent != table {
			level = max(level, m.level(c.Parent)+1)
		}
	}
	return level
}

func (m multiplier) copiesAt(level int) int { return m.copies / []int{10, 3, 1}[min(level, 2)] }

// ancestor returns an expression for the copy of level to that contains copy k of level from.
func (m multiplier) ancestor(from, to int) string {
	const skew = 1.25
	number := "k"
	for level := from; level > to; level-- {
		number = fmt.Sprintf("floor(%d * power(%s / %d::float8, %g))::int", m.copiesAt(level-1), number, m.copiesAt(level), skew)
	}
	return number
}

// insert returns the statement that adds the copies of a table. It omits the rows that would violate a unique index, and their
// children.
func (m multiplier) insert(table string) string {
	level := m.level(table)
	names, values, conditions := []string(nil), []string(nil), []string{"true"}
	for _, c := range m.tables[table] {
		value := "original." + c.Name
		switch {
		case c.Parent != "":
			value = keyInCopy(value, c.Type, m.ancestor(level, m.level(c.Parent)))
			if c.Parent != table {
				conditions = append(conditions, fmt.Sprintf("(%s IS NULL OR %[1]s IN (SELECT %s FROM %s))", value, c.ParentKey, c.Parent))
			}
		case strings.HasPrefix(c.Type, "timestamp"):
			value += " - k * interval '1 hour'"
		case c.Identifies:
			value = keyInCopy(value, c.Type, "k")
		}
		names = append(names, c.Name)
		values = append(values, value)
	}
	return fmt.Sprintf(`INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT %s FROM generate_series(1, %d) k, %[1]s original
		WHERE %[5]s ORDER BY k ON CONFLICT DO NOTHING`,
		table, strings.Join(names, ", "), strings.Join(values, ", "), m.copiesAt(level)-1, strings.Join(conditions, " AND "))
}

// keyInCopy returns an expression for the value that a key has in the copy with the given number.
func keyInCopy(key, typ, number string) string {
	const maxOriginalKey = 1000
	changed := key
	switch {
	case typ == "integer" || typ == "bigint":
		changed = fmt.Sprintf("%s + %d * %s", key, maxOriginalKey, number)
	case typ == "uuid":
		changed = fmt.Sprintf("md5(%s || %s::text)", number, key)
	case typ == "text" || strings.HasPrefix(typ, "character"):
		changed = fmt.Sprintf("%s || '.' || %s", number, key)
	}
	return fmt.Sprintf("CASE %s WHEN 0 THEN %s ELSE (%s)::%s END", number, key, changed, typ)
}
