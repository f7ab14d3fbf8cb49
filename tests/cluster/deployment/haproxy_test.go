//go:build cluster

package deployment

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// startHAProxy runs the shipped configuration with the ports of three nodes. It returns the addresses for the database
// and for the tenant.
func startHAProxy(t *testing.T, program string, nodes []*harness.Node) (database, tenant string) {
	fronts := harness.FreePorts(t, len(nodes))
	var replacements []string
	for i, n := range nodes {
		replacements = append(replacements, fmt.Sprintf("127.0.0.1:%d", 6432+i), fronts[i],
			fmt.Sprintf("127.0.0.1:%d check port %d", 5433+i, 8433+i), n.SQL+" check port "+portOf(n.HTTP))
	}
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	check(t, os.WriteFile(file, []byte(strings.NewReplacer(replacements...).Replace(readFile(t, "configs/haproxy/haproxy.cfg"))), 0o600))
	cmd := exec.CommandContext(t.Context(), program, "-db", "-f", file)
	cmd.Stderr, cmd.SysProcAttr = t.Output(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return fronts[0], fronts[1]
}

// reachedLeader opens a connection through HAProxy, and writes. It fails unless the connection has reached the node that
// the SQL expression names.
func reachedLeader(t *testing.T, nodes []*harness.Node, address, leader string) (*harness.Node, error) {
	ctx := harness.StepContext(t)
	conn, err := pgx.Connect(ctx, "postgres://postgres@"+address+"/shop?sslmode=disable")
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	var port, want string
	if err := conn.QueryRow(ctx, "UPDATE tenant SET visits = visits + 1 WHERE id = 7 RETURNING current_setting('port'), "+leader).Scan(&port, &want); err != nil {
		return nil, err
	}
	reached := nodes[slices.IndexFunc(nodes, func(n *harness.Node) bool { return portOf(n.SQL) == port })]
	if reached.Name != want {
		return nil, fmt.Errorf("the connection has reached %s, but the leader is %s", reached.Name, want)
	}
	return reached, nil
}

func TestHAProxyFollowsLeaders(t *testing.T) {
	t.Parallel()
	program, err := exec.LookPath("haproxy")
	if err != nil {
		if program, err = exec.LookPath("/usr/sbin/haproxy"); err != nil {
			t.Skip("haproxy is not installed")
		}
	}
	nodes := harness.Start(t, 3, "--raft-groups", "3", "--cluster-leadership", "stay").Nodes
	harness.MustExec(t, harness.Connect(t, nodes[0]), "CREATE DATABASE shop")
	admin := harness.Connect(t, nodes[0], func(c *pgx.ConnConfig) { c.Database = "shop" })
	harness.MustExec(t, admin, "CREATE TABLE tenant (id bigint PRIMARY KEY, visits int) WITH ('placement.group' = 'id'); INSERT INTO tenant VALUES (7, 0)")
	database, tenant := startHAProxy(t, program, nodes)
	await := func(address, leader string) (reached *harness.Node) {
		t.Helper()
		poll.NoError(t, "all connections reach "+leader, func() (err error) {
			for i := 0; i < 2*len(nodes) && err == nil; i++ {
				reached, err = reachedLeader(t, nodes, address, leader)
			}
			return err
		})
		return reached
	}
	const ofDatabase, ofTenant = "ssmr.leader()", "ssmr.leader('tenant', 7)"
	await(database, ofDatabase)
	before := await(tenant, ofTenant)

	var partition int
	poll.NoError(t, "another node leads a partition", func() error {
		return admin.QueryRow(t.Context(), "SELECT min(partition) FROM ssmr.partitions WHERE leader <> $1", before.Name).Scan(&partition)
	})
	harness.MustExec(t, admin, fmt.Sprintf("MOVE GROUP tenant WHERE id = 7 TO PARTITION %d", partition))
	await(tenant, fmt.Sprintf("(SELECT leader FROM ssmr.partitions WHERE partition = %d)", partition))

	next := nodes[(slices.Index(nodes, await(database, ofDatabase))+1)%len(nodes)]
	harness.MustExec(t, admin, "MOVE DATABASE shop TO NODE "+next.Name)
	await(database, "'"+next.Name+"'")

	await(database, ofDatabase).Kill()
	await(tenant, ofTenant)
	await(database, ofDatabase)
}
