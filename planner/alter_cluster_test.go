package planner

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// echoAdmin answers each request with a notice that describes it.
type echoAdmin struct{}

func echo(format string, args ...any) ([]*pgerror.Error, error) {
	return []*pgerror.Error{pgerror.New(pgerror.SuccessfulCompletion, format, args...)}, nil
}

func (echoAdmin) ChangeSettings(_ context.Context, derive func(*catalog.Snapshot) (catalog.ClusterSettings, error)) ([]*pgerror.Error, error) {
	s, err := derive(&catalog.Snapshot{
		Partitions: make([]catalog.Partition, 4),
		Cluster: catalog.Cluster{
			Version: format.Version, RaftGroups: make([]catalog.RaftGroup, 2),
			Settings: catalog.ClusterSettings{ReplicationFactor: 5, Partitions: 8, AllocatorPaused: true, MaxReplicaMoves: 9},
		},
	})
	if err != nil {
		return nil, err
	}
	return echo("%v", s)
}

func (echoAdmin) SetNodeState(_ context.Context, name object.NodeID, state catalog.NodeState) ([]*pgerror.Error, error) {
	return echo("%s %s", name, state)
}

func (echoAdmin) FinalizeUpgrade(context.Context) ([]*pgerror.Error, error) { return echo("finalized") }

func (echoAdmin) MoveDatabase(context.Context, object.OID, object.NodeID) error { return nil }

func (echoAdmin) UnpinDatabase(context.Context, object.OID) error { return nil }

func TestAlterClusterAndNode(t *testing.T) {
	var log strings.Builder
	b := newBackend(t, memcluster.New(t, 1), Config{Audit: slog.New(slog.NewTextHandler(&log, nil))})
	b.deps.Admin = echoAdmin{}
	connect(t, b, nil).do(t, "CREATE USER eve IN ROLE ssmr_admin; CREATE USER bob")
	for _, c := range []struct{ user, sql, want string }{
		{"postgres", "ALTER NODE n1 DRAIN", "n1 draining\nALTER NODE\n"},
		{"postgres", "ALTER NODE 'Db-1' RESUME", "Db-1 active\n"},
		{"postgres", `ALTER NODE "db-1" DECOMMISSION`, "db-1 decommissioning\n"},
		{"postgres", "ALTER CLUSTER FINALIZE UPGRADE", "finalized\nALTER CLUSTER\n"},
		{"postgres", "ALTER CLUSTER SET (replication_factor = 3, partitions = 16, allocator = on)", "{3 16 false 9 0s false 0s false false 0 0 0}\nALTER CLUSTER\n"},
		{"postgres", "ALTER CLUSTER SET (max_replica_moves = 1, dead_node_timeout = '1min', auto_split, auto_split_delay = 2)", "{5 8 true 1 1m0s true 2s false false 0 0 0}"},
		{"postgres", "ALTER CLUSTER SET (partitions = 4)", "{5 4 true"}, // withdraws the request for partitions that do not exist yet
		{"postgres", "ALTER CLUSTER RESET (replication_factor, partitions, allocator)", "{3 4 false 9 0s false 0s false false 0 0 0}"},
		{"postgres", "ALTER CLUSTER RESET (max_replica_moves, dead_node_timeout, auto_split, auto_split_delay)", "{5 8 true 2 5m0s true 10m0s false false 0 0 0}"},
		{"postgres", "ALTER CLUSTER SET (raft_groups = 6, split_size = '1MB', split_load = 50)", " 6 1048576 50}"},
		{"postgres", "ALTER CLUSTER RESET (raft_groups, split_size, split_load)", " 0 0 0}"},
		{"postgres", "ALTER CLUSTER SET (auto_spread = off)", " true false 0 0 0}"},
		{"postgres", "ALTER CLUSTER RESET (auto_spread)", " false false 0 0 0}"},
		{"postgres", "ALTER CLUSTER SET (auto_balance = off)", " false true 0 0 0}"},
		{"postgres", "MOVE DATABASE test TO NODE 'db-1'", "MOVE 1\n"},
		{"eve", "MOVE DATABASE test TO POLICY UNPIN", "MOVE 1\n"},

		{"bob", "MOVE DATABASE test TO NODE n1", "ERROR 42501"},
		{"postgres", "MOVE DATABASE missing TO NODE n1", "ERROR 3D000"},
		{"postgres", "BEGIN; MOVE DATABASE test TO NODE n1", "ERROR 25001"},
		{"postgres", "ALTER CLUSTER SET (raft_groups = 1)", "ERROR 0A000: merging Raft groups is not supported"},
		{"postgres", "ALTER CLUSTER SET (split_size = 1)", "The minimum is 64kB."},
		{"postgres", "ALTER CLUSTER SET (split_load = 0)", "ERROR 22023"},
		{"postgres", "ALTER CLUSTER SET (partitions = 3)", "ERROR 0A000: merging partitions is not supported at 20\nDETAIL: The cluster already has 4 partitions."},
		{"postgres", "ALTER CLUSTER SET (partitions = 1025)", `between "1" and "1024"`},
		{"postgres", "ALTER CLUSTER SET (replication_factor = 4)", "Valid values are 3 and 5."},
		{"postgres", "ALTER CLUSTER SET (replication_factor = 1)", "Valid values are 3 and 5."},
		{"postgres", "ALTER CLUSTER SET (allocator = off)", `Valid values are "on" and "paused".`},
		{"postgres", "ALTER CLUSTER SET (max_replica_moves = 0)", "ERROR 22023: value 0 out of bounds"},
		{"postgres", "ALTER CLUSTER SET (dead_node_timeout = '10ms')", "The minimum is 1s."},
		{"postgres", "ALTER CLUSTER SET (auto_split_delay = -1)", "The minimum is 0s."},
		{"postgres", "ALTER CLUSTER SET (auto_split = 'maybe')", "ERROR 22023: invalid value for boolean option"},
		{"postgres", "ALTER CLUSTER RESET (nodes)", `ERROR 22023: unrecognized parameter "nodes"`},

		{"postgres", "BEGIN; ALTER NODE n1 DRAIN", "ERROR 25001: ALTER NODE cannot run inside a transaction block"},
		{"postgres", "SELECT 1; ALTER CLUSTER RESET (allocator)", "ERROR 25001"},
		{"eve", "ALTER NODE n1 DRAIN", "ERROR 42501: must be superuser to run ALTER NODE"},
		{"eve", "ALTER CLUSTER RESET (allocator)", "ERROR 42501"},
		{"eve", "ALTER CLUSTER FINALIZE UPGRADE", "ERROR 42501"},
	} {
		log.Reset()
		client := connectAs(t, b, c.user, nil)
		audited := `msg="cluster change" user=` + c.user
		if client.query(t.Context(), c.sql) != nil {
			audited = `msg="cluster change refused" user=` + c.user
		}
		if got := client.take(); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.sql, got, c.want)
		}
		if got := log.String(); !strings.Contains(got, audited) || strings.Count(got, "\n") != 1 {
			t.Errorf("%s: logged %q", c.sql, got)
		}
	}
	readOnly := connect(t, b, map[string]string{"default_transaction_read_only": "on"})
	if err := readOnly.query(t.Context(), "ALTER NODE n1 DRAIN"); sqlState(err) != pgerror.ReadOnlySQLTransaction {
		t.Errorf("a read-only session got %v", err)
	}
}
