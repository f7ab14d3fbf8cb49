package harness

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// RowsRead executes a statement on ssmr with EXPLAIN ANALYZE, and returns the number of rows that it scanned. args are
// the values of its parameters in text format.
func RowsRead(ctx context.Context, conn *pgconn.PgConn, sql string, args [][]byte) (int, error) {
	plan := conn.ExecParams(ctx, "EXPLAIN ANALYZE "+sql, args, nil, nil, nil).Read()
	if plan.Err != nil {
		return 0, plan.Err
	}
	for _, row := range plan.Rows {
		if count, ok := strings.CutPrefix(string(row[0]), "Rows Scanned: "); ok {
			return strconv.Atoi(count)
		}
	}
	return 0, fmt.Errorf("the plan has no line \"Rows Scanned\": %s", plan.Rows)
}

// PostgresRowsRead executes a statement on PostgreSQL, and returns the number of rows and index entries that its scans
// of schema public read. conn must be in a transaction block. The scans of parallel workers are not counted.
func PostgresRowsRead(ctx context.Context, conn *pgconn.PgConn, sql string, args [][]byte) (int, error) {
	total := func() (int, error) {
		const query = "SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM pg_class WHERE relnamespace = 'public'::regnamespace"
		result := conn.ExecParams(ctx, query, nil, nil, nil, nil).Read()
		if result.Err != nil {
			return 0, result.Err
		}
		return strconv.Atoi(string(result.Rows[0][0]))
	}
	before, err := total()
	if err != nil {
		return 0, err
	}
	if _, err := conn.ExecParams(ctx, sql, args, nil, nil, nil).Close(); err != nil {
		return 0, err
	}
	after, err := total()
	return after - before, err
}
