// Package plans holds the schema of a blog with a shop and a job queue, and statements of the shapes that ORMs and job
// queues send. "go run ./tests/bench -only plans" compares their latency with PostgreSQL's. The test of this package
// compares their results and the number of rows that they read.
package plans

import (
	"context"
	_ "embed"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

var (
	//go:embed schema.sql
	schema string
	//go:embed statements.sql
	statements string
)

// Load creates, fills and analyzes the tables. The smaller tables get the given number of rows, which must be at least
// 5,000, and the others two or three times as many.
func Load(ctx context.Context, conn *pgconn.PgConn, rows int) error {
	for sql := range strings.SplitSeq(strings.ReplaceAll(schema, ":rows", strconv.Itoa(rows)), ";\n") {
		if _, err := conn.Exec(ctx, sql).ReadAll(); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

// Statement is one statement of the workload. Its result is deterministic, except for the order of the rows.
type Statement struct {
	Name string // the client that sends such statements, a slash, and the shape
	SQL  string
	// Args are the values of the parameters in text format; nil is NULL. A statement without parameters should be sent
	// with the simple protocol, as clients do that inline their values.
	Args [][]byte
}

// Statements returns the statements. Some of them write, so each should run in a transaction that is rolled back.
func Statements() []Statement {
	var list []Statement
	for _, block := range strings.Split(statements, "\n-- name: ")[1:] {
		var s Statement
		s.Name, s.SQL, _ = strings.Cut(block, "\n")
		if rest, ok := strings.CutPrefix(s.SQL, "-- args: "); ok {
			var args string
			args, s.SQL, _ = strings.Cut(rest, "\n")
			for arg := range strings.SplitSeq(args, " | ") {
				if arg == "NULL" {
					s.Args = append(s.Args, nil)
				} else {
					s.Args = append(s.Args, []byte(arg))
				}
			}
		}
		s.SQL = strings.TrimSuffix(strings.TrimSpace(s.SQL), ";")
		list = append(list, s)
	}
	return list
}
