package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// backupBatchRows is the number of rows of about 200 bytes that one statement of the backup benchmark inserts.
const backupBatchRows = 50_000

// runBackup compares BACKUP and RESTORE on one node that is limited to 512 MiB with pg_dump and pg_restore, which use
// the compressed custom format.
func runBackup(r *reporter, o options) {
	o.nodes = 1
	postgres, dir := startPostgres(r, o), r.TempDir()
	node := harness.Start(r, 1, harness.Hash, "--limits-memory", "512MiB").Nodes[0]
	sql := func(dsn, text string) time.Duration {
		conn, err := pgconn.Connect(context.Background(), dsn)
		if err != nil {
			r.Fatal(err)
		}
		defer conn.Close(context.Background())
		begun := time.Now()
		if _, err := conn.Exec(context.Background(), text).ReadAll(); err != nil {
			r.Fatalf("%s: %v", text, err)
		}
		return time.Since(begun)
	}
	run := func(name string, args ...string) time.Duration {
		begun := time.Now()
		if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
			r.Fatalf("%s: %v\n%s", name, err, out)
		}
		return time.Since(begun)
	}
	rows := o.backupMegabytes * 5000
	for _, dsn := range []string{postgres.dsn(), node.DSN()} {
		sql(dsn, "CREATE TABLE bench_backup (id bigint PRIMARY KEY, n bigint NOT NULL, payload text NOT NULL)")
		for first := 1; first <= rows; first += backupBatchRows {
			sql(dsn, fmt.Sprintf("INSERT INTO bench_backup SELECT i, i %% 1000, md5(i::text) || repeat(md5((i %% 1000)::text), 5) FROM generate_series(%d, %d) i",
				first, min(first+backupBatchRows-1, rows)))
		}
	}

	archive, restored := filepath.Join(dir, "dump"), postgres
	restored.database = "restored"
	sql(postgres.dsn(), "CREATE DATABASE restored")
	report := func(name string, postgres, ssmr time.Duration) {
		fmt.Printf("%-9s %12.0f %12.0f %8.2f\n", name, ms(postgres), ms(ssmr), float64(postgres)/float64(ssmr))
	}
	fmt.Printf("# backup and restore of %d rows of about 200 bytes, one server each\n", rows)
	fmt.Printf("%-9s %12s %12s %8s\n", "", "postgres ms", "ssmr ms", "ratio")
	report("backup", run("pg_dump", "--format=custom", "--file", archive, "--dbname", postgres.dsn()), sql(node.DSN(), "BACKUP TO 'file://"+dir+"'"))
	report("restore", run("pg_restore", "--dbname", restored.dsn(), archive), sql(node.DSN(), "RESTORE DATABASE postgres AS restored FROM 'file://"+dir+"'"))
	fmt.Printf("peak memory of ssmr: %d MiB\n", node.PeakMemory()>>20)
}
