package define_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// TestGolden runs the scripts in testdata, whose only command is "ddl". For each statement it prints the notices,
// the error or any rows, and the changes to the catalog. Each script starts with an empty in-memory cluster, and
// runs in a superuser's session so that the plans are applied as in a server.
func TestGolden(t *testing.T) {
	bindtest.RunScripts(t, "testdata", func(t *testing.T) bindtest.Runner {
		cluster, out := memcluster.New(t, 2), &output{}
		executor, err := execute.New(execute.Config{}, cluster.Dependencies())
		if err != nil {
			t.Fatal(err)
		}
		backend, err := planner.New(planner.Config{Database: "app"}, planner.Dependencies{Executor: executor, Catalog: cluster, Policies: cluster})
		if err != nil {
			t.Fatal(err)
		}
		s, err := backend.Open(t.Context(), session.Startup{User: "postgres", Database: "app", PID: 1, Client: out})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Close)
		out.session = s
		return func(_ *datadriven.TestData, sql string) ([]string, error) {
			texts, err := s.Split(t.Context(), sql)
			if err != nil {
				return nil, err
			}
			before := describeCatalog(cluster.Catalog())
			out.lines = nil
			_, err = s.Query(t.Context(), texts[0], 0, 1, out)
			if syncErr := s.Sync(t.Context(), err != nil); err == nil {
				err = syncErr
			}
			return append(out.lines, changes(before, describeCatalog(cluster.Catalog()))...), err
		}
	})
}

// output collects the notices and rows of a statement.
type output struct {
	session session.Session
	lines   []string
	columns []session.Column
}

func (o *output) ParameterStatus(_, _ string) {}

func (o *output) Notice(n session.Notice) {
	o.lines = append(o.lines, bindtest.DescribeMessage(n.Severity, &n.Error))
}

func (o *output) Columns(columns []session.Column) error {
	o.columns = columns
	return nil
}

func (o *output) Row(values []datum.Datum) error {
	cells := make([]string, len(values))
	for i, v := range values {
		if cells[i] = "NULL"; !v.IsNull() {
			cells[i] = datum.TextOf(v, o.columns[i].Type, o.session.Format())
		}
	}
	o.lines = append(o.lines, strings.Join(cells, " | "))
	return nil
}

// description is the text form of a catalog object.
type description struct {
	title string
	lines []string
}

// changes lists the objects that were created (+), dropped (-) or altered (~), sorted by title. The maps are keyed
// by an identity that survives renaming.
func changes(before, after map[string]description) []string {
	var changed []description
	for id, old := range before {
		if _, kept := after[id]; !kept {
			changed = append(changed, description{title: "- " + old.title})
		}
	}
	for id, now := range after {
		old, existed := before[id]
		if !existed {
			changed = append(changed, description{"+ " + now.title, missingFrom(nil, now.lines, "    ")})
			continue
		}
		d := description{"~ " + old.title, append(missingFrom(now.lines, old.lines, "  - "), missingFrom(old.lines, now.lines, "  + ")...)}
		if now.title != old.title {
			d.title += " is now " + now.title
		} else if len(d.lines) == 0 {
			continue
		}
		changed = append(changed, d)
	}
	slices.SortFunc(changed, func(a, b description) int { return strings.Compare(a.title, b.title) })
	var lines []string
	for _, d := range changed {
		lines = append(append(lines, d.title), d.lines...)
	}
	return lines
}

// missingFrom returns the lines that others lacks, each with the given prefix.
func missingFrom(others, lines []string, prefix string) (missing []string) {
	for _, l := range lines {
		if !slices.Contains(others, l) {
			missing = append(missing, prefix+l)
		}
	}
	return missing
}

func describeCatalog(s *catalog.Snapshot) map[string]description {
	all := map[string]description{}
	add := func(id object.OID, class catalog.ObjectClass, title string, lines ...string) {
		all[fmt.Sprint(class, id)] = description{title, append(lines, describeEntry(s, s.Entry(id, class))...)}
	}
	for t := range s.Tables.Values() {
		kind, lines := "table", bindtest.DescribeTable(t)
		if t.View != nil {
			kind, lines = describeView(s, t, lines)
		}
		add(t.OID, catalog.TableClass, kind+" "+s.SchemaName(t.Schema)+"."+t.Name, append(lines, describeRowSecurity(s, &t.Security)...)...)
	}
	add(catalog.Database, catalog.DatabaseClass, "database app")
	for d := range s.Definitions.Values() {
		title := fmt.Sprintf("%s %s.%s", d.Class, s.SchemaName(d.Schema), d.Name)
		if d.Class == catalog.DatabaseClass {
			title = "database " + d.Name
		}
		add(d.OID, d.Class, title, describeDefinition(s, d)...)
	}
	for _, schema := range s.Schemas.Sorted() {
		if !schema.Dropped {
			add(schema.ID, catalog.SchemaClass, "schema "+schema.Name)
		}
	}
	for _, p := range s.Policies {
		all["policy "+p.Name] = description{"placement policy " + p.Name, []string{fmt.Sprintf("plugin %s, options %v", p.Plugin, p.Options)}}
	}
	for _, p := range s.Partitions {
		title := fmt.Sprint("partition ", p.ID)
		all[title] = description{title, []string{fmt.Sprintf("labels %v, capacity %d, closed %v", p.Labels, p.Capacity, p.Closed)}}
	}
	for i := range s.Roles {
		all[fmt.Sprint("role ", s.Roles[i].ID)] = description{"role " + s.Roles[i].Name, describeRole(s, &s.Roles[i])}
	}
	var settings []string
	for _, v := range s.Settings {
		settings = append(settings, fmt.Sprintf("role %s, database %q: %s = %s", roleName(s, v.Role), v.Database, v.Name, v.Value))
	}
	all["settings"] = description{"settings", settings}
	return all
}

// describeView adapts the lines that describe t as a table.
func describeView(s *catalog.Snapshot, t *catalog.Table, table []string) (kind string, lines []string) {
	v := t.View
	if kind, lines = "materialized view", table; !v.Materialized {
		kind, lines = "view", slices.DeleteFunc(table[1:len(t.Columns)+1], func(l string) bool { return strings.Contains(l, ", hidden") })
	}
	return kind, append(lines, "as "+v.Query(s), fmt.Sprintf("writable %v, check option %s", v.Writable, v.Check)+
		bindtest.Flags(map[string]bool{"populated": v.Populated, "invoker": v.Invoker, "barrier": v.Barrier}))
}

func conditionText(s *catalog.Snapshot, c *catalog.StoredExpr) string {
	if c.Names == nil {
		return c.Text
	}
	return c.Source().Query(s)
}

func describeRowSecurity(s *catalog.Snapshot, r *catalog.RowSecurity) (lines []string) {
	if r.Enabled || r.Forced {
		lines = append(lines, "row security"+bindtest.Flags(map[string]bool{"enabled": r.Enabled, "forced": r.Forced}))
	}
	for _, p := range r.Policies {
		line := fmt.Sprintf("policy %s for %s to", p.Name, p.Command)
		for _, role := range p.Roles {
			line += " " + roleName(s, role)
		}
		if p.Using != nil {
			line += ", using " + conditionText(s, p.Using)
		}
		if p.Check != nil {
			line += ", with check " + conditionText(s, p.Check)
		}
		lines = append(lines, line+bindtest.Flags(map[string]bool{"restrictive": p.Restrictive}))
	}
	return lines
}

func describeDefinition(s *catalog.Snapshot, d *catalog.Definition) (lines []string) {
	switch {
	case d.Sequence != nil:
		q := d.Sequence
		lines = append(lines, fmt.Sprintf("%s from %d by %d, range %d to %d, cache %d", q.Type, q.Start, q.Increment, q.Min, q.Max, q.Cache)+
			bindtest.Flags(map[string]bool{"cycle": q.Cycle, "identity": q.Identity}))
		if t := s.TableByOID(q.Owner.Table); t != nil {
			lines = append(lines, "owned by "+t.Name+"."+s.ColumnOf(t.OID, q.Owner.Column).Name)
		}
	case d.Enum != nil:
		var labels []string
		for _, v := range d.Enum.Values {
			labels = append(labels, v.Label)
		}
		lines = append(lines, fmt.Sprintf("enum %q", labels))
	case d.Domain != nil:
		lines = append(lines, "domain over "+d.Domain.Base.String())
		if parent := s.Definitions.Get(d.Domain.Parent); parent != nil {
			lines = append(lines, "based on "+parent.Name)
		}
		if d.Domain.Default != nil {
			lines = append(lines, "default "+d.Domain.Default.Text)
		}
		for _, k := range d.Domain.Checks {
			lines = append(lines, bindtest.DescribeCheck(k))
		}
	}
	return lines
}

func describeRole(s *catalog.Snapshot, r *catalog.Role) []string {
	lines := []string{fmt.Sprintf("connection limit %d", r.ConnectionLimit) + bindtest.Flags(map[string]bool{
		"superuser": r.Superuser, "createrole": r.CreateRole, "createdb": r.CreateDB, "login": r.Login, "noinherit": r.NoInherit,
		"replication": r.Replication, "bypassrls": r.BypassRLS, "password": r.Secret != "",
		"valid until " + r.ValidUntil.UTC().Format("2006-01-02"): !r.ValidUntil.IsZero(), "comment " + r.Comment: r.Comment != "",
	})}
	for _, m := range r.MemberOf {
		lines = append(lines, "member of "+roleName(s, m.Role)+bindtest.Flags(map[string]bool{"admin": m.Admin}))
	}
	for _, d := range r.DefaultPrivileges {
		scope := "any schema"
		if d.Schema != 0 {
			scope = s.SchemaName(d.Schema)
		}
		lines = append(lines, fmt.Sprintf("default privileges for each %s in %s: %s", d.Class, scope, describeACL(s, d.ACL)))
	}
	return lines
}

// describeEntry describes an object's owner, privileges and comments, as far as they differ from the defaults.
func describeEntry(s *catalog.Snapshot, e *catalog.Entry) (lines []string) {
	if e.Owner != catalog.BootstrapRole {
		lines = append(lines, "owner "+roleName(s, e.Owner))
	}
	if e.ACL != nil {
		lines = append(lines, "privileges "+describeACL(s, e.ACL))
	}
	for _, c := range slices.Sorted(maps.Keys(e.Columns)) {
		lines = append(lines, fmt.Sprintf("privileges on column %d %s", c, describeACL(s, e.Columns[c])))
	}
	for _, c := range e.Comments {
		on := map[catalog.CommentTarget]string{
			catalog.ColumnComment: fmt.Sprint(" on column ", c.Column), catalog.ConstraintComment: " on constraint " + c.Name,
			catalog.IndexComment: " on index " + c.Name, catalog.RowSecurityPolicyComment: " on policy " + c.Name,
		}
		lines = append(lines, fmt.Sprintf("comment%s: %s", on[c.Target], c.Text))
	}
	return lines
}

func describeACL(s *catalog.Snapshot, acl privilege.ACL) string {
	items := make([]string, len(acl))
	for i := range acl {
		items[i] = acl[i].Text(func(id object.RoleID) string { return roleName(s, id) })
	}
	return fmt.Sprint(items)
}

func roleName(s *catalog.Snapshot, id object.RoleID) string {
	if id == privilege.Public {
		return "public"
	}
	if r := s.RoleByID(id); r != nil {
		return r.Name
	}
	return fmt.Sprint("unknown role ", id)
}
