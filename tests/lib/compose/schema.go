package compose

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// Dialect is the kind of server for which a schema is written.
type Dialect int

const (
	// PostgreSQL omits the placement of tables.
	PostgreSQL Dialect = iota
	// SSMR places tables by tenant or by hash.
	SSMR
)

// Schema is a set of tables, views and functions with their rows. The seed chooses the rows, the indexes, the row
// security policies, some placements, and the tables that have statistics.
type Schema struct {
	seed     uint64
	name     string
	rows     map[string][]row // by table
	indexes  []string
	policies []string
	variants []string // changes of placements
	analyzed []string
}

// NewSchema returns the schema of a seed. Schemas of different seeds can exist in the same database.
func NewSchema(seed uint64) *Schema {
	r := random{rand.New(rand.NewPCG(seed, 0))}
	s := &Schema{seed: seed, name: fmt.Sprintf("compose_%d", seed), rows: map[string][]row{}}
	for _, t := range tables {
		if t.view != "" {
			continue
		}
		s.rows[t.name] = initialRows(r, t)
		for _, columns := range []string{"a", "b", "tenant, a", "s, id"} {
			if r.chance(35) {
				s.indexes = append(s.indexes, fmt.Sprintf("CREATE INDEX ON %s (%s)", t.name, columns))
			}
		}
		if t.secured {
			s.policies = append(s.policies, fmt.Sprintf("ALTER TABLE %s ENABLE ROW LEVEL SECURITY", t.name),
				fmt.Sprintf("CREATE POLICY visible ON %s USING (%s)", t.name, pick(r, policies[t.name]...)))
		}
		if t.variant != "" && r.chance(50) {
			s.variants = append(s.variants, fmt.Sprintf("ALTER TABLE %s SET (%s)", t.name, t.variant))
		}
		if t.large || r.chance(50) {
			s.analyzed = append(s.analyzed, t.name)
		}
	}
	return s
}

// Script returns the statements that create the schema. A superuser must run them.
func (s *Schema) Script(dialect Dialect) []string {
	var script []string
	add := func(format string, args ...any) { script = append(script, fmt.Sprintf(format, args...)) }
	for _, role := range []string{owner, kim, lee} {
		add("DO $$ BEGIN IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '%s') THEN CREATE ROLE %[1]s; END IF; END $$", role)
	}
	add("CREATE SCHEMA %s AUTHORIZATION %s", s.name, owner)
	script = append(script, s.sessionSettings()...)
	const columns = "id int, tenant int, a int, b int, s text, at timestamptz"
	add("CREATE TABLE %s (%s)", journalName, columns)
	for _, t := range tables {
		if t.view != "" {
			add("CREATE VIEW %s %s", t.name, t.view)
			continue
		}
		key := t.key
		if t.large {
			key = "id"
		}
		options := ""
		if dialect == SSMR && t.placement != "" {
			options = " WITH (" + strings.ReplaceAll(t.placement, "{schema}", s.name) + ")"
		}
		add("CREATE TABLE %s (%s, PRIMARY KEY (%s))%s%s", t.name, strings.Replace(columns, "tenant int", "tenant int NOT NULL", 1), key, t.clauses, options)
	}
	script = append(script, definitions...)
	if dialect == SSMR {
		script = append(script, s.variants...)
	}
	script = append(script, s.indexes...)
	script = append(script, s.policies...)
	for _, t := range tables {
		if t.view == "" {
			script = append(script, s.insertRows(t.name))
		}
	}
	add("DELETE FROM %s", journalName)
	add("GRANT USAGE ON SCHEMA %s TO PUBLIC", s.name)
	add("GRANT ALL ON ALL TABLES IN SCHEMA %s TO PUBLIC", s.name)
	add("ANALYZE %s", strings.Join(s.analyzed, ", "))
	return script
}

func (s *Schema) sessionSettings() []string {
	return []string{"SET search_path = " + s.name, "SET TimeZone = 'UTC'", asOwner}
}

// Create creates the schema, and the roles if they do not exist. The connection must be a superuser's.
func (s *Schema) Create(ctx context.Context, conn *pgconn.PgConn, dialect Dialect) error {
	if err := execute(ctx, conn, "RESET ROLE"); err != nil {
		return err
	}
	for _, statement := range s.Script(dialect) {
		if err := execute(ctx, conn, statement); err != nil {
			return err
		}
	}
	return execute(ctx, conn, "RESET ROLE")
}

// Drop removes the schema, but not the roles.
func (s *Schema) Drop(ctx context.Context, conn *pgconn.PgConn) error {
	return execute(ctx, conn, "RESET ROLE", "DROP SCHEMA "+s.name+" CASCADE")
}

// execute sends statements that must succeed, in one message.
func execute(ctx context.Context, conn *pgconn.PgConn, statements ...string) error {
	if len(statements) == 0 {
		return nil
	}
	text := strings.Join(statements, "; ")
	if err := conn.Exec(ctx, text).Close(); err != nil {
		return fmt.Errorf("%.300s: %w", text, err)
	}
	return nil
}
