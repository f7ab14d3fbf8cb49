package pgcatalog

import (
	"context"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

func testSource(t *testing.T) *Source {
	t.Helper()
	x, err := expr.NewOperator(">", expr.NewColumn(1, datum.Int4, "n"), expr.NewConst(datum.NewInt(0), datum.Int4))
	if err != nil {
		t.Fatal(err)
	}
	account := &catalog.Table{
		ID: 16384, OID: 16384, Schema: catalog.PublicSchema, Name: "account", KeyName: "account_pkey", PrimaryKey: []int{0},
		Columns: []catalog.Column{
			{Name: "id", Type: datum.Int8, NotNull: true, Serial: true, Sequence: 16385},
			{Name: "n", Type: datum.Int4, Default: &catalog.DefaultExpr{Text: "1", Expr: expr.Append(nil, expr.NewConst(datum.NewInt(1), datum.Int4))}},
			{Name: "gone", Type: datum.Text, Dropped: true},
			{Name: "Last", Type: datum.VarcharOf(20)},
		},
		Indexes: []catalog.Index{{OID: 16390, Name: "account_n_key", Method: "btree", Reads: []int{1}, Unique: true, Constraint: true, Entries: 16391,
			Keys: []catalog.IndexKey{{Column: 1, Type: datum.Int4}}}},
		ForeignKeys: []catalog.ForeignKey{{OID: 16392, Name: "account_n_fkey", Columns: []int{1}, Parent: 16384, ParentColumns: []int{1}, OnDelete: catalog.Cascade}},
		Referrers:   []object.OID{16384},
		Checks:      []catalog.CheckConstraint{{Name: "account_n_check", Text: "n > 0", Expr: expr.Append(nil, x)}},
		Security: catalog.RowSecurity{Enabled: true, Policies: []catalog.RowSecurityPolicy{
			{Name: "own", Roles: []object.RoleID{0}, Using: &catalog.StoredExpr{Text: "n > 0", Expr: expr.Append(nil, x)}},
		}},
		Triggers: []catalog.Trigger{{Name: "counted", Function: 16420, Timing: catalog.AfterTrigger, Events: catalog.UpdateEvent, Row: true,
			Columns: []int{1}, Mode: catalog.OriginTrigger, Constraint: true}},
		Placement: catalog.Placement{Policy: "column", Options: map[string]string{"columns": "id"}},
	}
	snap := &catalog.Snapshot{Schemas: catalog.NewSchemaSet(catalog.SystemSchemas()...), Roles: catalog.PredefinedRoles()}
	snap.SetTables(map[object.TableID]*catalog.Table{})
	for _, table := range []*catalog.Table{account, testView(16400, "amount", false), testView(16410, "amount_then", true)} {
		snap.PutTable(table)
	}
	columns := []catalog.Column{{Name: "id", Type: datum.Int8, NotNull: true}}
	snap.PutTable(&catalog.Table{ID: 16440, OID: 16440, Schema: catalog.PublicSchema, Name: "event", KeyName: "event_pkey", PrimaryKey: []int{0},
		Columns: columns, Division: &catalog.Division{Strategy: catalog.ByList, Keys: []catalog.IndexKey{{Type: datum.Int8}}}})
	snap.PutTable(&catalog.Table{ID: 16450, OID: 16450, Schema: catalog.PublicSchema, Name: "event_rest", KeyName: "event_rest_pkey", PrimaryKey: []int{0},
		Columns: columns, Subtable: &catalog.Subtable{Parent: 16440, Bound: &catalog.Bound{Default: true}}})
	addTestDefinitions(snap)
	snap.PutDefinition(&catalog.Definition{OID: 16430, Class: catalog.PublicationClass, Name: "changes", Publication: &catalog.Publication{
		Database: catalog.Database, Tables: []catalog.PublishedTable{{Table: account.OID, Columns: []int{0}}}, Schemas: []object.OID{catalog.PublicSchema},
	}})
	var indexes SnapshotIndexCache
	asStored := func(_ *Source, t catalog.StoredText, _ bool) (string, error) { return t.AsStored(), nil }
	return &Source{SnapshotIndex: indexes.Of(snap), Session: Session{Deparse: asStored, Path: []object.OID{catalog.CatalogSchema, catalog.PublicSchema}, Database: "app", Statistics: testStatistics, StatisticsSummary: testStatistics}}
}

// addTestDefinitions adds routines, an operator, a composite type and a collation.
func addTestDefinitions(snap *catalog.Snapshot) {
	integer, count := catalog.TypeRef{Type: datum.Int4}, catalog.FunctionRef{OID: 16421}
	args := []catalog.RoutineArg{{Name: "n", Type: integer, Mode: catalog.InArg}}
	body := &catalog.StandardBody{Atomic: true, Statements: []*catalog.View{testView(0, "count", false).View}}
	for _, d := range []*catalog.Definition{
		{OID: 16420, Class: catalog.RoutineClass, Routine: &catalog.Routine{Name: "counted", Kind: catalog.FunctionRoutine, Language: "plpgsql",
			Source: "BEGIN END", Returns: catalog.TypeRef{Type: catalog.TriggerType}, Volatility: catalog.VolatileRoutine}},
		{OID: 16421, Class: catalog.RoutineClass, Routine: &catalog.Routine{Name: "count", Kind: catalog.FunctionRoutine, Language: "sql",
			Body: body, Args: args, Returns: integer, Volatility: catalog.StableRoutine, Settings: []string{"work_mem=1MB"}}},
		{OID: 16422, Class: catalog.RoutineClass, Routine: &catalog.Routine{Name: "counts", Kind: catalog.AggregateRoutine,
			Returns: integer, Volatility: catalog.ImmutableRoutine, Aggregate: &catalog.Aggregate{Transition: count, State: integer}}},
		{OID: 16423, Class: catalog.OperatorClass, Name: "#(0,23)", Operator: &catalog.Operator{Name: "#", Right: integer, Returns: integer, Function: count}},
		{OID: 16424, Class: catalog.CollationClass, Name: "german", Collation: &catalog.Collation{ICU: true, Locale: "de", Tag: "de"}},
		{OID: object.OID(datum.CompositeOID(16425)), Class: catalog.TypeClass, Name: "pair",
			Composite: &catalog.Composite{Attributes: []catalog.Column{{Name: "label", Type: datum.VarcharOf(5)}}}},
	} {
		if d.Schema = catalog.PublicSchema; d.Routine != nil {
			d.Name = d.Routine.Signature()
		}
		snap.PutDefinition(d)
	}
}

// testStatistics returns statistics for a table with one row.
func testStatistics(t *catalog.Table) *statistics.Table {
	s := &statistics.Table{Count: 1, Columns: make([]statistics.Column, len(t.Columns))}
	for i := range s.Columns {
		v := datum.NewInt(5)
		if t.Columns[i].Type.Kind() == datum.KindText {
			v = datum.NewText("a, b")
		}
		s.Columns[i] = statistics.Column{Distinct: 1, Common: []statistics.CommonValue{{Value: v, Share: 1}}, Bounds: []datum.Datum{v, v}}
	}
	return s
}

// testView returns a view over the table "account".
func testView(oid object.OID, name string, materialized bool) *catalog.Table {
	return &catalog.Table{
		ID: object.TableID(oid), OID: oid, Schema: catalog.PublicSchema, Name: name, PrimaryKey: []int{0},
		Columns: []catalog.Column{{Name: "key", Type: datum.Int8, NotNull: true, Hidden: true}, {Name: "n", Type: datum.Int4}},
		View: &catalog.View{
			Text: []string{"SELECT n FROM ", ""}, Uses: []catalog.NameReference{{Text: "account", Name: 1, Alias: "account"}}, Materialized: materialized,
			Names: []catalog.ReferencedTable{{Table: oid}, {Table: 16384, Columns: []string{"id", "n", "", "Last"}, Used: []int{1}}},
		},
	}
}

// empty lists the relations that have no rows in the catalog of testSource.
var empty = []string{
	"pg_settings", "pg_stat_activity", "pg_stat_progress_copy", "pg_stat_progress_create_index", "pg_locks", "pg_auth_members", "pg_default_acl", "pg_db_role_setting",
	"pg_stat_statements", "pg_stat_statements_info", "pg_cursors", "pg_prepared_statements", "pg_sequence", "pg_sequences", "pg_seclabel", "pg_seclabels", "sequences", "pg_enum", "pg_shdescription", "applicable_roles", "domains", "domain_constraints",
	"pg_stat_ssl", "pg_stat_gssapi", "pg_timezone_names", "pg_timezone_abbrevs", "pg_statio_all_sequences", "pg_statio_user_sequences", "administrable_role_authorizations",
	"column_column_usage", "column_domain_usage", "domain_udt_usage", "pg_hba_file_rules", "pg_shdepend", "pg_stat_replication", "pg_replication_slots",
	"check_constraint_routine_usage", "routine_routine_usage", "routine_sequence_usage", "view_routine_usage", "pg_statistic_ext",
}

// TestRowsMatchColumnTypes generates the rows of every system relation. Each value must match its column's type, and
// must not be NULL if PostgreSQL declares the column NOT NULL.
func TestRowsMatchColumnTypes(t *testing.T) {
	s := testSource(t)
	for _, r := range relations().all {
		n := 0
		for row, err := range s.Rows(t.Context(), &Scan{Table: &r.VirtualTable}) {
			if err != nil {
				t.Fatalf("%s: %v", r.Name, err)
			}
			n++
			for i, v := range row {
				c := r.Columns[i]
				if v.IsNull() && r.notNull[i] {
					t.Errorf("%s.%s is NULL", r.Name, c.Name)
				}
				if !v.IsNull() && v.Kind() != c.Type.Kind() {
					t.Errorf("%s.%s is of kind %s, and the column of type %s", r.Name, c.Name, v.Kind(), c.Type)
				}
			}
		}
		if n == 0 && r.generate != nil && !slices.Contains(empty, r.Name) {
			t.Errorf("%s is empty", r.Name)
		}
	}
}

// TestDependencyScanIsCancelable checks that the scan of all tables for pg_depend stops on cancellation, and that its
// partial result is not reused as if it were complete.
func TestDependencyScanIsCancelable(t *testing.T) {
	s := testSource(t)
	depend := relations().byName["pg_catalog.pg_depend"]
	onAccount := Key{Column: depend.index["refobjid"], Values: []datum.Datum{datum.NewInt(16384)}}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for _, ctx := range []context.Context{cancelled, t.Context()} {
		var last error
		ofView := false
		for row, err := range s.Rows(ctx, &Scan{Table: &depend.VirtualTable, AnyOf: []Condition{{onAccount}}}) {
			last, ofView = err, ofView || err == nil && row[0].Int() == rewriteRelation
		}
		if last != ctx.Err() || ofView != (last == nil) {
			t.Errorf("ended with %v, not %v; a view was found: %v", last, ctx.Err(), ofView)
		}
	}
}
