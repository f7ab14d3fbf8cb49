package execution

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// These tests check that a placement by tenant survives the changes of an application.

const followedKeys = `SELECT string_agg(options ->> 'placement.follow', ' ' ORDER BY name) FROM ssmr.tables WHERE NOT options ? 'awaited_key'`

func TestFollowedKeyIsReplaced(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		const storage = "SELECT string_agg(DISTINCT xmin::text, ' ') FROM comment"
		s := startTracker(t, 1)
		before := s.exec(storage)
		s.exec("ALTER TABLE task ADD CONSTRAINT cascading FOREIGN KEY (tenant_id) REFERENCES tenant ON DELETE CASCADE NOT VALID")
		s.exec("ALTER TABLE task VALIDATE CONSTRAINT cascading")
		s.exec("ALTER TABLE task DROP CONSTRAINT task_tenant_id_fkey")
		s.want(followedKeys, "comment_task_id_fkey cascading")
		s.want(storage, before)
		s.exec("UPDATE task SET tenant_id = 2 WHERE id = 10")
		s.wantConsistent("task")
		s.wantConsistent("comment")

		s.exec(`BEGIN; ALTER TABLE task DROP CONSTRAINT cascading;
			ALTER TABLE task ADD label_id bigint REFERENCES label;
			ALTER TABLE task ADD CONSTRAINT renamed FOREIGN KEY (tenant_id) REFERENCES tenant DEFERRABLE; COMMIT`)
		s.want(followedKeys, "comment_task_id_fkey renamed")
		s.wantConsistent("comment")

		s.exec(`BEGIN; ALTER TABLE task ADD owner bigint; UPDATE task SET owner = tenant_id;
			ALTER TABLE task DROP tenant_id, ALTER owner SET NOT NULL, ADD FOREIGN KEY (owner) REFERENCES tenant; COMMIT`)
		s.want(followedKeys, "")
		s.exec("APPLY PLACEMENT ADVICE FOR tenant")
		s.want(followedKeys, "comment_task_id_fkey task_owner_fkey")
		s.wantConsistent("comment")
	})
}

func TestKeyIsColocatedAgain(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startTracker(t, 1)
		colocated := func() bool {
			return strings.Contains(s.exec("EXPLAIN SELECT FROM task WHERE blocker = 30"), "Placement Group Of Parent")
		}
		s.exec("UPDATE task SET blocker = 20 WHERE id = 10")
		time.Sleep(30 * time.Second)
		if colocated() {
			t.Fatal("the key is colocated while a row refers to another tenant")
		}

		// The first scan does not see the uncommitted row. The check must wait for its writer.
		writer := s.another()
		writer.exec("BEGIN; UPDATE task SET blocker = 30 WHERE id = 11")
		s.exec("UPDATE task SET blocker = NULL WHERE id = 10")
		time.Sleep(time.Minute)
		writer.exec("COMMIT")
		s.want("SELECT id FROM task WHERE blocker = 30", "11")

		s.exec("UPDATE task SET blocker = 12 WHERE id = 11")
		time.Sleep(4 * time.Minute)
		if !colocated() {
			t.Error("the key is not colocated again")
		}
		s.exec("UPDATE task SET blocker = 30 WHERE id = 11")
		s.want("SELECT id FROM task WHERE blocker = 30", "11")
		s.wantConsistent("task")
	})
}

func TestNewTablesJoinTheirTenant(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		const placed = `SELECT string_agg(name, ' ' ORDER BY name) FROM ssmr.tables WHERE options ? 'spread_reason'`
		s := startTracker(t, 1)
		s.exec("ALTER CLUSTER SET (auto_spread = off)")
		s.exec(`CREATE TABLE file (id int PRIMARY KEY, task_id bigint NOT NULL); CREATE TABLE chunk (file_id int NOT NULL REFERENCES file);
			CREATE TABLE token (secret text PRIMARY KEY, tenant_id bigint NOT NULL); CREATE TABLE unrelated (id int PRIMARY KEY);
			CREATE TABLE chosen (task_id bigint NOT NULL REFERENCES task) WITH (placement = 'auto');
			INSERT INTO file SELECT id, id FROM task; INSERT INTO chunk SELECT id FROM file`)
		time.Sleep(time.Minute)
		s.want(placed, "")
		s.exec("ALTER CLUSTER RESET (auto_spread)")
		s.await(placed, "token")
		s.exec("ALTER TABLE file ADD FOREIGN KEY (task_id) REFERENCES task")
		s.await(placed, "chunk file token")
		s.want("SET ssmr.tenant = '7'; SELECT count(*) FROM chunk", "3")
		s.wantConsistent("chunk")
	})
}

// An empty schema has no samples that could show how its tables grow, or which keys are NULL.
func TestAdviceForParentsOfOneRow(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec(`CREATE TABLE org (id text PRIMARY KEY); CREATE TABLE sender (id text PRIMARY KEY, org text NOT NULL REFERENCES org);
			CREATE TABLE look (id text PRIMARY KEY, sender text REFERENCES sender);
			CREATE TABLE content (hash text PRIMARY KEY); CREATE TABLE tag (id text PRIMARY KEY); CREATE TABLE country (code text PRIMARY KEY);
			CREATE TABLE paper (id int PRIMARY KEY, org text NOT NULL REFERENCES org, look text NOT NULL UNIQUE REFERENCES look,
				content text NOT NULL UNIQUE REFERENCES content, tag text REFERENCES tag, country text REFERENCES country)`)
		s.exec("APPLY PLACEMENT ADVICE FOR org")
		s.want("SELECT name FROM ssmr.tables WHERE placement = 'replicated'", "country")
		s.want(followedKeys, "paper_org_fkey sender_org_fkey")
	})
}

func TestAdviceReplacesSpreading(t *testing.T) {
	const byProject = "UPDATE project SET n = 1 WHERE id = %d; UPDATE task SET n = 1 WHERE project_id = %[1]d"
	for _, c := range []struct {
		name, request, tenant, chosen, want, stillSpread string
		orgs                                             int
	}{
		{"larger tenants", byProject, "org", "project", "1 1 1 1", "", 1},
		{"same tenants", byProject, "project", "project", "0 1 1 1", "note,task", 1},
		{"smaller tenants", "UPDATE org SET n = 1 WHERE id = %d; UPDATE task SET n = 1 WHERE project_id = %[1]d", "project", "org", "0 1 1 1", "", 50},
	} {
		t.Run(c.name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				const roots = "SELECT name FROM ssmr.tables WHERE options ? 'placement.group' AND NOT options ? 'placement.follow'"
				s := session{T: t, node: testcluster.Start(t, 4).Nodes[0]}.another()
				s.exec(fmt.Sprintf(`CREATE TABLE org (id int PRIMARY KEY, n int);
					CREATE TABLE project (id int PRIMARY KEY, org_id int NOT NULL REFERENCES org, n int);
					CREATE TABLE task (id serial PRIMARY KEY, project_id int NOT NULL REFERENCES project, n int, title text); CREATE INDEX ON task (project_id);
					CREATE TABLE note (task_id int NOT NULL REFERENCES task);
					INSERT INTO org SELECT generate_series(0, %d - 1); INSERT INTO project SELECT g, g %% %[1]d FROM generate_series(0, 49) g;
					INSERT INTO task (project_id, title) SELECT id, repeat('x', 1500) FROM project; INSERT INTO note SELECT id FROM task`, c.orgs))
				for i := range 300 {
					s.exec(fmt.Sprintf(c.request, i%50))
				}
				s.exec("ALTER CLUSTER SET (split_size = '64kB', auto_split_delay = 0)")
				s.await(roots, c.chosen)
				s.exec("ALTER CLUSTER RESET (split_size, auto_split_delay)")
				s.exec("APPLY PLACEMENT ADVICE FOR " + c.tenant)
				s.want(roots, c.tenant)
				s.want("SELECT string_agg((options ?| '{placement.group,placement.follow}')::int::text, ' ' ORDER BY name <> 'org') FROM ssmr.tables", c.want)
				s.want("SELECT name FROM ssmr.tables WHERE options ? 'spread_reason' ORDER BY 1", c.stillSpread)
				s.want("SELECT count(reloptions) FROM pg_class WHERE relname IN ('project', 'task', 'note')", "3") // a dump has the placement
				s.want("SELECT count(*) FROM note JOIN task t ON t.id = task_id JOIN project p ON p.id = project_id JOIN org o ON o.id = org_id", "50")
				s.checkTables()
				if c.tenant == "org" { // the server has not chosen this placement
					s.want("APPLY PLACEMENT ADVICE FOR project", "55000")
				}
			})
		})
	}
}

// TestPolicySeesTenantRow creates the tenant table last, as the restore of a dump may.
func TestPolicySeesTenantRow(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		const options = `WITH (placement = 'list', 'list.column' = 'plan', 'list.map' = 'free:1,paid:3', 'placement.group_name' = 'tenant', 'placement.group' = `
		s := startNode(t)
		s.exec("CREATE TABLE account (tenant_id bigint, plan text, PRIMARY KEY (tenant_id, plan)) " + options + "'tenant_id')")
		s.exec("CREATE TABLE tenant (id bigint PRIMARY KEY, plan text) " + options + "'id')")
		s.exec("INSERT INTO account VALUES (1, 'free'), (2, 'free'); INSERT INTO tenant VALUES (1, 'paid'), (2, 'paid')")
		s.exec("MOVE GROUP tenant WHERE id = 1 TO POLICY")
		s.exec("MOVE GROUP tenant WHERE tenant_id = 2 TO POLICY")
		s.want("SELECT DISTINCT _partition FROM account", "3")
	})
}

// A tenant's column may reference a table with one row for each tenant, which has no foreign key to the tenant's table.
func TestGroupColumnThroughUniqueTenantColumn(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec(`CREATE TABLE tenant (id bigint PRIMARY KEY);
			CREATE TABLE invoice (id bigint PRIMARY KEY, tenant_id bigint NOT NULL);
			CREATE TABLE account (id bigint PRIMARY KEY, tenant_id bigint NOT NULL UNIQUE);
			CREATE TABLE member (id bigint PRIMARY KEY, tenant_id bigint NOT NULL REFERENCES tenant);
			ALTER TABLE invoice ADD FOREIGN KEY (tenant_id) REFERENCES account (tenant_id)`)
		for _, table := range []string{"tenant SET ('placement.group' = 'id'", "invoice SET ('placement.group' = 'tenant_id'",
			"member SET ('placement.group' = 'tenant_id'", "account SET ('placement.group' = 'tenant_id'"} {
			s.exec("ALTER TABLE " + table + ", 'placement.group_name' = 'tenant')")
		}
	})
}

func TestServerAcceptsItsAdvice(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s, random := startNode(t), testrand.New(t)
		for i := range effort.Pick(25, 250) {
			schema := randomTenantSchema(random)
			s.exec(fmt.Sprintf("CREATE SCHEMA s%d; SET search_path = s%[1]d; %s", i, schema))
			if _, err := s.query("APPLY PLACEMENT ADVICE FOR tenant"); err != nil {
				t.Errorf("%v\n%s\n%s", err, schema, s.exec("SHOW PLACEMENT ADVICE STATEMENTS FOR tenant"))
			}
			s.exec(fmt.Sprintf("DROP SCHEMA s%d CASCADE", i))
		}
	})
}

// randomTenantSchema returns a tenant table and a few others in random order, with the kinds of keys that applications have.
func randomTenantSchema(random *rand.Rand) string {
	const tables = 5
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	creates, keys := []string{"CREATE TABLE tenant (id bigint PRIMARY KEY);"}, []string{}
	var uniqueKeys [tables][]string
	for i := range tables {
		primary := pick("id", "id", "id", "tenant_id, id", "id, tenant_id", "tenant_id", "")
		other := pick("tenant_id, name", "tenant_id, id", "name", "tenant_id", "")
		definition := fmt.Sprintf("id %s NOT NULL, tenant_id %s %s, name text NOT NULL",
			pick("bigint", "bigserial"), pick("bigint", "bigint", "int"), pick("NOT NULL", "NOT NULL", "NOT NULL", ""))
		if primary != "" {
			definition += ", PRIMARY KEY (" + primary + ")"
			uniqueKeys[i] = append(uniqueKeys[i], primary)
		}
		if other != "" && other != primary {
			definition += ", UNIQUE (" + other + ")"
			uniqueKeys[i] = append(uniqueKeys[i], other)
		}
		creates = append(creates, fmt.Sprintf("CREATE TABLE t%d (%s);", i, definition))
		if random.IntN(2) == 0 {
			keys = append(keys, fmt.Sprintf("ALTER TABLE t%d ADD FOREIGN KEY (tenant_id) REFERENCES tenant %s;", i, pick("", "", "DEFERRABLE")))
		}
	}
	for n := range tables + 1 {
		child, parent := random.IntN(tables), random.IntN(tables)
		if len(uniqueKeys[parent]) == 0 {
			continue
		}
		referenced, own := pick(uniqueKeys[parent]...), fmt.Sprint("parent", n)
		columns := strings.Split(referenced, ", ")
		for i, c := range columns {
			if c == "id" {
				columns[i] = own
			}
		}
		keys = append(keys, fmt.Sprintf("ALTER TABLE t%d ADD %s bigint %s, ADD FOREIGN KEY (%s) REFERENCES t%d (%s) %s;",
			child, own, pick("NOT NULL", ""), strings.Join(columns, ", "), parent, referenced, pick("", "DEFERRABLE", "ON DELETE CASCADE")))
	}
	random.Shuffle(len(creates), func(i, j int) { creates[i], creates[j] = creates[j], creates[i] })
	return strings.Join(append(creates, keys...), "\n")
}
