package tables

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// CreateIndex binds CREATE INDEX.
func CreateIndex(ctx context.Context, b *core.Binder, s *ast.CreateIndex) (*plan.Plan, error) {
	base, err := b.Names.LookupAlterable(s.Table)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	if base.IsView() {
		return nil, pgerror.New(pgerror.WrongObjectType, "cannot create index on relation \"%s\"", base.Name).WithDetail("This operation is not supported for views.")
	}
	b.Privileges.RequireOwnership(base.OID, catalog.TableClass)
	a := NewAlterer(b, base)
	p := &plan.Plan{Tag: "CREATE INDEX", Root: a.Plan}
	if s.Name != "" && RelationExists(b, catalog.QualifiedName{Schema: base.Schema, Name: s.Name}) {
		if !s.IfNotExists {
			return nil, pgerror.New(pgerror.DuplicateTable, "relation %q already exists", s.Name)
		}
		a.Plan.NoOp, a.Plan.Notices = true, []plan.Notice{plan.ExistsNotice(s.Name)}
		return p, nil
	}
	if s.Concurrently && base.Division != nil {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "cannot create index on partitioned table %q concurrently", base.Name)
	}
	if err := a.defineIndex(s); err != nil {
		return nil, err
	}
	a.Changed, a.Plan.Concurrently = true, s.Concurrently
	return p, a.FinishWithSubtables(ctx, Recursion{only: s.Only})
}

// RelationExists reports whether a table, index or sequence has the name n.
func RelationExists(b *core.Binder, n catalog.QualifiedName) bool {
	of, _ := b.Config.Catalog.IndexNamed(n)
	return of != nil || b.Config.Catalog.TablesByName.Get(n) != nil || b.Config.Catalog.DefinitionOIDs.Get(n) != 0
}

// relationExists is like RelationExists, but takes into account the indexes that the statement has added or
// dropped.
func (d *Builder) relationExists(name string) bool {
	n := catalog.QualifiedName{Schema: d.Table.Schema, Name: name}
	if of, _ := d.Binder.Config.Catalog.IndexNamed(n); of != nil && of.OID == d.Table.OID {
		return d.Table.HasIndex(name)
	}
	return name == d.Table.Name || d.Table.HasIndex(name) || RelationExists(d.Binder, n)
}

// defineIndex adds the index that s describes to the table.
func (a *Alterer) defineIndex(s *ast.CreateIndex) error {
	x := catalog.Index{Name: s.Name, Method: cmp.Or(s.Method, "btree"), Unique: s.Unique, NullsNotDistinct: s.Unique && s.NullsNotDistinct, Scope: catalog.IndexScope(s.Scope)}
	method := bundled.MethodNamed(x.Method)
	if !ast.IsBuiltinMethod(x.Method) && (method == nil || a.Binder.Config.Catalog.Extension(method.Extension) == nil) {
		return pgerror.New(pgerror.UndefinedObject, "access method %q does not exist", x.Method)
	}
	if x.Unique && x.Method != "btree" {
		return pgerror.New(pgerror.FeatureNotSupported, "access method %q does not support unique indexes", x.Method)
	}
	if x.Method == "gin" || method != nil {
		if err := checkUnorderedIndex(s); err != nil {
			return err
		}
	}
	if x.Global() && x.Method != "btree" && x.Method != "hash" {
		return pgerror.NotSupported("a global index with access method %q", x.Method)
	}
	names, err := a.bindIndexParts(&x, s)
	if err != nil {
		return err
	}
	whyUnused := "Index entries are not maintained for this combination of access method, key types and expressions."
	if method != nil {
		if x.Options, err = checkExtensionIndex(method, x.Keys, s.Options); err != nil {
			return err
		}
		whyUnused = method.Notice
	}
	if x.Name == "" {
		x.Name = a.chooseIndexName(a.indexNameParts(names, x.Include), "idx")
	}
	if x.Reads, err = indexReadColumns(&x); err != nil {
		return err
	}
	if err := a.addIndex(x); err != nil {
		return err
	}
	added := &a.Table.Indexes[len(a.Table.Indexes)-1]
	if err := a.chooseIndexStorage(added); err != nil {
		return err
	}
	if !x.Global() && localEntries(a.Table, *added) == nil {
		a.noticeUnusedIndex(added, whyUnused)
	}
	return nil
}

// bindIndexParts sets the keys, the included columns, the built-in storage parameters and the predicate of x. It returns the parts of
// a generated name that stand for the keys.
func (d *Builder) bindIndexParts(x *catalog.Index, s *ast.CreateIndex) (names []string, err error) {
	if len(s.Keys)+len(s.Include) > maxKeyColumns {
		return nil, pgerror.New(pgerror.TooManyColumns, "cannot use more than %d columns in an index", maxKeyColumns)
	}
	names = make([]string, len(s.Keys))
	for i := range s.Keys {
		k, err := d.indexKey(&s.Keys[i])
		if err != nil {
			return nil, err
		}
		if k.Operators != "" && !hasOperatorClass(d.Binder, k.Operators) {
			return nil, pgerror.New(pgerror.UndefinedObject, "operator class %q does not exist for access method %q", k.Operators, x.Method)
		}
		if x.Global() {
			if err := checkIndexKeyType(k.Type); err != nil {
				return nil, err
			}
		}
		if k.Column >= 0 {
			names[i] = d.Table.Columns[k.Column].Name
		} else {
			names[i] = exprKeyName(s.Keys[i].Expr)
		}
		x.Keys = append(x.Keys, k)
	}
	if x.Include, err = d.includeColumns(s.Include); err != nil {
		return nil, err
	}
	if ast.IsBuiltinMethod(x.Method) {
		if x.Options, err = indexOptions(x.Method, s.Options); err != nil {
			return nil, err
		}
	}
	if s.Where != nil {
		if x.Where, err = d.bindIndexExpr(s.Where, s.WhereText, true); err != nil {
			return nil, err
		}
	}
	return names, nil
}

// checkUnorderedIndex rejects the clauses that make no sense for an index of terms or of vectors.
func checkUnorderedIndex(s *ast.CreateIndex) error {
	var what string
	switch {
	case len(s.Include) > 0:
		what = "included columns"
	case slices.ContainsFunc(s.Keys, func(k ast.IndexKey) bool { return k.Desc }):
		what = "ASC/DESC options"
	case slices.ContainsFunc(s.Keys, func(k ast.IndexKey) bool { return k.Nulls != ast.NullsDefault }):
		what = "NULLS FIRST/LAST options"
	default:
		return nil
	}
	return pgerror.New(pgerror.FeatureNotSupported, "access method %q does not support %s", s.Method, what)
}

// exprKeyName returns the part of a generated index name that stands for an expression key.
func exprKeyName(e ast.Expr) string {
	if name := (ast.SelectItem{Expr: e}).Name(); name != "?column?" {
		return name
	}
	return "expr"
}

// indexNameParts returns the names of an index's keys and included columns. Repeated names get a numeric suffix.
func (d *Builder) indexNameParts(keys []string, include []int) (parts []string) {
	for _, c := range include {
		keys = append(keys, d.Table.Columns[c].Name)
	}
	for _, name := range keys {
		part := name
		for n := 1; slices.Contains(parts, part); n++ {
			part = name + strconv.Itoa(n)
		}
		parts = append(parts, part)
	}
	return parts
}

// includeColumns resolves the columns of an INCLUDE clause.
func (d *Builder) includeColumns(names []ast.Ident) (list []int, err error) {
	for _, name := range names {
		i := d.FindColumn(name.Name)
		if i < 0 {
			return nil, pgerror.New(pgerror.UndefinedColumn, "column %q does not exist", name.Name)
		}
		list = append(list, i)
	}
	return list, nil
}

func (a *Alterer) noticeUnusedIndex(x *catalog.Index, why string) {
	a.Plan.Notices = append(a.Plan.Notices, plan.Notice{Code: pgerror.SuccessfulCompletion,
		Message: fmt.Sprintf("index %q is in the catalog, but queries do not use it", x.Name), Detail: why})
}

// limitIndexCost bounds the time spent on evaluating index expressions while a log entry is applied. The table's
// indexes share one budget, index.MaxNodes, and are charged against it from oldest to newest. An index that exceeds
// the remaining budget gets no local entries.
func (a *Alterer) limitIndexCost() {
	left := index.MaxNodes
	for i := range a.Table.Indexes {
		x := &a.Table.Indexes[i]
		switch n := localEntries(a.Table, *x); {
		case n == nil:
		case n.Nodes <= left:
			left -= n.Nodes
		case x.Global():
			x.Ordered = false
		default:
			x.TooCostly = true
			releaseValueColumns(x)
			a.Table.DropUnusedIndexStorage()
			a.noticeUnusedIndex(x, "The expressions and predicates of the table's indexes would take too long to evaluate for each row.")
		}
	}
}

func (d *Builder) indexKey(k *ast.IndexKey) (catalog.IndexKey, error) {
	out := catalog.IndexKey{Column: -1, Operators: k.Operators, Descending: k.Desc, NullsFirst: k.Desc, Excludes: k.Excludes}
	if bundled.OfClass(k.Operators) == "btree_gist" { // each is the default for its type
		out.Operators = ""
	}
	if k.Nulls != ast.NullsDefault {
		out.NullsFirst = k.Nulls == ast.NullsFirst
	}
	e, collation := k.Expr, k.Collation
	if clause, ok := e.(*ast.Collate); ok { // (x COLLATE c) means x COLLATE c
		e, collation = clause.X, cmp.Or(collation, &clause.Name)
	}
	if k.Column != "" {
		if out.Column = d.FindColumn(k.Column); out.Column < 0 {
			return out, pgerror.New(pgerror.UndefinedColumn, "column %q does not exist", k.Column)
		}
		out.Type = d.Table.Columns[out.Column].Type
		err := d.setKeyCollation(&out, collation)
		return out, err
	}
	var err error
	if out.Value, err = d.bindIndexExpr(e, k.Text, false); err != nil {
		return out, err
	}
	x, err := expr.Decode(out.Value.Expr)
	if err == nil {
		out.Type = x.Type()
		err = d.setKeyCollation(&out, collation)
	}
	if c, ok := x.(*expr.Column); ok { // a plain column in parentheses
		out.Column, out.Value = c.Index, nil
	}
	return out, err
}

// bindIndexExpr binds an index predicate if condition is true, and a key expression otherwise.
func (d *Builder) bindIndexExpr(e ast.Expr, text string, condition bool) (*catalog.StoredExpr, error) {
	clause, what := "index expressions", "index expression"
	if condition {
		clause, what = "index predicates", "index predicate"
	}
	p := &bind.ClauseContext{Name: clause, Scope: bind.RowScope(d.Table), NoSubqueries: pgerror.New(pgerror.FeatureNotSupported, "cannot use subquery in %s", what),
		NoParams: pgerror.New(pgerror.UndefinedParameter, "there is no parameter in an %s", what)}
	var x expr.Expr
	var err error
	if condition {
		x, err = d.Binder.Exprs.Condition(e, "WHERE", p)
	} else if x, err = d.Binder.Exprs.Expr(e, p); err == nil {
		x, err = expr.ResolveUnknown(x)
	}
	if err != nil {
		return nil, err
	}
	if x, err = Fold(d.Binder, x); err != nil {
		return nil, err
	}
	if !immutable(x) {
		return nil, pgerror.New("42P17", "functions in %s must be marked IMMUTABLE", what)
	}
	encoded, err := bind.EncodeStoredExpr(x)
	return &catalog.StoredExpr{Text: strings.TrimSpace(text), Expr: encoded}, err
}

// immutable reports whether x has the same value in every session and at all times. As in PostgreSQL, casts from
// floats and bytea to text count as immutable.
func immutable(x expr.Expr) bool {
	x, err := expr.Rewrite(x, func(e expr.Expr) (expr.Expr, error) {
		if c, ok := e.(*expr.Cast); ok && (c.Arg.Type().IsFloat() || c.Arg.Type().Is(datum.Bytea)) && expr.VolatilityOf(c.Arg) == expr.Immutable && !expr.NeedsSession(c.Arg) {
			return expr.NewConst(datum.Null, c.Type()), nil
		}
		return e, nil
	})
	return err == nil && expr.VolatilityOf(x) == expr.Immutable && !expr.NeedsSession(x)
}

// chooseIndexName generates an unused index name as PostgreSQL does.
func (d *Builder) chooseIndexName(columns []string, label string) string {
	names := constraintNames(d.Table)
	taken := func(name string) bool {
		return names[name] || d.relationExists(name)
	}
	name := MakeObjectName(d.Table.Name, strings.Join(columns, "_"), label)
	for n := 1; taken(name); n++ {
		name = MakeObjectName(d.Table.Name, strings.Join(columns, "_"), label+strconv.Itoa(n))
	}
	return name
}

// maxIndexes is the maximum number of indexes per table. It bounds the time to apply a log entry, which writes a row
// and all its index entries in one step. Writing a long index entry takes about 10 microseconds.
const maxIndexes = 500

// addIndex adds an index. A global index on an existing table is marked as still to be built.
func (d *Builder) addIndex(x catalog.Index) (err error) {
	if len(d.Table.Indexes) >= maxIndexes {
		return pgerror.New(pgerror.ProgramLimitExceeded, "tables can have at most %d indexes", maxIndexes)
	}
	x.Building, x.Ordered = x.NeedsEntryTable() && d.Table.ID != 0, x.Unique
	x.Reads, err = indexReadColumns(&x)
	at := len(d.Table.Indexes)
	if x.Primary && d.Table.ID == 0 { // the primary key comes first, regardless of statement order
		at = 0
	}
	d.Table.Indexes = slices.Insert(d.Table.Indexes, at, x)
	return err
}

// addUniqueConstraint adds a UNIQUE or EXCLUDE constraint or an index-backed primary key. In CREATE TABLE, a UNIQUE
// constraint that duplicates the primary key or an earlier constraint is skipped.
func (d *Builder) addUniqueConstraint(con *ast.Constraint, columns []int) error {
	if con.Kind == ast.ExcludeConstraint {
		return d.addExclusion(con)
	}
	t := d.Table
	include, err := d.includeColumns(con.Include)
	if err != nil {
		return err
	}
	same := func(x catalog.Index) bool {
		return slices.Equal(x.Include, include) && x.Deferrable == con.Deferrable && x.Deferred == con.Deferred && x.NullsNotDistinct == con.NullsNotDistinct
	}
	if t.ID == 0 && con.Kind == ast.UniqueConstraint && (!t.HiddenKey() && slices.Equal(t.PrimaryKey, columns) && same(catalog.Index{}) ||
		slices.ContainsFunc(t.Indexes, func(x catalog.Index) bool {
			return x.Constraint && x.Unique && slices.Equal(x.Columns(), columns) && same(x)
		})) {
		return nil
	}
	if len(columns)+len(include) > maxKeyColumns {
		return pgerror.New(pgerror.TooManyColumns, "cannot use more than %d columns in an index", maxKeyColumns)
	}
	x := catalog.Index{Name: con.Name, Method: "btree", Unique: true, Constraint: true, Primary: con.Kind == ast.PrimaryKeyConstraint,
		Deferrable: con.Deferrable, Deferred: con.Deferred, NullsNotDistinct: con.NullsNotDistinct, Include: include}
	if x.Options, err = indexOptions(x.Method, con.Options); err != nil {
		return err
	}
	names := make([]string, len(columns))
	for i, c := range columns {
		if err := checkIndexKeyType(t.Columns[c].Type); err != nil {
			return err
		}
		x.Keys, names[i] = append(x.Keys, catalog.IndexKey{Column: c, Type: t.Columns[c].Type}), t.Columns[c].Name
	}
	switch {
	case x.Name == "" && x.Primary:
		x.Name = d.chooseIndexName(nil, "pkey")
	case x.Name == "":
		x.Name = d.chooseIndexName(d.indexNameParts(names, include), "key")
	case HasConstraint(t, x.Name):
		return pgerror.New(pgerror.DuplicateObject, "constraint %q for relation %q already exists", x.Name, t.Name)
	case d.relationExists(x.Name):
		return pgerror.New(pgerror.DuplicateTable, "relation %q already exists", x.Name)
	}
	return d.addIndex(x)
}

// DropIndex binds DROP INDEX.
func DropIndex(ctx context.Context, b *core.Binder, s *ast.DropIndex) (*plan.Plan, error) {
	b.Names.IsDrop = true
	var all []*Alterer
	var notices []plan.Notice
	for _, n := range s.Names {
		a, x, err := LookupIndex(b, n, s.IfExists)
		if _, missed := b.Names.LookupForDDL(n); a.Table == nil && missed == nil {
			return nil, pgerror.New(pgerror.WrongObjectType, "%q is not an index", n.Name)
		}
		switch {
		case err != nil:
			return nil, err
		case a.Table == nil:
			notices = append(notices, a.Plan.Notices...)
			continue
		case inheritedIndex(b, a.Base, n.Name) != "":
			above := inheritedIndex(b, a.Base, n.Name)
			return nil, pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop index %s because index %s requires it", n.Name, above).
				WithHint("You can drop index %s instead.", above)
		case s.Concurrently && a.Base.Division != nil:
			return nil, pgerror.New(pgerror.FeatureNotSupported, "cannot drop partitioned index %q concurrently", n.Name)
		case x == nil || x.Constraint:
			return nil, pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop index %s because constraint %s on table %s requires it", n.Name, n.Name, b.Names.DisplayTableName(a.Base)).
				WithHint("You can drop constraint %s on table %s instead.", n.Name, b.Names.DisplayTableName(a.Base))
		}
		if at := slices.IndexFunc(all, func(o *Alterer) bool { return o.Base == a.Base }); at >= 0 {
			a = all[at]
		} else {
			all = append(all, a)
		}
		i := slices.IndexFunc(a.Table.Indexes, func(x catalog.Index) bool { return x.Name == n.Name })
		if i < 0 {
			continue // named twice
		}
		if err := a.removeIndex(i, s.Cascade, "index "+n.Name); err != nil {
			return nil, err
		}
	}
	out := &plan.AlterTable{NoOp: true}
	for i, a := range all {
		if err := a.FinishWithSubtables(ctx, Recursion{cascade: s.Cascade}); err != nil {
			return nil, err
		}
		switch {
		case len(all) > 1 && len(a.Plan.Altered) > 0: // could conflict with the changes to the other tables
			return nil, pgerror.NotSupported("dropping indexes of several tables together with dependent foreign keys in one statement")
		case i == 0:
			out = a.Plan
		default:
			out.Altered, notices = append(out.Altered, a.Plan.Spec), append(notices, a.Plan.Notices...)
			out.Following = append(out.Following, a.Plan.Following...)
		}
	}
	out.Notices, out.Concurrently = append(out.Notices, notices...), s.Concurrently
	return &plan.Plan{Tag: "DROP INDEX", Root: out}, nil
}

// removeIndex drops index i and the foreign keys that depend on it. Without cascade it fails if there are any.
func (a *Alterer) removeIndex(i int, cascade bool, what string) error {
	index := a.Table.Indexes[i]
	needing := a.dropReferencingKeys(func(k *catalog.ForeignKey) bool { return a.needsIndex(k, index.OID) }, "index "+index.Name)
	if err := a.reportCascade(needing, cascade, what); err != nil {
		return err
	}
	if a.Table.Indexes[i].Primary {
		if last := a.Table.PrimaryKey[len(a.Table.PrimaryKey)-1]; !a.Table.Columns[last].Hidden { // the storage key ends with its columns
			return a.dropPrimaryKey(cascade)
		}
		a.HasPrimaryKey = false
	}
	a.Table.Indexes = slices.Delete(a.Table.Indexes, i, i+1)
	a.Table.DropUnusedIndexStorage()
	a.Changed = true
	return nil
}

// eachIndexExpr calls fn for each key expression and predicate of the table's indexes. fn may replace the
// expression.
func (a *Alterer) eachIndexExpr(fn func(c **catalog.StoredExpr) error) error {
	for i := range a.Table.Indexes {
		x := &a.Table.Indexes[i]
		x.Keys = slices.Clone(x.Keys)
		for n := range x.Keys {
			if err := fn(&x.Keys[n].Value); err != nil {
				return err
			}
		}
		if err := fn(&x.Where); err != nil {
			return err
		}
	}
	return nil
}

// dropKeysOnColumn drops the indexes and foreign keys that use a column.
func (a *Alterer) dropKeysOnColumn(column int, cascade bool) error {
	t := a.Table
	for i := len(t.Indexes) - 1; i >= 0; i-- {
		if x := &t.Indexes[i]; !slices.Contains(x.Reads, column) && !slices.Contains(x.Include, column) {
			continue
		}
		if err := a.removeIndex(i, cascade, "column "+t.Columns[column].Name+" of table "+a.Binder.Names.DisplayTableName(a.Base)); err != nil {
			return err
		}
	}
	t.ForeignKeys = slices.DeleteFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return slices.Contains(k.Columns, column) })
	return nil
}

// indexReadColumns returns the columns that the keys and the predicate of an index read, in ascending order.
func indexReadColumns(x *catalog.Index) ([]int, error) {
	used := map[int]bool{}
	conditions := []*catalog.StoredExpr{x.Where}
	for i := range x.Keys {
		if x.Keys[i].Column >= 0 {
			used[x.Keys[i].Column] = true
		}
		conditions = append(conditions, x.Keys[i].Value)
	}
	for _, c := range conditions {
		if c == nil {
			continue
		}
		e, err := expr.Decode(c.Expr)
		if err != nil {
			return nil, err
		}
		expr.Columns(e, used)
	}
	return slices.Sorted(maps.Keys(used)), nil
}

// AlterIndex binds ALTER INDEX.
func AlterIndex(ctx context.Context, b *core.Binder, s *ast.AlterIndex) (*plan.Plan, error) {
	a, x, err := LookupIndex(b, s.Name, s.IfExists)
	if pgerror.HasCode(err, pgerror.UndefinedObject) {
		err = pgerror.New(pgerror.UndefinedTable, "relation %q does not exist", resolve.QualifiedName(s.Name))
	}
	if err != nil || a.Table == nil {
		return &plan.Plan{Tag: "ALTER INDEX", Root: a.Plan}, err
	}
	if s.Attach != nil {
		return attachIndex(ctx, b, a.Base, s.Name.Name, *s.Attach)
	}
	if err := a.alterIndexOptions(x, s); err != nil {
		return nil, err
	}
	if s.To.Name == "" {
		return &plan.Plan{Tag: "ALTER INDEX", Root: a.Plan}, a.Finish(ctx)
	}
	b.Privileges.RequireSchema(a.Table.Schema, privilege.Create)
	if RelationExists(b, catalog.QualifiedName{Schema: a.Table.Schema, Name: s.To.Name}) {
		return nil, pgerror.New(pgerror.DuplicateTable, "relation %q already exists", s.To.Name)
	}
	if x == nil || x.Constraint {
		if err := a.renameConstraint(&ast.RenameConstraint{Pos: s.Pos, From: ast.Ident{Name: s.Name.Name}, To: s.To}); err != nil {
			return nil, err
		}
	} else {
		a.RenameComments(catalog.IndexComment, x.Name, s.To.Name)
		a.Table.RenameIndex(x, s.To.Name)
		a.Changed = true
	}
	return &plan.Plan{Tag: "ALTER INDEX", Root: a.Plan}, a.FinishWithSubtables(ctx, Recursion{only: true})
}

// LookupIndex finds the index named n and returns a Alterer for its table. x is nil if n names the storage
// key. If the index does not exist and ifExists is true, a.table is nil.
func LookupIndex(b *core.Binder, n ast.TableName, ifExists bool) (a *Alterer, x *catalog.Index, err error) {
	schemas := b.Names.SearchPath()
	if n.Schema != "" {
		schema := b.Names.LookupSchema(n.Schema)
		if schema == nil && ifExists {
			return &Alterer{Plan: &plan.AlterTable{NoOp: true, Notices: []plan.Notice{core.SkipNotice("schema %q does not exist", n.Schema)}}}, nil, nil
		}
		if schema == nil {
			return &Alterer{}, nil, resolve.UndefinedSchemaError(n.Schema)
		}
		schemas = schemas[:0:0]
		schemas = append(schemas, schema.ID)
	}
	for _, schema := range schemas {
		if t, _ := b.Config.Catalog.IndexNamed(catalog.QualifiedName{Schema: schema, Name: n.Name}); t != nil {
			b.Names.DependOnTable(t)
			owner := catalog.RequiredPrivilege{OID: t.OID, Class: catalog.TableClass, Owner: true}
			if b.Names.IsDrop {
				owner.OwningSchema = t.Schema
			}
			b.Privileges.Require(owner)
			a = NewAlterer(b, t)
			if i := slices.IndexFunc(a.Table.Indexes, func(x catalog.Index) bool { return x.Name == n.Name }); i >= 0 {
				x = &a.Table.Indexes[i]
			}
			return a, x, nil
		}
	}
	if ifExists {
		a = &Alterer{Plan: &plan.AlterTable{NoOp: true, Notices: []plan.Notice{core.SkipNotice("index %q does not exist", n.Name)}}}
		return a, nil, nil
	}
	return &Alterer{}, nil, pgerror.New(pgerror.UndefinedObject, "index %q does not exist", n.Name)
}
