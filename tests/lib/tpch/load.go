package tpch

import (
	"bufio"
	"bytes"
	"context"
	_ "embed" // the schema and the queries
	"fmt"
	"io"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

//go:embed schema.sql
var schema string

//go:embed queries.sql
var queries string

// Queries returns the 22 queries in order. They depend on the data set only because query 11 divides its threshold
// by the scale factor.
func (d Data) Queries() []string {
	var out []string
	for text := range strings.SplitSeq(strings.ReplaceAll(queries, ":scale", fmt.Sprint(d.Scale)), ";\n") {
		var lines []string
		for line := range strings.Lines(text) {
			if !strings.HasPrefix(line, "--") {
				lines = append(lines, line)
			}
		}
		if q := strings.TrimSpace(strings.Join(lines, "")); q != "" {
			out = append(out, q)
		}
	}
	return out
}

// Load creates, fills and analyzes the tables.
func Load(ctx context.Context, conn *pgconn.PgConn, d Data) error {
	if _, err := conn.Exec(ctx, schema).ReadAll(); err != nil {
		return fmt.Errorf("creating the tables: %w", err)
	}
	for _, table := range Tables {
		if err := copyTable(ctx, conn, d, table); err != nil {
			return fmt.Errorf("filling %s: %w", table, err)
		}
	}
	if _, err := conn.Exec(ctx, "ANALYZE").ReadAll(); err != nil {
		return fmt.Errorf("ANALYZE: %w", err)
	}
	return nil
}

// copyBytes is the approximate size of one COPY. Each COPY is a transaction, and the tables at scale 1 are too
// large for a single transaction.
const copyBytes = 16 << 20

func copyTable(ctx context.Context, conn *pgconn.PgConn, d Data, table string) error {
	rows, to := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		to.CloseWithError(d.Write(to, table))
	}()
	defer func() {
		rows.Close()
		<-written
	}()
	var piece bytes.Buffer
	lines := bufio.NewReader(rows)
	for ended := false; !ended; {
		line, err := lines.ReadSlice('\n')
		if ended = err == io.EOF; err != nil && !ended {
			return err
		}
		if piece.Write(line); ended || piece.Len() >= copyBytes {
			if _, err := conn.CopyFrom(ctx, &piece, "COPY "+table+" FROM STDIN"); err != nil {
				return err
			}
		}
	}
	return nil
}
