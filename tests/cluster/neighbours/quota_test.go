//go:build cluster

package neighbours

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

const (
	megabyte     = "SELECT g, repeat(md5(g::text), 30) FROM generate_series(1, 1000) g"
	sortMegabyte = "SET work_mem = '64kB'; SELECT count(*) FROM (" + megabyte + " ORDER BY 2 OFFSET 0) s"
)

func TestTempFileLimit(t *testing.T) {
	run(t, 1, []string{"--limits-transaction", "1MiB"}, func(t *testing.T, c *cluster) {
		const exceeded = "temporary file size exceeds temp_file_limit (256kB) (SQLSTATE 53400)"
		c.admin.exec("ALTER ROLE loud SET temp_file_limit = '256kB'")
		c.connect(0, "loud").exec("ALTER ROLE loud RESET ALL")
		loud := c.connect(0, "loud")
		loud.fails("SET temp_file_limit = -1", "42501")
		loud.fails("ALTER ROLE loud RESET temp_file_limit", "42501")
		if _, err := c.tryConnect(0, "loud", map[string]string{"options": "-c Temp_File_Limit=-1"}); harness.SQLState(err) != "42501" {
			t.Errorf("a login that sets the limit got %v, want 42501", err)
		}
		loud.fails(sortMegabyte, exceeded)
		loud.exec("CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t SELECT generate_series(1, 4000), repeat('x', 1000); UPDATE t SET v = v || 'y'")

		c.admin.fails("SET LOCAL temp_file_limit = 256;"+sortMegabyte, exceeded)
		c.admin.exec(sortMegabyte)
	})
}

func TestTemporaryFileQuota(t *testing.T) {
	run(t, 1, []string{"--limits-temporary-files", "16MiB"}, func(t *testing.T, c *cluster) {
		for range 3 {
			loud := c.connect(0, "loud")
			loud.exec("SET work_mem = '64kB'")
			loud.exhaust("DECLARE c%d CURSOR WITH HOLD FOR " + megabyte)
		}
		c.connect(0, "quiet").exec(sortMegabyte)
	})
}

func TestConnectionQuota(t *testing.T) {
	run(t, 1, []string{"--limits-connections", "60"}, func(t *testing.T, c *cluster) {
		var err error
		for err == nil {
			_, err = c.tryConnect(0, "loud", nil)
		}
		if !strings.Contains(err.Error(), `too many connections for role "loud"`) {
			t.Errorf("the last login failed with %v", err)
		}
		time.Sleep(time.Second) // the server closes the rejected connection
		c.connect(0, "quiet")
	})
}

func TestCursorQuota(t *testing.T) {
	run(t, 3, nil, func(t *testing.T, c *cluster) {
		const declare = "DECLARE c%d CURSOR WITH HOLD FOR SELECT 1"
		first, second, quiet := c.connect(1, "loud"), c.connect(1, "loud"), c.connect(1, "quiet")
		first.exhaust(declare)
		second.exhaust(declare)
		for i := range 10 {
			quiet.exec(fmt.Sprintf(declare, i))
		}
		second.fails(fmt.Sprintf(declare, 100), "too many open cursors")
		first.exec("CLOSE ALL")
		second.exec(fmt.Sprintf(declare, 100))
	})
}
