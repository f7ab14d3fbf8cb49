//go:build cluster

package deployment

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestGrowingClusterSpreadsTenants follows the tutorial on "ssmr-server demo --grow". The demo's application never retries, and
// prints any error, wrong result or lost write.
func TestGrowingClusterSpreadsTenants(t *testing.T) {
	d := startDemo(t, "--grow", "--rate", "40")
	dsn := regexp.MustCompile(`psql "(.*)"`).FindStringSubmatch(d.await("press Enter"))[1]
	conn, err := pgx.Connect(harness.StepContext(t), dsn)
	check(t, err)
	defer conn.Close(t.Context())
	await := func(condition string) {
		t.Helper()
		poll.NoError(t, condition, func() error {
			var holds bool
			if err := conn.QueryRow(harness.StepContext(t), "SELECT "+condition).Scan(&holds); err != nil || !holds {
				return fmt.Errorf("got %t, %v\n%s", holds, err, d.output())
			}
			return nil
		})
	}
	harness.MustExec(t, conn, `CREATE TABLE chosen (company_id bigint PRIMARY KEY REFERENCES company) WITH (placement = 'auto');
		ALTER TABLE chosen OWNER TO tracker`)
	await("count(DISTINCT _partition) = 1 FROM task")

	_, err = fmt.Fprintln(d.input)
	check(t, err)
	for n := 2; n <= 6; n++ {
		d.await(fmt.Sprintf("n%d has joined", n))
	}
	d.await("The server has spread the tables company, project, task.")
	for n := 2; n <= 6; n++ {
		await(fmt.Sprint("count(DISTINCT p.leader) >= ", n, " FROM company c JOIN ssmr.partitions p ON p.partition = c._partition"))
	}
	d.await("The companies are on all 6 nodes")
	await(`count(*) = (SELECT sum(last_task) FROM project) FROM task t JOIN project p ON p.id = t.project_id + 0
		JOIN company c ON c.id = p.company_id + 0 WHERE t._partition = c._partition AND p._partition = c._partition`)
	await("string_agg(relname, ',') = 'chosen' FROM pg_class WHERE reloptions IS NOT NULL") // a dump omits the server's choice

	tutorial, err := os.ReadFile("../../../docs/getting-started.md")
	check(t, err)
	for _, block := range regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllSubmatch(tutorial, -1) {
		for sql := range strings.SplitSeq(strings.TrimSpace(string(block[1])), ";\n") {
			harness.MustExec(t, conn, sql)
		}
	}
	d.interrupt()
	if out := d.output(); strings.Contains(out, "failed") || !strings.Contains(out, "got 0 errors") {
		t.Errorf("the application has seen an error:\n%s", out)
	}
}
