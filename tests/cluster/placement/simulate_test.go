//go:build cluster

package placement

import (
	"math"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/plugins/simulate"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// tenantColumnSchema is Schema with a tenant column in every table. The primary keys are unchanged.
var tenantColumnSchema = strings.NewReplacer(
	"primary key, project_id", "primary key, tenant_id bigint not null, project_id",
	"primary key, task_id", "primary key, tenant_id bigint not null, task_id",
	"task(project_id,status_id,title) select ", "task(tenant_id,project_id,status_id,title) select 1+(g-1)/50, ",
	"comment(task_id,author_id,body) select ", "comment(tenant_id,task_id,author_id,body) select 1+(g-1)/50, ",
).Replace(Schema)

func tenantColumnTransaction(project int) []string {
	statements := Transaction(project)
	for i, sql := range CompositeTransaction(project) {
		if strings.HasPrefix(sql, "INSERT") {
			statements[i] = sql
		}
	}
	return statements
}

// groupedByTenant adds the options that group the tables of tenantColumnSchema.
func groupedByTenant(schema string) string {
	lines := strings.Split(schema, "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, "create table") && strings.Contains(line, "tenant_id") {
			lines[i] = strings.TrimSuffix(line, ";") + " with ('placement.group' = 'tenant_id', 'placement.group_name' = 'tenants');"
		}
	}
	return strings.Join(lines, "\n")
}

// recording is a run of the reference workload on a new server.
type recording struct {
	file  string
	share float64 // of single-partition transactions, as the server counted them
}

func record(t *testing.T, schema string, transaction func(project int) []string) recording {
	r := recording{file: filepath.Join(t.TempDir(), "n1.trace")}
	node := testcluster.Start(t, 1, harness.Hash, "--raft-groups", "4", "--trace-file", r.file).Nodes[0]
	conn, random := harness.Connect(t, node), rand.New(rand.NewPCG(1, 2))
	var err error
	r.share, err = SinglePartitionShare(t.Context(), conn, func() error {
		err := Apply(t.Context(), conn, schema)
		for i := 0; i < 400 && err == nil; i++ {
			err = Run(t.Context(), conn, transaction(1+random.IntN(Tenants*ProjectsPerTenant)))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	node.Terminate() // flushes the trace
	return r
}

// wantShare fails unless the simulation of a trace with hash placement is within the given points of a share.
func wantShare(t *testing.T, file string, options map[string]string, want, points float64) {
	t.Helper()
	report, err := simulate.Run(t.Context(), simulate.Config{Traces: []string{file}, Candidate: simulate.PolicyChoice{Policy: "hash", TableOptions: options}})
	if err != nil {
		t.Fatal(err)
	}
	got := 100 * report.Outcomes[0].SinglePartitionShare
	t.Logf("options %v: simulated %.1f %%, counted %.1f %%", options, got, want)
	if math.Abs(got-want) > points {
		var text strings.Builder
		report.Print(&text)
		t.Errorf("the simulation differs from the server's count:\n%s", text.String())
	}
}

// TestSimulationAgreesWithServer compares the simulator's single-partition share with the server's counters. The
// simulator computes all partitions itself here, instead of taking them from the trace.
func TestSimulationAgreesWithServer(t *testing.T) {
	const statusKey = "; create table status (id bigint primary key); insert into status values (1), (2), (3); alter table task add foreign key (status_id) references status"
	for _, c := range []struct {
		name        string
		schema      string
		transaction func(int) []string
		least, most float64
	}{
		{"unplaced", Schema, Transaction, 0, 10},
		{"tenant column", groupedByTenant(tenantColumnSchema), tenantColumnTransaction, 3, 30},
		{"composite keys and a lookup table", CompositeSchema + statusKey, CompositeTransaction, 25, 75},
		{"composite keys", CompositeSchema, CompositeTransaction, 95, 100},
	} {
		t.Run(c.name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				r := record(t, c.schema, c.transaction)
				if r.share < c.least || r.share > c.most {
					t.Errorf("the server counted %.1f %%", r.share)
				}
				wantShare(t, r.file, nil, r.share, 2)
			})
		})
	}
}

// TestSimulationPredictsFollowingTables simulates following tables, reference tables and local_to_group on a trace without them.
func TestSimulationPredictsFollowingTables(t *testing.T) {
	testcluster.Run(t, testSimulationPredictsFollowingTables)
}

func testSimulationPredictsFollowingTables(t *testing.T) {
	ddl, rows, _ := strings.Cut(Schema, "insert into")
	placed := record(t, ddl+Statements+"insert into"+rows, Transaction)
	wantShare(t, placed.file, nil, placed.share, 2)
	wantShare(t, record(t, Schema, Transaction).file, map[string]string{
		"plan:placement": "replicated", "status:placement": "replicated", "tenant:placement.group": "id", "comment:local_to_group": "true",
		"app_user:placement.follow": "app_user_tenant_id_fkey", "project:placement.follow": "project_tenant_id_fkey",
		"task:placement.follow": "task_project_id_fkey", "comment:placement.follow": "comment_task_id_fkey",
	}, placed.share, 2)
}

// TestSimulationPredictsTenantColumn simulates groups by a column outside the primary key on a trace without them. The
// new index entries and the statuses are in other partitions in each run, so the shares differ by chance.
func TestSimulationPredictsTenantColumn(t *testing.T) {
	testcluster.Run(t, testSimulationPredictsTenantColumn)
}

func testSimulationPredictsTenantColumn(t *testing.T) {
	placed := record(t, groupedByTenant(tenantColumnSchema), tenantColumnTransaction)
	wantShare(t, record(t, tenantColumnSchema, tenantColumnTransaction).file,
		map[string]string{"placement.group": "tenant_id", "placement.group_name": "tenants"}, placed.share, 10)
}
