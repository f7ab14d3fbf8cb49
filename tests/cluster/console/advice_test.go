//go:build cluster

package console

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestAdvice checks that the Locality view draws the proposed tree, and keeps the prediction while the advice is applied.
func TestAdvice(t *testing.T) {
	node := harness.Start(t, 1, harness.Hash).Nodes[0]
	conn := harness.Connect(t, node)
	harness.MustExec(t, conn, `CREATE TABLE account (id int PRIMARY KEY); INSERT INTO account SELECT generate_series(1, 120);
		CREATE TABLE invoice (account_id int, n int, PRIMARY KEY (account_id, n))`)
	harness.MustExec(t, conn, "SELECT pg_stat_statements_reset()")
	search := func(accounts int) {
		for id := range accounts {
			harness.MustExec(t, conn, "SELECT * FROM invoice WHERE account_id = $1", id+1)
		}
	}
	b := openBrowser(t, "http://"+node.HTTP+"/")
	b.open("locality")
	search(120)
	b.click("#advice button")
	b.see("#advice .table-tree", `^public.account group public.invoice group$`)
	b.see("#advice .table-tree ul", `^public.invoice group$`)
	b.see("#advice .comparison", `Reads in one partition 0% 100% 0% Writes in one partition – – –`)
	b.screenshot("advice")

	harness.MustExec(t, conn, `ALTER TABLE account SET ('placement.group' = 'id', 'placement.group_name' = 'account');
		ALTER TABLE invoice SET ('placement.group' = 'account_id', 'placement.group_name' = 'account')`)
	search(5)
	b.see("#advice .comparison", `Reads in one partition 0% 100% 100%`)
}
