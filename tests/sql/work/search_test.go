//go:build integration

package work

import (
	_ "embed"
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

//go:embed testdata/search.sql
var searchSchema string

// searches are the statements that applications send for hstore, ltree and ranges. PostgreSQL answers each from an index.
var searches = []string{
	"SELECT id FROM product WHERE attrs @> 'sku => s77'",
	"SELECT id FROM product WHERE attrs @> 'color => c1, sku => s71'",
	"SELECT id FROM product WHERE attrs @> hstore('sku', 's77')",
	"SELECT id FROM product WHERE attrs ? 'rare7'",
	"SELECT id FROM product WHERE attrs ?| ARRAY['rare7', 'rare8']",
	"SELECT id FROM product WHERE attrs ?& ARRAY['rare7', 'color']",
	"SELECT id FROM product WHERE attrs -> 'sku' = 's77'",
	"SELECT id FROM product WHERE attrs ? 'rare7' OR attrs @> 'sku => s77'",
	"SELECT id FROM product WHERE attrs ? 'rare7' ORDER BY id LIMIT 5",
	"UPDATE product SET attrs = attrs || 'sold => yes' WHERE attrs @> 'sku => s77'",

	"SELECT id FROM node WHERE path <@ 'top.a7.b3'",
	"SELECT id FROM node WHERE path @> 'top.a7.b3.n307'",
	"SELECT id FROM node WHERE path = 'top.a7.b3.n307'",
	"SELECT id FROM node WHERE path ~ 'top.a7.b3.*{1}'",
	"SELECT id FROM node WHERE path ~ 'top.a7|a8.b3.*'",
	"SELECT id FROM node WHERE path ~ '*.n307'",
	"SELECT id FROM node WHERE path ? ARRAY['top.a7.b3.*', 'top.a8.b3.*']::lquery[]",
	"SELECT id FROM node WHERE path @ 'n307 & b3'",
	"SELECT id FROM node WHERE path <@ ANY (ARRAY['top.a7.b3', 'top.a8.b3']::ltree[])",
	"SELECT id FROM node WHERE path <@ (SELECT subpath(path, 0, 3) FROM node WHERE id = 307)",
	"SELECT id FROM node WHERE path <@ 'top.a7' AND nlevel(path) = 4 ORDER BY path LIMIT 10",
	"SELECT c.id FROM node p JOIN node c ON c.path <@ subpath(p.path, 0, 3) WHERE p.id = 307",
	"SELECT p.id, (SELECT count(*) FROM node c WHERE c.path <@ p.path) FROM node p WHERE p.id < 5",
	"SELECT id FROM node WHERE path > 'top.a7.b3' ORDER BY path LIMIT 10",
	"UPDATE node SET path = 'top.moved' || subpath(path, 2) WHERE path <@ 'top.a7.b3'",

	"SELECT id FROM booking WHERE during @> timestamptz '2020-03-01 10:30+00'",
	"SELECT id FROM booking WHERE during && '[2020-03-01, 2020-03-02)'",
	"SELECT id FROM booking WHERE during <@ '[2020-03-01, 2020-03-02)'",
	"SELECT id FROM booking WHERE during -|- '[2020-03-01, 2020-03-02)'",
	"SELECT id FROM booking WHERE during && '{[2020-03-01, 2020-03-02), [2020-03-03, 2020-03-04)}'::tstzmultirange",
	"SELECT id FROM booking WHERE during && tstzrange('2022-04-10', NULL)",
	"SELECT id FROM booking WHERE during && '[2022-04-10, 9999-12-31)'",
	"SELECT id FROM booking WHERE during <@ '(-infinity, 2020-01-03)'",
	"SELECT id FROM booking WHERE during @> now()",
	"SELECT id FROM booking WHERE during << '[2020-01-03,)'",
	"SELECT id FROM booking WHERE during >> '(,2022-04-10)'",
	"SELECT id FROM booking WHERE room = 7 AND during && '[2020-03-01, 2020-04-01)'",
	"SELECT id FROM booking WHERE room = 7",
	"SELECT b.id FROM booking a JOIN booking b ON b.during && a.during WHERE a.id < 5",
	"SELECT r FROM generate_series(1, 5) r WHERE NOT EXISTS (SELECT FROM booking WHERE room = r AND during && '[2020-03-01, 2020-03-02)')",
	"SELECT id FROM block WHERE addresses @> 777777::bigint",
	"SELECT id FROM block WHERE free @> 777001",
	"SELECT id FROM block WHERE free && int4range(777000, 778000)",
	"SELECT b.id FROM product p JOIN block b ON b.addresses @> p.id * 1000::bigint WHERE p.id < 10",

	// The checks of exclusion constraints
	"INSERT INTO booking VALUES (0, 7, '[2030-01-01, 2030-01-02)')",
	"INSERT INTO booking SELECT -g, g, '[2030-01-01, 2030-01-02)' FROM generate_series(1, 20) g",
	"INSERT INTO booking VALUES (0, 7, '[2020-03-01, 2020-04-01)') ON CONFLICT DO NOTHING",
	"UPDATE booking SET during = tstzrange(lower(during), upper(during) + '1 minute') WHERE id = 777",
	"INSERT INTO block VALUES (0, '[777060, 777070)', '{}')",
	"INSERT INTO block VALUES (0, '[9000000,)', '{}')",
}

// TestSearches compares the rows that searches and the checks of exclusion constraints read on six nodes with those that
// PostgreSQL reads.
func TestSearches(t *testing.T) {
	address := harness.StartPostgres(t, 1, "max_parallel_workers_per_gather = 0", "jit = off", "autovacuum = off")
	postgres := connect(t, fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable", address))
	ours := connect(t, harness.Start(t, 6, harness.Hash).Nodes[0].DSN())
	postgres.load(searchSchema)
	ours.load(searchSchema)
	for _, sql := range searches {
		s := statement{sql: sql, writes: !strings.HasPrefix(sql, "SELECT")}
		theirs, cheap := postgres.postgresRowsRead(s)
		if !cheap {
			t.Errorf("%s is too expensive for PostgreSQL to be compared", sql)
			continue
		}
		rows := ours.rowsRead(s)
		t.Logf("%d rows (PostgreSQL %d): %s", rows, theirs, sql)
		if harness.ExceedsPostgres(rows, theirs) {
			t.Errorf("%s read %d rows, and PostgreSQL %d", sql, rows, theirs)
		}
		if got, want := ours.result(s), postgres.result(s); got != want {
			t.Errorf("%s\n  ssmr:       %.300s\n  PostgreSQL: %.300s", sql, got, want)
		}
	}
}
