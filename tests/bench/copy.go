package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// copyRows is the number of rows that the COPY benchmark loads and dumps.
const copyRows = 1_000_000

// runCopy measures COPY FROM into an empty table and COPY TO from that table, with rows of about 100 bytes.
func runCopy(r *reporter, o options) {
	systems := []system{
		startPostgres(r, o),
		startCluster(r, o, ""),
	}
	prepare(r, systems[1:]) // moves leadership to the client's node, to match PostgreSQL's primary
	var data bytes.Buffer
	payload := strings.Repeat("x", 76)
	for i := range copyRows {
		fmt.Fprintf(&data, "%07d\t%07d\t%s\n", i, copyRows-i, payload)
	}
	var best [2][len(copySteps)]time.Duration
	for round := range o.rounds {
		for i, s := range systems {
			took, err := copyInAndOut(s, data.Bytes())
			if err != nil {
				r.Fatalf("%s: %v", s.name, err)
			}
			for step, d := range took {
				if round == 0 || d < best[i][step] {
					best[i][step] = d
				}
			}
		}
	}
	fmt.Printf("# COPY of %d rows of about 100 bytes, %d servers each, best of %d\n", copyRows, o.nodes, o.rounds)
	fmt.Printf("%-9s %12s %12s %8s\n", "", "postgres ms", "ssmr ms", "ratio")
	for step, name := range copySteps {
		postgres, ssmr := best[0][step], best[1][step]
		fmt.Printf("%-9s %12.0f %12.0f %8.2f\n", name, ms(postgres), ms(ssmr), float64(postgres)/float64(ssmr))
	}
}

// copySteps names the measurements. COPY TO is measured twice, because right after COPY FROM the partitions are
// still applying the bulk load.
var copySteps = [...]string{"in", "out", "out later"}

// copyInAndOut copies data into a new table. It then copies all rows out twice: immediately, and again once the
// rows can be read by key.
func copyInAndOut(s system, data []byte) (took [len(copySteps)]time.Duration, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	conn, err := pgconn.Connect(ctx, s.dsn())
	if err != nil {
		return took, err
	}
	defer conn.Close(context.Background())
	for _, sql := range []string{"DROP TABLE IF EXISTS bench_copy", "CREATE TABLE bench_copy (id bigint PRIMARY KEY, n bigint NOT NULL, payload text NOT NULL)"} {
		if _, err := conn.Exec(ctx, sql).ReadAll(); err != nil {
			return took, err
		}
	}
	begun := time.Now()
	if _, err = conn.CopyFrom(ctx, bytes.NewReader(data), "COPY bench_copy FROM STDIN"); err != nil {
		return took, err
	}
	took[0] = time.Since(begun)
	if took[1], err = copyOut(ctx, conn); err != nil {
		return took, err
	}
	for id := range 64 { // enough keys to reach every partition
		if _, err := conn.Exec(ctx, fmt.Sprintf("SELECT n FROM bench_copy WHERE id = %d", id)).ReadAll(); err != nil {
			return took, err
		}
	}
	took[2], err = copyOut(ctx, conn)
	return took, err
}

func copyOut(ctx context.Context, conn *pgconn.PgConn) (time.Duration, error) {
	begun := time.Now()
	tag, err := conn.CopyTo(ctx, io.Discard, "COPY bench_copy TO STDOUT")
	if err == nil && tag.RowsAffected() != copyRows {
		err = fmt.Errorf("COPY TO returned %d rows", tag.RowsAffected())
	}
	return time.Since(begun), err
}
