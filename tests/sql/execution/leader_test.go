package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestLeaderFunction(t *testing.T) { testcluster.Run(t, testLeaderFunction) }

func testLeaderFunction(t *testing.T) {
	s := startNode(t, harness.Hash, "--node", "one")
	s.exec(`CREATE TYPE tier AS ENUM ('free'); CREATE TABLE price (tier tier, day date, PRIMARY KEY (tier, day));
		CREATE TABLE tenant (id bigint PRIMARY KEY) WITH (placement = 'least_loaded', 'placement.group' = 'id');
		CREATE TABLE note (tenant bigint NOT NULL REFERENCES tenant) WITH ('placement.follow' = 'note_tenant_fkey');
		CREATE TABLE keyless (id int); CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE);
		CREATE VIEW leaders AS SELECT id, ssmr.leader('tenant', id) FROM tenant; CREATE ROLE guest`)
	s.exec("INSERT INTO tenant VALUES (7)")
	for sql, want := range map[string]string{
		"ssmr.leader()":                                    "one",
		"leader FROM leaders":                              "one",
		"* FROM ssmr.leader('tenant', '7')":                "one",
		"ssmr.leader('price', 'free'::tier, current_date)": "one",
		"ssmr.leader('tenant', 8) IS NULL":                 "t",
		"ssmr.leader('tenant', NULL) IS NULL":              "t",
		"ssmr.leader('tenant', 'seven')":                   "22P02",
		"ssmr.leader('tenant', 7, 8)":                      "22023",
		"ssmr.leader('note', 7)":                           "42809",
		"ssmr.leader('leaders', 7)":                        "42809",
		"ssmr.leader('keyless', 7)":                        "42809",
		"ssmr.leader('deferred', 7)":                       "42809",
		"ssmr.leader(0, 7)":                                "42P01",
		"leader()":                                         "42883",
		"pg_get_viewdef('leaders') LIKE '%ssmr.leader(%'":  "t",
	} {
		s.want("SELECT "+sql, want)
	}
	guest := s.another()
	guest.exec("SET ROLE guest")
	guest.want("SELECT ssmr.leader()", "one")
	for _, step := range [][2]string{
		{"GRANT SELECT ON tenant TO guest", "42501"}, {"GRANT SELECT ON note TO guest", "one"}, {"ALTER TABLE tenant ENABLE ROW LEVEL SECURITY", "42501"},
	} {
		s.exec(step[0])
		guest.want("SELECT ssmr.leader('tenant', 7)", step[1])
	}
}
