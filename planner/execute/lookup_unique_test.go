package execute_test

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/planner/execute/txn"
)

// createTokens adds the table token, in which tenant n has the row n with the secret "sn".
func (f *tenants) createTokens(with string) {
	f.run("CREATE TABLE token (id int PRIMARY KEY, tenant int NOT NULL, secret text, live bool DEFAULT true, n int DEFAULT 1) " + with)
	f.run("CREATE UNIQUE INDEX ON token (lower(secret)) WHERE live")
	f.run("INSERT INTO token SELECT t, t, 'S' || t FROM generate_series(1, 8) t")
}

const withTenantGroups = "WITH ('placement.group' = 'tenant', 'placement.group_name' = 'tenants')"

func TestRepeatedLookupsBySecondaryKeyAreLocal(t *testing.T) {
	for _, with := range []string{"", withTenantGroups} {
		withTenants(t, func(t *testing.T, f *tenants) {
			if f.options != nil && f.options.Isolation == txn.Serializable {
				return
			}
			f.createTokens(with)
			for tenant := 1; tenant <= 8; tenant++ {
				where := fmt.Sprintf(" WHERE lower(secret) = 's%d' AND live", tenant)
				f.do("SELECT id FROM token" + where)
				if rows, requests := f.do("SELECT id FROM token" + where); rows != fmt.Sprint(tenant) || len(requests) != 1 {
					t.Errorf("%s: %q from partitions %v, want %d from one request", where, rows, requests, tenant)
				}
				if with != "" {
					f.local("SELECT count(*) FROM token JOIN project USING (tenant)"+where, "3")
				}
			}
		})
	}
}

// TestStaleRowHints runs each query with a hint that another node has just invalidated.
func TestStaleRowHints(t *testing.T) {
	const where = " WHERE 1 / token.n = 1 AND lower(secret) = 's2' AND live"
	changes := []string{
		"DELETE FROM token WHERE id = 2",
		"UPDATE token SET secret = 'old', n = 0 WHERE id = 2",
		"UPDATE token SET secret = NULL WHERE id = 2",
		"UPDATE token SET live = false WHERE id = 2",
	}
	for _, with := range []string{"", withTenantGroups} {
		withTenants(t, func(t *testing.T, f *tenants) {
			f.createTokens(with)
			for _, query := range []string{"SELECT id FROM token", "SELECT sum(id) FROM token", "SELECT DISTINCT token.id FROM token JOIN project USING (tenant)"} {
				for _, change := range changes {
					for _, tenant := range []int{2, 7} {
						f.other.run("DELETE FROM token WHERE id IN (2, 9)")
						f.other.run("INSERT INTO token VALUES (2, 2, 's2')")
						before, _ := f.do(query + where)
						f.other.run(change)
						f.other.run(fmt.Sprintf("INSERT INTO token VALUES (9, %d, 's2')", tenant))
						if after, _ := f.do(query + where); before != "2" || after != "9" {
							t.Errorf("%s: %q before and %q after %s, want 2 and 9", query, before, after, change)
						}
					}
				}
			}
		})
	}
}
