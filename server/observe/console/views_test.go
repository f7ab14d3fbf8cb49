package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

const createOrders = `CREATE TABLE orders (tenant text, id int, PRIMARY KEY (tenant, id))
	WITH ('placement.group' = 'tenant', 'placement.group_name' = 'tenants')`

func TestEveryQueryWorks(t *testing.T) {
	f := newFixture(t, Config{Loopback: true})
	f.exec(createOrders, "INSERT INTO orders VALUES ('acme', 1)")
	admin := f.as("postgres", "")
	for view, sections := range map[string][]string{
		"cluster":   {"nodes", "partitions"},
		"placement": {"tables", "databases", "moves", "plugins", "heat"},
		"locality":  {"locality", "crossings"},
		"activity":  {"statements", "statements_by_rows_read", "short_queries", "sessions", "waits", "awaited_keys", "jobs", "archive"},
	} {
		r := f.send("GET", "/api/"+view, nil, admin)
		for _, name := range sections {
			if s := member[section](t, r, name); s.Error != nil || s.Rows == nil {
				t.Errorf("%s: %+v", name, s)
			}
		}
	}
	if body := f.send("GET", "/api/activity", nil, admin).Body.String(); !strings.Contains(body, "INSERT INTO orders") || strings.Contains(body, "ssmr.") {
		t.Errorf("the top statements must include the client's and omit the console's: %s", body)
	}
	if body := f.send("GET", "/api/activity", nil, f.as("ada", "")).Body.String(); strings.Contains(body, "orders") {
		t.Errorf("ada sees another role's statements: %s", body)
	}
}

func TestTenantsChecksItsRequest(t *testing.T) {
	f := newFixture(t, Config{Loopback: true})
	admin := f.as("postgres", "")
	ask := func(who option, order, key string) reply {
		return f.send("POST", "/api/tenants", map[string]string{"order": order, "key": key}, who)
	}
	for _, order := range tenantMeasures {
		if s := member[section](t, ask(admin, order, `\'%s; --`), "tenants"); s.Error != nil || s.Rows == nil {
			t.Errorf("sorted by %s: %+v", order, s)
		}
	}
	if r := ask(admin, "1; DROP TABLE orders", ""); r.Code != http.StatusBadRequest {
		t.Errorf("an unknown order: got %d %s", r.Code, r.Body)
	}
	if s := member[section](t, ask(f.as("ada", ""), "bytes", ""), "tenants"); s.Error == nil {
		t.Errorf("a role without pg_monitor gets %+v", s)
	}
}

func TestLocality(t *testing.T) {
	f := newFixture(t, Config{Loopback: true})
	f.exec(createOrders, "INSERT INTO orders VALUES ('acme', 1)", "SELECT count(*) FROM orders")
	admin := f.as("postgres", "")
	f.send("POST", "/api/locate", map[string]any{"schema": "public", "table": "orders", "key": []any{map[string]string{"column": "tenant", "value": "acme"}}}, admin)
	body := f.send("GET", "/api/locality", nil, admin).Body.String()
	if !strings.Contains(body, `"single_partition":0.5,`) || !strings.Contains(body, `"query":"SELECT count(*) FROM orders"`) {
		t.Errorf("the samples must include the client's statements and omit the console's: %s", body)
	}
	if body := f.send("GET", "/api/locality", nil, f.as("ada", "")).Body.String(); strings.Contains(body, "count(*)") {
		t.Errorf("ada sees another role's statements: %s", body)
	}
	if s := member[section](t, f.send("POST", "/api/advice", struct{}{}, admin), "advice"); s.Error != nil || len(s.Rows) == 0 {
		t.Errorf("advice: %+v", s)
	}
}

// recordTraffic adds points in which the placement groups of all rows of orders are busy.
func (f *fixture) recordTraffic() {
	table := f.catalog().Relation("public", "orders")
	s := Sample{Nodes: map[object.NodeID]Totals{}}
	for _, id := range f.cluster.IDs(table.ID) {
		g := status.PlacementGroup{ID: table.DirectoryID(id), CommandsPerSecond: 7}
		g.Placed.To = 2
		s.Groups = append(s.Groups, g)
	}
	for range 3 {
		f.now = f.now.Add(sampleInterval)
		f.history.add(f.now, s)
	}
}

func TestKeysAreData(t *testing.T) {
	f := newFixture(t, Config{Loopback: true})
	f.exec(createOrders, strings.Replace(createOrders, "orders", "invoices", 1), "INSERT INTO orders VALUES ('acme', 1)")
	f.recordTraffic()
	ada := f.as("ada", "")
	for _, step := range []struct {
		sql               string
		heat, key, spread bool
	}{
		{"SELECT 1", false, false, false},
		{"GRANT pg_monitor TO ada", true, false, false},
		{"GRANT SELECT ON orders TO ada", true, false, true}, // invoices shares the placement groups
		{"GRANT SELECT ON invoices TO ada", true, true, true},
		{"ALTER TABLE orders ENABLE ROW LEVEL SECURITY", true, false, false},
		{"ALTER TABLE orders DISABLE ROW LEVEL SECURITY", true, true, true},
		{"REVOKE pg_monitor FROM ada", false, false, true},
	} {
		f.exec(step.sql)
		r := f.send("GET", "/api/placement", nil, ada)
		body, heat := r.Body.String(), member[section](t, r, "heat")
		if (len(heat.Rows) == 1) != step.heat || (heat.Error == nil) != step.heat || strings.Contains(body, "acme") != step.key ||
			strings.Contains(body, `"name":"orders","objects":1,"objects_by_partition":{`) != step.spread {
			t.Errorf("after %s: %s", step.sql, body)
		}
	}
	if body := f.send("GET", "/api/cluster", nil, ada).Body.String(); strings.Contains(body, "acme") {
		t.Errorf("the traffic history has a key: %s", body)
	}
}

func TestHeatMapShowsOneDatabase(t *testing.T) {
	f := newFixture(t, Config{Loopback: true})
	f.exec(createOrders, "INSERT INTO orders VALUES ('acme', 1)", "CREATE DATABASE other")
	f.recordTraffic()
	token := member[string](t, f.send("POST", "/api/login", credentials{User: "postgres", Database: "other"}), "token")
	if got := member[heatMap](t, f.send("GET", "/api/placement", nil, header("Authorization", "Bearer "+token)), "heat"); len(got.Rows) != 0 {
		t.Errorf("another database's placement groups are shown: %+v", got.Rows[0])
	}
	got := member[heatMap](t, f.send("GET", "/api/placement", nil, f.as("postgres", "")), "heat")
	if row := got.Rows[0]; *row.Key != "acme" || !slices.Equal(row.Rates, []float64{7, 7}) || !slices.Equal(row.Partitions, []object.PartitionID{2, 2}) {
		t.Errorf("got %+v", row)
	}
}

func TestLocate(t *testing.T) {
	f := newFixture(t, Config{Loopback: true})
	const hostile = `\'; DROP TABLE orders; --`
	f.exec("CREATE TABLE orders (tenant text PRIMARY KEY, id int)", "INSERT INTO orders VALUES ($$"+hostile+"$$, 1)", "MOVE orders WHERE true TO PARTITION 3")
	admin := f.as("postgres", "")
	locate := func(who option, table, column, value string) reply {
		return f.send("POST", "/api/locate", map[string]any{"schema": "public", "table": table, "key": []any{map[string]string{"column": column, "value": value}}}, who)
	}
	if r := locate(admin, "orders", "tenant", hostile); !strings.Contains(r.Body.String(), `"found":{"rows":[{"partition":3}]}`) || len(member[section](t, r, "history").Rows) == 0 {
		t.Errorf("got %s", r.Body)
	}
	if r := locate(admin, "orders", "tenant", "absent"); len(member[section](t, r, "found").Rows) != 0 {
		t.Errorf("got %s", r.Body)
	}
	if r := locate(admin, "orders", "tenant", "\x00"); r.Code != http.StatusBadRequest {
		t.Errorf("got %d %s", r.Code, r.Body)
	}
	for want, r := range map[string]reply{
		pgerror.InsufficientPrivilege: locate(f.as("ada", ""), "orders", "tenant", hostile),
		pgerror.UndefinedTable:        locate(admin, `orders" WHERE true; --`, "tenant", ""),
		pgerror.UndefinedColumn:       locate(admin, "orders", `tenant" = '' OR "tenant`, ""),
		pgerror.FeatureNotSupported:   locate(admin, "orders", "id", "1"),
	} {
		if e := member[section](t, r, "history").Error; e == nil || e.Code != want {
			t.Errorf("got %s, want %s", r.Body, want)
		}
	}
}

func TestLocateRespectsRowSecurity(t *testing.T) {
	f := newFixture(t, Config{Loopback: true})
	f.exec("CREATE TABLE orders (tenant text PRIMARY KEY, id int)", "INSERT INTO orders VALUES ('acme', 1)", "MOVE orders WHERE true TO PARTITION 3",
		"GRANT SELECT ON orders TO ada", "ALTER TABLE orders ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON orders USING (true)")
	ada := f.as("ada", "")
	for _, policy := range []string{"false", "id = 2", "tenant = 'other'", "tenant = current_user", "current_user = 'bob'", "tenant IN (SELECT 'other')"} {
		f.exec("ALTER POLICY p ON orders USING (" + policy + ")")
		r := f.send("POST", "/api/locate", json.RawMessage(`{"schema": "public", "table": "orders", "key": [{"column": "tenant", "value": "acme"}]}`), ada)
		if s := member[section](t, r, "history"); len(s.Rows) > 0 || s.Error != nil && !strings.Contains(s.Error.Message, "row-level security") {
			t.Errorf("%s: got %s", policy, r.Body)
		}
	}
}

func TestDatabaseSettingsDoNotAffectQueries(t *testing.T) {
	f := newFixture(t, Config{Loopback: true})
	f.exec("ALTER DATABASE postgres SET statement_timeout = '1h'", "ALTER DATABASE postgres SET session_authorization = ada")
	f.handler = f.view(func(s *sqlSession) (response, error) {
		return response{"got": s.query("SELECT current_user AS role, current_setting('statement_timeout') AS timeout")}, nil
	})
	token, _ := f.logins.add(login{user: "postgres", role: catalog.BootstrapRole, database: "postgres", method: "trust"}, f.now)
	r := f.send("GET", "/", nil, header("Authorization", "Bearer "+token))
	if got := string(member[json.RawMessage](t, r, "got")); got != `{"rows":[{"role":"postgres","timeout":"0"}]}` {
		t.Errorf("got %s", got)
	}
}

func TestSessionsAreReadOnlyAndBounded(t *testing.T) {
	f := newFixture(t, Config{Loopback: true})
	f.exec(createOrders, "ALTER ROLE ALL SET default_transaction_read_only = off")
	f.handler = f.view(func(s *sqlSession) (response, error) {
		return response{
			"write": s.query("INSERT INTO public.orders VALUES ('acme', 1)"),
			"long":  s.query("SELECT generate_series(1, 1000000)"),
			"wide":  s.query("SELECT repeat('€', 10000) AS text FROM generate_series(1, 1000)"),
			"types": s.query("SELECT ARRAY[1, NULL] a, true b, 'NaN'::float8 c, '1970-01-01 00:00:01+00'::timestamptz d, '{}'::jsonb e"),
		}, nil
	})
	token, _ := f.logins.add(login{user: "postgres", role: catalog.BootstrapRole, database: "postgres", method: "trust"}, f.now)
	r := f.send("GET", "/", nil, header("Authorization", "Bearer "+token))
	if e := member[section](t, r, "write").Error; e == nil || e.Code != "25006" {
		t.Errorf("a write gave %v", e)
	}
	if s := member[section](t, r, "long"); !s.Truncated || len(s.Rows) != maxSectionRows {
		t.Errorf("got %d rows and %v", len(s.Rows), s.Error)
	}
	wide := member[section](t, r, "wide")
	if size := len(member[json.RawMessage](t, r, "wide")); !wide.Truncated || size > maxSectionBytes+1000 ||
		string(wide.Rows[0]) != fmt.Sprintf(`{"text":"%s…"}`, strings.Repeat("€", maxTextBytes/3)) {
		t.Errorf("got %d bytes, starting with %s", size, wide.Rows[0])
	}
	if got := string(member[json.RawMessage](t, r, "types")); got != `{"rows":[{"a":[1,null],"b":true,"c":null,"d":1000,"e":{}}]}` {
		t.Errorf("got %s", got)
	}
}
