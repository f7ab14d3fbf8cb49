//go:build integration

package applications

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// sqlClient has a connection to each node, and uses one of them for each request.
type sqlClient struct {
	balancer
	t     *testing.T
	conns []*pgx.Conn
	conn  *pgx.Conn // of the current request
}

func newSQLClient(t *testing.T, b balancer) *sqlClient {
	c := &sqlClient{balancer: b, t: t}
	for _, url := range b.urls {
		c.conns = append(c.conns, connect(t, url))
	}
	c.nextRequest()
	return c
}

func (c *sqlClient) nextRequest() { c.conn = c.conns[c.pick()] }

func (c *sqlClient) exec(sql string, args ...any) {
	c.t.Helper()
	harness.MustExec(c.t, c.conn, sql, args...)
}

// query returns the first column of a result, which must have the given number of rows.
func (c *sqlClient) query(want int, sql string, args ...any) []string {
	c.t.Helper()
	rows, _ := c.conn.Query(harness.StepContext(c.t), sql, append([]any{pgx.QueryResultFormats{pgx.TextFormatCode}}, args...)...)
	values, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (string, error) { return string(row.RawValues()[0]), nil })
	if err != nil || len(values) != want {
		c.t.Fatalf("%s with %v returned %v, want %d rows: %v", sql, args, values, want, err)
	}
	return values
}

// knowledgeBase is an application whose keys are all UUIDs. A tenant is a workspace.
type knowledgeBase struct {
	*sqlClient
	// clientKeys makes the application generate the keys, instead of the columns' defaults.
	clientKeys bool
	upgraded   bool
	editors    []*editor
}

type editor struct {
	token, member, workspace string
	pages                    int
}

func knowledgeBaseInstaller(clientKeys bool) func(*testing.T, balancer) tenantApplication {
	return func(t *testing.T, b balancer) tenantApplication {
		w := &knowledgeBase{sqlClient: newSQLClient(t, b), clientKeys: clientKeys}
		w.exec(`CREATE TABLE workspaces (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), name text NOT NULL, logo text);
			CREATE TABLE members (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), workspace_id uuid NOT NULL REFERENCES workspaces,
				email text NOT NULL UNIQUE, token text NOT NULL UNIQUE);
			CREATE TABLE collections (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), workspace_id uuid NOT NULL REFERENCES workspaces,
				name text NOT NULL, UNIQUE (workspace_id, name));
			CREATE TABLE pages (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), collection_id uuid NOT NULL REFERENCES collections ON DELETE CASCADE,
				author_id uuid NOT NULL REFERENCES members, title text, updated_at timestamptz NOT NULL DEFAULT now());
			CREATE TABLE revisions (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), page_id uuid NOT NULL REFERENCES pages ON DELETE CASCADE,
				author_id uuid NOT NULL REFERENCES members, number int NOT NULL, body text, at timestamptz DEFAULT now(), UNIQUE (page_id, number));
			CREATE TABLE views (page_id uuid REFERENCES pages ON DELETE CASCADE, member_id uuid REFERENCES members ON DELETE CASCADE,
				count int NOT NULL DEFAULT 1, PRIMARY KEY (page_id, member_id));
			CREATE INDEX ON members (workspace_id); CREATE INDEX ON pages (collection_id); CREATE INDEX ON views (member_id)`)
		return w
	}
}

// insert returns the key of the new row.
func (w *knowledgeBase) insert(table, columns string, values ...any) string {
	w.t.Helper()
	if w.clientKeys {
		columns, values = columns+", id", append(values, fmt.Sprintf("%016x%016x", w.random.Uint64(), w.random.Uint64()))
	}
	params := make([]string, len(values))
	for i := range params {
		params[i] = fmt.Sprint("$", i+1)
	}
	return w.query(1, fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s) RETURNING id", table, columns, strings.Join(params, ", ")), values...)[0]
}

func (w *knowledgeBase) signUp(tenant int) {
	e := &editor{token: fmt.Sprint("token", tenant)}
	w.nextRequest()
	w.exec("BEGIN")
	e.workspace = w.insert("workspaces", "name", fmt.Sprint("Workspace ", tenant))
	e.member = w.insert("members", "workspace_id, email, token", e.workspace, fmt.Sprintf("ada@%d.example", tenant), e.token)
	w.insert("collections", "workspace_id, name", e.workspace, "Handbook")
	w.insert("collections", "workspace_id, name", e.workspace, "Notes")
	w.exec("COMMIT")
	w.editors = append(w.editors, e)
}

func (w *knowledgeBase) visit(tenant int) {
	e := w.editors[tenant]
	request := func() {
		w.nextRequest()
		w.query(1, "SELECT m.id, w.name FROM members m JOIN workspaces w ON w.id = m.workspace_id WHERE m.token = $1", e.token)
	}
	request() // the home page
	collection := w.query(2, `SELECT c.id, (SELECT count(*) FROM pages p WHERE p.collection_id = c.id) FROM collections c
		WHERE c.workspace_id = $1 ORDER BY c.name`, e.workspace)[0]
	w.query(min(e.pages, 5), "SELECT p.id, p.title FROM views v JOIN pages p ON p.id = v.page_id WHERE v.member_id = $1 ORDER BY v.count DESC LIMIT 5", e.member)

	request() // a new page
	w.exec("BEGIN")
	page := w.insert("pages", "collection_id, author_id, title", collection, e.member, "Untitled")
	w.insert("revisions", "page_id, author_id, number, body", page, e.member, 1, "")
	w.exec("COMMIT")
	e.pages++

	request() // an edit
	w.exec("BEGIN")
	w.query(1, "SELECT title FROM pages WHERE id = $1 FOR UPDATE", page)
	number := w.query(1, "SELECT max(number) + 1 FROM revisions WHERE page_id = $1", page)[0]
	w.insert("revisions", "page_id, author_id, number, body", page, e.member, number, "Welcome")
	w.exec("UPDATE pages SET title = $2, updated_at = now() WHERE id = $1", page, "Onboarding")
	w.exec("COMMIT")

	request() // the page and its history
	w.query(1, "SELECT p.title FROM pages p JOIN collections c ON c.id = p.collection_id WHERE p.id = $1 AND c.workspace_id = $2", page, e.workspace)
	w.query(2, "SELECT r.body, m.email FROM revisions r JOIN members m ON m.id = r.author_id WHERE r.page_id = $1 ORDER BY r.number", page)
	w.exec("INSERT INTO views (page_id, member_id) VALUES ($1, $2) ON CONFLICT (page_id, member_id) DO UPDATE SET count = views.count + 1", page, e.member)
	if w.upgraded {
		w.insert("reactions", "page_id, emoji", page, "+1")
	}

	request() // the collection
	pages := w.query(min(e.pages, 20), "SELECT id, title FROM pages WHERE collection_id = $1 ORDER BY updated_at DESC LIMIT 20", collection)
	w.query(2*len(pages), "SELECT id, page_id FROM revisions WHERE page_id = ANY ($1)", pages)

	if w.random.IntN(4) == 0 {
		request()
		w.query(1, "DELETE FROM pages WHERE id = $1 RETURNING id", pages[len(pages)-1])
		e.pages--
	}
}

func (w *knowledgeBase) migrate() {
	w.exec(`BEGIN;
		ALTER TABLE pages ADD COLUMN parent_id uuid REFERENCES pages, ALTER COLUMN collection_id DROP NOT NULL, ALTER COLUMN title SET NOT NULL;
		ALTER TABLE workspaces DROP COLUMN logo;
		ALTER TABLE revisions RENAME COLUMN at TO created_at;
		CREATE TABLE reactions (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), page_id uuid NOT NULL REFERENCES pages ON DELETE CASCADE, emoji text);
		CREATE INDEX ON reactions (page_id);
		COMMIT`)
	w.exec("CREATE INDEX CONCURRENTLY ON pages (parent_id)")
	w.upgraded = true
}

// shops is an application with a schema for each tenant. Each request looks up its schema in a shared table, as with
// django-tenants.
type shops struct {
	*sqlClient
	version int   // the number of shopMigrations that have run
	orders  []int // by tenant
}

var shopMigrations = []string{
	`CREATE TABLE customers (id bigserial PRIMARY KEY, email text NOT NULL UNIQUE, fax text, seen timestamptz);
	CREATE TABLE products (id bigserial PRIMARY KEY, sku text NOT NULL UNIQUE, price numeric, stock int NOT NULL CHECK (stock >= 0));
	CREATE TABLE orders (id bigserial PRIMARY KEY, customer_id bigint NOT NULL REFERENCES customers, paid bool, at timestamptz DEFAULT now());
	CREATE TABLE items (order_id bigint REFERENCES orders, product_id bigint REFERENCES products, price numeric, PRIMARY KEY (order_id, product_id));
	INSERT INTO products (sku, price, stock) SELECT 'sku' || g, g, 100000 FROM generate_series(1, 10) g`,

	`ALTER TABLE orders ADD COLUMN currency text NOT NULL DEFAULT 'EUR', ALTER COLUMN customer_id DROP NOT NULL;
	ALTER TABLE orders RENAME COLUMN at TO created_at;
	ALTER TABLE customers DROP COLUMN fax;
	CREATE INDEX ON orders (customer_id);
	CREATE TABLE shipments (id bigserial PRIMARY KEY, order_id bigint NOT NULL UNIQUE REFERENCES orders)`,
}

func installShops(t *testing.T, b balancer) tenantApplication {
	s := &shops{sqlClient: newSQLClient(t, b), version: 1}
	s.exec("CREATE TABLE public.shops (id serial PRIMARY KEY, domain text NOT NULL UNIQUE, schema_name text NOT NULL, created_at timestamptz DEFAULT now())")
	return s
}

func (s *shops) request(tenant int) {
	s.nextRequest()
	s.exec("SET search_path = " + s.query(1, "SELECT schema_name FROM public.shops WHERE domain = $1", fmt.Sprintf("shop%d.example", tenant))[0])
}

func (s *shops) signUp(tenant int) {
	schema := fmt.Sprint("shop", tenant)
	s.conn = connect(s.t, s.urls[s.pick()]) // only a new session has the current defaults of the database
	defer s.conn.Close(s.t.Context())
	s.exec("INSERT INTO public.shops (domain, schema_name) VALUES ($1, $2)", schema+".example", schema)
	s.exec("CREATE SCHEMA " + schema)
	s.request(tenant)
	for _, migration := range shopMigrations[:s.version] {
		s.exec(migration)
	}
	s.orders = append(s.orders, 0)
}

func (s *shops) visit(tenant int) {
	s.request(tenant) // the catalog
	products := s.query(10, "SELECT id, sku, price FROM products WHERE stock > 0 ORDER BY price")
	s.query(1, "SELECT price, stock FROM products WHERE sku = $1", "sku3")

	s.request(tenant) // the checkout
	customer := s.query(1, "INSERT INTO customers (email) VALUES ($1) ON CONFLICT (email) DO UPDATE SET seen = now() RETURNING id",
		fmt.Sprintf("customer%d@example.org", s.random.IntN(5)))[0]
	s.exec("BEGIN")
	order := s.query(1, "INSERT INTO orders (customer_id) VALUES ($1) RETURNING id", customer)[0]
	for _, product := range products[s.random.IntN(8):][:2] {
		s.exec("INSERT INTO items SELECT $1, id, price FROM products WHERE id = $2", order, product)
		s.exec("UPDATE products SET stock = stock - 1 WHERE id = $1", product)
	}
	s.exec("COMMIT")
	s.orders[tenant]++

	s.request(tenant) // the payment
	s.query(2, "SELECT p.sku, i.price FROM items i JOIN products p ON p.id = i.product_id WHERE i.order_id = $1", order)
	s.exec("UPDATE orders SET paid = true WHERE id = $1", order)
	if s.version > 1 {
		s.exec("INSERT INTO shipments (order_id) VALUES ($1)", order)
	}

	s.request(tenant) // the owner's report
	s.query(s.orders[tenant], `SELECT o.id, c.email, sum(i.price) FROM orders o JOIN customers c ON c.id = o.customer_id
		JOIN items i ON i.order_id = o.id WHERE o.paid GROUP BY o.id, c.email`)
}

func (s *shops) migrate() {
	for tenant := range s.orders {
		s.request(tenant)
		s.exec(shopMigrations[s.version])
	}
	s.version++
}
