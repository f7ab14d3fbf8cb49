package planner

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/operations/admin"
)

// newAdvisedDatabase runs a script in a schema of its own, and discards its samples.
func newAdvisedDatabase(t *testing.T, script string) *sampledDatabase {
	d := newSampledDatabase(t, Config{})
	d.run("DROP TABLE status, project, task, room, message; CREATE SCHEMA app; SET search_path = app")
	for sql := range strings.SplitSeq(script, ";") {
		d.run(sql)
	}
	d.sampler.Reset()
	return d
}

// rows returns the values of a query's result.
func (d *sampledDatabase) rows(sql string) (rows [][]string) {
	d.t.Helper()
	lines := strings.Split(strings.TrimSpace(d.run(sql)), "\n")
	for _, line := range lines[1 : len(lines)-1] {
		rows = append(rows, strings.Split(line, " | "))
	}
	return rows
}

// followAdvice runs the changes of an advice. It returns a line for each change and each prerequisite, and all rows.
func (d *sampledDatabase) followAdvice(sql string) (outline string, rows [][]string) {
	d.t.Helper()
	var lines []string
	rows = d.rows(sql)
	for _, row := range rows {
		switch row[admin.AdviceKind] {
		case "change":
			d.run(row[admin.AdviceStatement])
			lines = append(lines, strings.TrimSuffix(strings.Join(row[admin.AdviceTable:], " "), " NULL"))
		case "prerequisite":
			lines = append(lines, row[admin.AdviceDetail])
		}
	}
	return strings.ReplaceAll(strings.Join(lines, "\n"), "app.", ""), rows
}

func TestAdviceForTenantTable(t *testing.T) {
	const deferred = " DEFERRABLE INITIALLY DEFERRED"
	for _, c := range []struct {
		name, tenant, schema string
		want                 []string
		then                 []string // the advice after the prerequisites
	}{
		{name: "feed reader", tenant: "users", schema: `
			CREATE TABLE users (id serial PRIMARY KEY, username text NOT NULL UNIQUE, password text);
			CREATE TABLE sessions (id text PRIMARY KEY, created_at timestamptz NOT NULL);
			CREATE TABLE categories (id serial PRIMARY KEY, user_id int NOT NULL REFERENCES users, title text, UNIQUE (user_id, title));
			CREATE TABLE feeds (id bigint PRIMARY KEY, category_id int NOT NULL REFERENCES categories ON DELETE CASCADE,
				user_id int NOT NULL REFERENCES users ON DELETE CASCADE);
			CREATE TABLE icons (id bigserial PRIMARY KEY, content bytea NOT NULL);
			CREATE TABLE feed_icons (feed_id bigint REFERENCES feeds, icon_id bigint REFERENCES icons, PRIMARY KEY (feed_id, icon_id));
			CREATE TABLE integrations (user_id int PRIMARY KEY, enabled bool);
			INSERT INTO icons (content) VALUES ('')`,
			want: []string{
				"users group", "categories group users", "integrations group users", "feeds follow users", "feed_icons follow feeds",
				"categories local_to_group",
			}},
		{name: "Django", tenant: "auth_user", schema: `
			CREATE TABLE django_content_type (id serial PRIMARY KEY, model text);
			CREATE TABLE auth_permission (id serial PRIMARY KEY, content_type_id int NOT NULL REFERENCES django_content_type` + deferred + `);
			CREATE TABLE auth_user (id serial PRIMARY KEY, password text, date_joined timestamptz);
			CREATE TABLE auth_user_user_permissions (id bigint PRIMARY KEY, user_id int NOT NULL REFERENCES auth_user` + deferred + `,
				permission_id int NOT NULL REFERENCES auth_permission` + deferred + `, UNIQUE (user_id, permission_id));
			CREATE TABLE django_session (session_key text PRIMARY KEY, expire_date timestamptz NOT NULL);
			CREATE TABLE blog_tag (id bigserial PRIMARY KEY, name text);
			CREATE TABLE blog_post (id bigint PRIMARY KEY, author_id int NOT NULL REFERENCES auth_user` + deferred + `);
			CREATE TABLE blog_post_tags (id bigint PRIMARY KEY, post_id bigint NOT NULL REFERENCES blog_post` + deferred + `,
				tag_id bigint NOT NULL REFERENCES blog_tag` + deferred + `, UNIQUE (post_id, tag_id));
			INSERT INTO django_content_type (model) VALUES ('post');
			INSERT INTO auth_permission (content_type_id) VALUES (1), (1);
			INSERT INTO blog_tag (name) SELECT generate_series(1, 30)`,
			want: []string{
				"django_content_type replicated", "auth_permission replicated", "auth_user group", "auth_user_user_permissions group auth_user",
				"blog_post group auth_user", "blog_post_tags follow blog_post",
			}},
		{name: "Rails without foreign keys", tenant: "app.companies", schema: `
			CREATE TABLE plans (id bigserial PRIMARY KEY, created_at timestamp NOT NULL);
			CREATE TABLE companies (id bigserial PRIMARY KEY, plan_id bigint, created_at timestamp NOT NULL);
			CREATE TABLE invoices (id bigserial PRIMARY KEY, company_id bigint NOT NULL);
			CREATE TABLE people (id bigint PRIMARY KEY, company_id bigint);
			CREATE TABLE phones (id bigint PRIMARY KEY, person_id bigint NOT NULL);
			CREATE TABLE audits (id bigint PRIMARY KEY, company_id bigint NOT NULL, company_type text);
			INSERT INTO plans (created_at) VALUES (now()), (now())`,
			want: []string{
				"plans replicated", "companies group", "invoices group companies", "invoices local_to_group",
				"ALTER TABLE people ALTER COLUMN company_id SET NOT NULL;", "ALTER TABLE phones ADD FOREIGN KEY (person_id) REFERENCES people;",
			},
			then: []string{"people group companies", "phones follow people"}},
		{name: "UUID keys", tenant: `"Org"`, schema: `
			CREATE TABLE "Org" (id uuid PRIMARY KEY DEFAULT gen_random_uuid());
			CREATE TABLE board (id uuid PRIMARY KEY, tenant uuid NOT NULL REFERENCES "Org", parent_id uuid REFERENCES board);
			CREATE TABLE card (id uuid PRIMARY KEY, board_id uuid NOT NULL REFERENCES board);
			CREATE TABLE event (id uuid PRIMARY KEY, tenant uuid NOT NULL);
			CREATE TABLE note (id uuid PRIMARY KEY, "orgId" uuid NOT NULL);
			CREATE TABLE other (id uuid PRIMARY KEY, org_id int NOT NULL)`,
			want: []string{`"Org" group`, `event group "Org"`, `note group "Org"`, `board follow "Org"`, "card follow board"}},
	} {
		bubble.Run(t, c.name, func(t *testing.T) {
			d := newAdvisedDatabase(t, c.schema)
			statements := d.rows("SHOW PLACEMENT ADVICE STATEMENTS FOR " + c.tenant)
			for i, want := range [][]string{c.want, c.then, nil} {
				got, rows := d.followAdvice("SHOW PLACEMENT ADVICE FOR " + c.tenant)
				if got != strings.Join(want, "\n") {
					t.Fatalf("advice %d is\n%s\nwant\n%s", i+1, got, strings.Join(want, "\n"))
				}
				var changes [][]string
				for _, row := range rows {
					if row[admin.AdviceKind] == "prerequisite" {
						d.run(row[admin.AdviceDetail])
					} else if row[admin.AdviceKind] == "change" {
						changes = append(changes, row[:1])
					}
				}
				if i == 0 && !slices.EqualFunc(statements, changes, slices.Equal) {
					t.Errorf("with STATEMENTS, the result is %q, want %q", statements, changes)
				}
			}
		})
	}
}

func TestUnsuitableTenantTables(t *testing.T) { bubble.Test(t, testUnsuitableTenantTables) }

func testUnsuitableTenantTables(t *testing.T) {
	d := newAdvisedDatabase(t, `
		CREATE TABLE team (id serial PRIMARY KEY) WITH ('placement.group' = 'id');
		CREATE TABLE board (id int PRIMARY KEY, team_id int NOT NULL REFERENCES team) WITH ('placement.follow' = 'board_team_id_fkey');
		CREATE TABLE shop (id int PRIMARY KEY); CREATE TABLE secret (id int PRIMARY KEY, shop_id int NOT NULL REFERENCES shop);
		CREATE TABLE log (line text); CREATE TABLE country (id int PRIMARY KEY) WITH (placement = 'replicated');
		CREATE VIEW shops AS TABLE shop; CREATE TEMPORARY TABLE scratch (id int PRIMARY KEY);
		CREATE SCHEMA private; CREATE TABLE private.shop (id int PRIMARY KEY);
		CREATE ROLE ada; GRANT USAGE ON SCHEMA app TO ada; GRANT SELECT ON shop, private.shop TO ada`)
	expect := func(table string, code string) {
		t.Helper()
		err := d.client.query(t.Context(), "SHOW PLACEMENT ADVICE FOR "+table)
		if d.client.take(); !pgerror.HasCode(err, code) {
			t.Errorf("for %s, the error is %v, want %s", table, err, code)
		}
	}
	expect("missing", pgerror.UndefinedTable)
	expect("missing.shop", pgerror.InvalidSchemaName)
	for _, name := range []string{"shops", "team_id_seq", "pg_class"} {
		expect(name, pgerror.WrongObjectType)
	}
	for _, name := range []string{"board", "log", "country", "scratch"} {
		expect(name, pgerror.ObjectNotInPrerequisiteState)
	}
	d.run("SET ROLE ada")
	expect("team", pgerror.InsufficientPrivilege)
	expect("private.shop", pgerror.InsufficientPrivilege)
	if got := d.run("SHOW PLACEMENT ADVICE FOR shop"); strings.Contains(got, "secret") || !strings.Contains(got, "Only their owners") {
		t.Errorf("a role that can read only the tenant table gets the advice\n%s", got)
	}
}

// TestAdviceFindsTenantColumns runs each query as its own transaction, on tables without foreign keys.
func TestAdviceFindsTenantColumns(t *testing.T) {
	const schema = `
		CREATE TABLE invoice (id bigserial PRIMARY KEY, account_id bigint NOT NULL, total int); CREATE INDEX ON invoice (account_id);
		CREATE TABLE payment (id bigint PRIMARY KEY, account_id bigint NOT NULL);
		INSERT INTO invoice (account_id) SELECT 1 + g % 50 FROM generate_series(1, 100) g;`
	const account = "CREATE TABLE account (id bigserial PRIMARY KEY); INSERT INTO account SELECT generate_series(1, 50)"
	const withAccount = "account group\ninvoice group account\npayment group account\ninvoice local_to_group"
	for _, c := range []struct{ name, schema, sql, want string }{
		{"tenant table", schema + account, "SHOW PLACEMENT ADVICE", withAccount},
		{"named tenant table", schema + account, "SHOW PLACEMENT ADVICE FOR account", withAccount},
		{"no tenant table", schema + "SELECT", "SHOW PLACEMENT ADVICE", "invoice group\npayment group invoice\ninvoice local_to_group"},
	} {
		bubble.Run(t, c.name, func(t *testing.T) {
			d := newAdvisedDatabase(t, c.schema)
			work := func() (locality []string) {
				d.sampler.Reset()
				for id := 1; id <= 50; id++ {
					d.run(fmt.Sprint("SELECT sum(total) FROM invoice WHERE account_id = ", id))
					d.run(fmt.Sprint("SELECT * FROM payment WHERE account_id = ", id))
					d.run(fmt.Sprintf("INSERT INTO invoice (account_id) VALUES (%d)", id))
				}
				return d.rows("SELECT single_partition_reads, read_round_trips, single_partition_writes, write_round_trips FROM ssmr.locality")[0]
			}
			before := work()
			got, rows := d.followAdvice(c.sql)
			if got != c.want {
				t.Fatalf("the advice is\n%s\nwant\n%s", got, c.want)
			}
			after := work()
			var current, predicted []string
			for _, row := range rows {
				if row[admin.AdviceKind] == "reads" || row[admin.AdviceKind] == "writes" {
					current = append(current, row[admin.AdviceCurrentShare], row[admin.AdviceCurrentRoundTrips])
					predicted = append(predicted, row[admin.AdvicePredictedShare], row[admin.AdvicePredictedRoundTrips])
				}
			}
			if want := []string{"0", "2", "1", "2"}; !slices.Equal(current, want) || !slices.Equal(before, want) {
				t.Errorf("the current figures are %q in the advice and %q in ssmr.locality, want %q", current, before, want)
			}
			if want := []string{"1", "1", "1", "2"}; !slices.Equal(predicted, want) || !slices.Equal(after, want) {
				t.Errorf("the figures are %q in the prediction and %q afterwards, want %q", predicted, after, want)
			}
		})
	}
}

func TestAdviceDoesNotReplicateSessions(t *testing.T) {
	bubble.Test(t, testAdviceDoesNotReplicateSessions)
}

func testAdviceDoesNotReplicateSessions(t *testing.T) {
	d := newAdvisedDatabase(t, `
		CREATE TABLE login (id bigserial PRIMARY KEY, secret text NOT NULL UNIQUE, created_at timestamptz DEFAULT now());
		INSERT INTO login (secret) SELECT 's' || g FROM generate_series(1, 120) g`)
	for i := 1; i <= 120; i++ {
		d.run(fmt.Sprintf("SELECT * FROM login WHERE secret = 's%d'", i))
	}
	if got := d.run("SHOW PLACEMENT ADVICE"); strings.Contains(got, "ALTER") || !strings.Contains(got, "seem to grow with the users: login") {
		t.Errorf("the advice is\n%s", got)
	}
}
