//go:build cluster

package neighbours

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// The migration's node is so far away that the other sessions change the catalog during each of its calls.
func TestUnrelatedSchemaChangesStarveNoMigration(t *testing.T) {
	run(t, 3, []string{"--cluster-leadership", "stay"}, func(t *testing.T, c *cluster) {
		var leader string
		if err := c.admin.conn.QueryRow(t.Context(), "SELECT node FROM ssmr.nodes WHERE leads_oracle").Scan(&leader); err != nil {
			t.Fatal(err)
		}
		near := slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n.Name == leader })
		far := (near + 1) % 3
		migration := c.connect(far, "quiet")
		migration.exec("BEGIN; CREATE TABLE t0 (id int PRIMARY KEY)")
		var noise sync.WaitGroup
		defer noise.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		for _, other := range []struct{ role, kind string }{{"loud", "TEMP"}, {"loud", ""}, {"quiet", "TEMP"}, {"quiet", ""}} {
			s := c.connect(near, other.role)
			noise.Go(func() {
				for ctx.Err() == nil {
					if err := errors.Join(s.try("CREATE "+other.kind+" TABLE scratch (n int)"), s.try("INSERT INTO scratch VALUES (1); DROP TABLE scratch")); err != nil {
						t.Errorf("%v: %v", other, err)
						return
					}
				}
			})
		}
		for i := range 5 {
			migration.exec(fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY REFERENCES t%d, n int UNIQUE); INSERT INTO t%[2]d VALUES (1)", i+1, i))
		}
		stop()
		noise.Wait()

		// Unlike the earlier statements, these never wait for the distant node.
		ctx, stop = context.WithCancel(t.Context())
		defer stop()
		fast := c.connect(near, "loud")
		fast.exec("CREATE TEMP TABLE first ()")
		noise.Go(func() {
			for i := 0; ctx.Err() == nil && fast.try(fmt.Sprintf("CREATE TEMP TABLE t%d ()", i)) == nil; i++ {
				time.Sleep(10 * time.Millisecond)
			}
		})
		c.Network.Slow(c.Nodes[far].Name, leader, 50*time.Millisecond)
		migration.exec("COMMIT")
		stop()
		migration.await("SELECT count(*) FROM t0, t4", "1")
	})
}

func TestSchemaChangesConflictOnlyOverSharedObjects(t *testing.T) {
	run(t, 3, nil, func(t *testing.T, c *cluster) {
		own, same, other := c.connect(0, "quiet"), c.connect(1, "quiet"), c.connect(2, "loud")
		own.exec("CREATE TYPE mine AS ENUM ('a0'); CREATE TABLE kept (id int PRIMARY KEY)")
		for i, s := range []session{same, other} {
			s.exec("CREATE TYPE mood AS ENUM ('sad')")
			own.exec(fmt.Sprintf("BEGIN; CREATE TABLE t%d (id serial); ALTER TYPE mine RENAME VALUE 'a%[1]d' TO 'a%d'", i, i+1))
			for j, change := range []string{
				"ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'", "CREATE SCHEMA s", "CREATE TABLE s.u (id serial, m mood)", "CREATE DOMAIN d AS int",
				"ALTER TABLE s.u RENAME TO v", "GRANT SELECT ON s.v TO PUBLIC", "CREATE TEMP TABLE scratch ()", "DROP DOMAIN d",
			} {
				s.exec(change)
				own.exec(fmt.Sprintf("ALTER TABLE kept ADD c%d_%d int", i, j))
			}
			own.exec("COMMIT")
			s.exec("INSERT INTO s.v (m) VALUES ('blue'); CREATE DOMAIN d AS mood")
		}
		// A dependency in either direction keeps one of two changes from committing.
		for i, pair := range [][2]string{
			{"CREATE TABLE u%[1]d (n d%[1]d)", "DROP DOMAIN d%d"}, {"DROP DOMAIN d%d", "CREATE TABLE u%[1]d (n d%[1]d)"},
			{"CREATE TABLE s%d.u ()", "DROP SCHEMA s%d"}, {"DROP SCHEMA s%d", "CREATE TABLE s%d.u ()"},
		} {
			same.exec(fmt.Sprintf("CREATE DOMAIN d%d AS int; CREATE SCHEMA s%[1]d; SET lock_timeout = '2s'", i))
			own.exec("BEGIN;" + fmt.Sprintf(pair[0], i))
			if second, first := same.try(fmt.Sprintf(pair[1], i)), own.try("COMMIT"); (first == nil) == (second == nil) {
				t.Errorf("%v: got %v and %v, want one error", pair, first, second)
			}
		}
		own.exec("BEGIN; CREATE TABLE diary (m d DEFAULT 'blue')")
		same.exec("ALTER TYPE mood RENAME VALUE 'blue' TO 'sad'")
		own.exec("COMMIT") // the default follows the rename
		own.exec("INSERT INTO diary DEFAULT VALUES")
		own.await("SELECT m::text FROM diary", "sad")
		own.exec("DROP TABLE diary")
		for _, drop := range []string{"DROP DOMAIN x.inner_d CASCADE", "DROP SCHEMA x CASCADE", "DROP OWNED BY quiet CASCADE"} {
			own.exec(`CREATE SCHEMA IF NOT EXISTS x; CREATE DOMAIN x.inner_d AS int; CREATE DOMAIN outer_d AS x.inner_d;
				ALTER TABLE kept ADD a x.inner_d, ADD b outer_d; CREATE VIEW v AS SELECT 1::x.inner_d`)
			own.exec(drop)
		}
	})
}
