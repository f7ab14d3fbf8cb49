package compose

// All tables, views, derived tables and WITH queries have these columns, so any of them can take the place of another.
const columnNames = "id, tenant, a, b, s, at"

// The roles. Their names are also values of the column s.
const (
	owner = "ann" // owns all objects, so row security does not apply to it
	kim   = "kim"
	lee   = "lee"
)

const (
	tenants     = 4
	parentRows  = 8    // the values of the column a are the keys of the table parent
	largeRows   = 2100 // enough for the optimizations that skip small tables
	journalName = "journal"
)

// table describes a table or a view. The column id is unique in each, even if the primary key includes the tenant.
type table struct {
	name      string
	key       string // the columns of the primary key; empty if the relation cannot be written
	clauses   string // follow the list of columns
	placement string // ssmr's table options; empty for the default placement
	variant   string // the options that half of the schemas set afterwards
	base      string // the table that a write of this view changes
	view      string // the query of a view
	rejects   string // the SQLSTATE with which a constraint or a row security policy may reject a written row
	secured   bool   // has row security
	instead   bool   // an INSTEAD OF trigger writes the view
	large     bool
}

const (
	byTenant = "'placement.group' = 'tenant', 'placement.group_name' = '{schema}'"
	byHash   = "placement = 'hash'"
)

// tables lists referenced tables before referencing ones, and views last.
var tables = []table{
	{name: "plain", key: "id"},
	{name: "placed", key: "tenant, id", placement: byTenant},
	{name: "hashed", key: "id", placement: byHash},
	{name: "parted", key: "tenant, id", clauses: " PARTITION BY LIST (tenant)", placement: byTenant},
	{name: "audited", key: "id", placement: byHash},
	{name: "parent", key: "id", placement: byTenant},
	{name: "child", key: "id", placement: byHash, variant: "'placement.follow' = 'child_a_fkey'", rejects: foreignKeyViolation},
	{name: "member", key: "tenant, id", placement: byTenant},
	{name: "owned", key: "tenant, id", placement: byTenant, secured: true, rejects: insufficientPrivilege},
	{name: "listed", key: "id", variant: "placement = 'replicated'", secured: true, rejects: insufficientPrivilege},
	{name: "shared", key: "tenant, id", placement: byTenant, secured: true, rejects: insufficientPrivilege},
	{name: "large", placement: byHash, large: true},

	{name: "recent", key: "id", base: "hashed", view: "AS SELECT * FROM hashed WHERE at > now() OR b > 2"},
	{name: "checked", key: "tenant, id", base: "placed", rejects: checkOptionViolation,
		view: "AS SELECT * FROM placed WHERE tenant IN (SELECT tenant FROM member WHERE s = current_user) WITH CHECK OPTION"},
	{name: "diverted", key: "id", base: "audited", instead: true, view: "AS SELECT * FROM audited WHERE s IS DISTINCT FROM current_user"},
	{name: "invoked", view: "WITH (security_invoker) AS SELECT * FROM listed WHERE a <> (SELECT min(a) FROM plain)"},
	{name: "barrier", view: "WITH (security_barrier) AS SELECT * FROM parted WHERE tenant = current_setting('app.tenant')::int"},
	{name: "joined", view: "AS SELECT c.id, p.tenant, c.a, p.b, c.s, p.at FROM child c JOIN parent p ON p.id = c.a"},
	{name: "counted", view: "AS SELECT id, tenant, a, (SELECT count(*)::int FROM child c WHERE c.a = p.id) AS b, s, at FROM parent p"},
}

// family names the tables that a write of t can change. A statement writes each family at most once.
func (t table) family() string {
	switch {
	case t.base != "":
		return t.base
	case t.name == "child":
		return "parent"
	}
	return t.name
}

// policies lists, by table, the conditions from which a schema picks the row security policy.
var policies = map[string][]string{
	"owned": {
		"tenant = current_setting('app.tenant')::int",
		"tenant = (SELECT current_setting('app.tenant')::int) OR s = current_user",
		"tenant = session_tenant()",
		`CASE WHEN current_setting('app.user') = 'lee' THEN tenant = current_setting('app.tenant')::int
			WHEN current_setting('app.user') = 'kim' THEN pg_has_role(current_user, s, 'member')
			ELSE a = current_setting('app.user')::int END`,
	},
	"listed": {
		"a IN (SELECT a FROM member WHERE s = current_user)",
		"a NOT IN (SELECT a FROM member WHERE s = current_user)",
		"a = ANY (ARRAY(SELECT a FROM member WHERE s = current_user AND at > now())) OR b > 2",
	},
	"shared": {
		"EXISTS (SELECT FROM member m WHERE m.tenant = shared.tenant AND m.s = current_user)",
		"EXISTS (SELECT FROM member m WHERE m.tenant = shared.tenant AND m.a >= shared.a AND m.s = current_user)",
		"current_user::text IN (SELECT s FROM member m WHERE m.tenant = shared.tenant)",
		"(SELECT p.at < now() FROM parent p WHERE p.id = shared.a) OR s = current_user",
		`EXISTS (SELECT FROM listed l JOIN member m ON m.a = l.a
			WHERE l.tenant = shared.tenant AND (m.s = current_user OR shared.s = current_user))`,
		`EXISTS (SELECT FROM placed p WHERE p.tenant = shared.tenant
			AND EXISTS (SELECT FROM member m WHERE m.a = p.a AND m.id <> shared.id AND m.s = current_user))`,
	},
}

// definitions are the objects that every schema has besides its tables, views and policies.
var definitions = []string{
	"CREATE TABLE parted_1 PARTITION OF parted FOR VALUES IN (1)",
	"CREATE TABLE parted_2 PARTITION OF parted FOR VALUES IN (2, 3)",
	"CREATE TABLE parted_rest PARTITION OF parted DEFAULT",
	"ALTER TABLE child ALTER a SET NOT NULL",
	"ALTER TABLE child ADD FOREIGN KEY (a) REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE",

	"CREATE FUNCTION session_tenant() RETURNS int STABLE LANGUAGE sql AS $$ SELECT current_setting('app.tenant')::int $$",
	"CREATE FUNCTION lookup(int) RETURNS int STABLE LANGUAGE sql AS $$ SELECT a FROM plain WHERE id = $1 $$",
	`CREATE FUNCTION visible(int) RETURNS int STABLE LANGUAGE plpgsql AS $$
		BEGIN RETURN (SELECT count(*) FROM listed WHERE tenant = $1); END $$`,
	"CREATE FUNCTION journal_size() RETURNS int STABLE LANGUAGE sql AS $$ SELECT count(*)::int FROM journal $$",
	"CREATE FUNCTION of_tenant(int) RETURNS SETOF placed STABLE LANGUAGE sql AS $$ SELECT * FROM placed WHERE tenant = $1 $$",
	"CREATE FUNCTION same(int) RETURNS int VOLATILE LANGUAGE plpgsql AS $$ BEGIN RETURN $1; END $$",
	"CREATE FUNCTION note(int) RETURNS int LANGUAGE sql AS $$ INSERT INTO journal (a, s) VALUES ($1, 'note') RETURNING a $$",
	`CREATE FUNCTION record_user(int) RETURNS int LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO journal (a, s) VALUES ($1, current_user); RETURN $1; END $$`,
	"CREATE FUNCTION fail() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RAISE 'failed'; END $$",

	`CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN IF NEW.b = 7 THEN RETURN NULL; END IF; NEW.b := coalesce(NEW.b, NEW.tenant); RETURN NEW; END $$`,
	`CREATE FUNCTION audit_row() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO journal (id, a, b, s) VALUES (coalesce(NEW.id, OLD.id), NEW.a, OLD.a, TG_OP); RETURN NULL; END $$`,
	`CREATE FUNCTION audit_statement() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO journal (a, b, s) SELECT count(*), sum(b), 'statement' FROM changed; RETURN NULL; END $$`,
	`CREATE FUNCTION divert() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF TG_OP <> 'INSERT' THEN DELETE FROM audited WHERE id = OLD.id; END IF;
		IF TG_OP = 'DELETE' THEN RETURN OLD; END IF;
		INSERT INTO audited VALUES (NEW.*); RETURN NEW; END $$`,
	"CREATE TRIGGER divert INSTEAD OF INSERT OR UPDATE OR DELETE ON diverted FOR EACH ROW EXECUTE FUNCTION divert()",
	"CREATE TRIGGER fill BEFORE INSERT OR UPDATE ON audited FOR EACH ROW EXECUTE FUNCTION fill()",
	"CREATE TRIGGER audit AFTER INSERT OR UPDATE OR DELETE ON audited FOR EACH ROW EXECUTE FUNCTION audit_row()",
	"CREATE TRIGGER summary AFTER UPDATE ON audited REFERENCING NEW TABLE AS changed EXECUTE FUNCTION audit_statement()",
	"CREATE TRIGGER audit AFTER DELETE ON child FOR EACH ROW EXECUTE FUNCTION audit_row()",
}
