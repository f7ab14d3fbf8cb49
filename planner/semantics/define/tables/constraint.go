package tables

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// defineConstraints adds table-level constraints.
func (d *Builder) defineConstraints(list []ast.Constraint) error {
	for i := range list {
		con := &list[i]
		if err := cmp.Or(d.Binder.Budget.Interrupted(), checkConstraintSupported(con)); err != nil {
			return err
		}
		if con.Index != "" {
			return pgerror.New(pgerror.FeatureNotSupported, "cannot use an existing index in CREATE TABLE").At(con.Position())
		}
		switch con.Kind {
		case ast.NotNullConstraint:
			columns, err := d.keyColumns(con)
			if err != nil {
				return err
			}
			d.Table.Columns[columns[0]].NotNull = true
		case ast.CheckConstraint:
			d.pendingChecks = append(d.pendingChecks, pendingCheck{*con})
		case ast.PrimaryKeyConstraint:
			columns, err := d.keyColumns(con)
			if err != nil {
				return err
			}
			if err := d.setPrimaryKey(con, columns); err != nil {
				return err
			}
		case ast.UniqueConstraint, ast.ExcludeConstraint:
			columns, err := d.keyColumns(con)
			if err != nil {
				return err
			}
			d.pendingUniques = append(d.pendingUniques, pendingKey{con, columns})
		case ast.ForeignKeyConstraint:
			columns, err := d.keyColumns(con)
			if err != nil {
				return err
			}
			d.pendingForeignKeys = append(d.pendingForeignKeys, pendingKey{con, columns})
		}
	}
	return nil
}

func (d *Builder) keyColumns(con *ast.Constraint) ([]int, error) {
	var out []int
	for _, name := range con.Columns {
		i := slices.IndexFunc(d.Table.Columns, func(c catalog.Column) bool { return c.HasName(name.Name) })
		if i < 0 {
			if con.Kind == ast.ForeignKeyConstraint {
				return nil, pgerror.New(pgerror.UndefinedColumn, "column %q referenced in foreign key constraint does not exist", name.Name)
			}
			return nil, pgerror.New(pgerror.UndefinedColumn, "column %q named in key does not exist", name.Name).At(con.Position())
		}
		if slices.Contains(out, i) {
			if con.Kind == ast.ForeignKeyConstraint {
				return nil, pgerror.New(pgerror.InvalidForeignKey, "foreign key referencing-columns list must not contain duplicates")
			}
			what := map[bool]string{true: "unique", false: "primary key"}[con.Kind == ast.UniqueConstraint]
			return nil, pgerror.New(pgerror.DuplicateColumn, "column %q appears twice in %s constraint", name.Name, what).At(con.Position())
		}
		out = append(out, i)
	}
	return out, nil
}

// setPrimaryKey declares the primary key, which normally becomes the storage key. It is enforced by a unique index
// instead in three cases:
//
//   - The existing table already has a storage key (but see replaceHiddenKey).
//   - The key is deferrable, so two rows may temporarily have the same value.
//   - A key column has a type that a storage key cannot hold.
func (d *Builder) setPrimaryKey(con *ast.Constraint, columns []int) error {
	t := d.Table
	if d.HasPrimaryKey {
		return pgerror.New(pgerror.InvalidTableDefinition, "multiple primary keys for table %q are not allowed", t.Name).At(con.Position())
	}
	if len(columns) > maxKeyColumns {
		return pgerror.New(pgerror.TooManyColumns, "cannot use more than %d columns in an index", maxKeyColumns)
	}
	if t.ID == 0 && con.Name != "" && d.relationExists(con.Name) {
		return pgerror.New(pgerror.DuplicateTable, "relation %q already exists", con.Name)
	}
	if _, err := d.includeColumns(con.Include); err != nil { // only validated: a lookup by key returns all columns anyway
		return err
	}
	options, err := indexOptions("btree", con.Options)
	if err != nil {
		return err
	}
	d.HasPrimaryKey = true
	if con.Deferrable || t.ID != 0 && t.PrimaryKey != nil || !d.canBeStorageKey(columns) {
		d.pendingUniques = append(d.pendingUniques, pendingKey{con, columns})
	} else {
		t.PrimaryKey, t.KeyName = columns, con.Name
		t.KeyOptions = options
	}
	for _, i := range columns {
		c := &t.Columns[i]
		c.NotNull = true
		if err := checkIndexKeyType(c.Type); err != nil {
			return err
		}
	}
	return nil
}

// canBeStorageKey reports whether the types of all the columns are allowed in a storage key.
func (d *Builder) canBeStorageKey(columns []int) bool {
	return !slices.ContainsFunc(columns, func(c int) bool { return checkStorageKeyType(d.Table.Columns[c].Type) != nil })
}

// checkStorageKeyType rejects types that a storage key cannot hold. Storage keys must support ordered scans.
func checkStorageKeyType(t datum.Type) error {
	if elem, _ := t.Elem(); t.Is(datum.JSONB) || elem.Is(datum.JSONB) {
		return pgerror.NotSupported("a primary key of type %s", t).WithHint("Use a UNIQUE constraint instead.")
	}
	return checkIndexKeyType(t)
}

func noDefaultClassError(t datum.Type, method string) error {
	return pgerror.New(pgerror.UndefinedObject, "data type %s has no default operator class for access method %q", t.WithMod(-1), method).
		WithHint("You must specify an operator class for the index or define a default operator class for the data type.")
}

// checkIndexKeyType rejects types that a global index key cannot hold. These keys only need to support equality
// lookups.
func checkIndexKeyType(t datum.Type) error {
	if !t.IsComparable() && !t.IsArray() {
		return noDefaultClassError(t, "btree")
	}
	if elem, _ := t.Elem(); !t.IsComparable() || t.IsComposite() || elem.IsComposite() {
		return pgerror.NotSupported("a key of type %s", t)
	}
	return nil
}

// CompleteStorageKey adds a hidden uuid key column if the table has no key, and names the storage key if it has no
// name. The uuid starts with a timestamp, so new rows are stored next to each other in an empty key range.
func (d *Builder) CompleteStorageKey() error {
	t := d.Table
	if t.PrimaryKey == nil {
		name := "_id"
		for n := 1; slices.ContainsFunc(t.Columns, func(c catalog.Column) bool { return c.Name == name }); n++ {
			name = "_id" + strconv.Itoa(n)
		}
		x, err := expr.NewFunction("uuid_generate_v7")
		if err != nil {
			return err
		}
		t.PrimaryKey = []int{len(t.Columns)}
		t.Columns = append(t.Columns, catalog.Column{Name: name, Type: datum.UUID, NotNull: true, Hidden: true,
			Default: &catalog.DefaultExpr{Text: "uuid_generate_v7()", Expr: expr.Append(nil, x)}})
	}
	if t.KeyName == "" {
		t.KeyName = d.chooseIndexName(nil, "pkey")
	}
	return nil
}

// MakeObjectName generates a constraint name as PostgreSQL does. The longer of table and column is truncated until
// the name fits.
func MakeObjectName(table, column, label string) string {
	over := maxName - 1 - len(label)
	if column != "" {
		over--
	}
	for len(table)+len(column) > over {
		if len(table) > len(column) {
			table = cutRune(table)
		} else {
			column = cutRune(column)
		}
	}
	if column != "" {
		return table + "_" + column + "_" + label
	}
	return table + "_" + label
}

// cutRune removes the last UTF-8 character of s.
func cutRune(s string) string {
	s = s[:len(s)-1]
	for len(s) > 0 && s[len(s)-1]&0xc0 == 0x80 {
		s = s[:len(s)-1]
	}
	if len(s) > 0 && s[len(s)-1] >= 0xc0 {
		s = s[:len(s)-1]
	}
	return s
}

// addPendingKeys adds the pending unique and foreign key constraints.
func (d *Builder) addPendingKeys() error {
	if err := d.addPendingUniques(); err != nil {
		return err
	}
	return d.addPendingForeignKeys()
}

func (d *Builder) addPendingUniques() error {
	for _, u := range d.pendingUniques {
		if err := d.Binder.Budget.Interrupted(); err != nil {
			return err
		}
		if err := d.addUniqueConstraint(u.con, u.columns); err != nil {
			return err
		}
	}
	d.pendingUniques = nil
	return nil
}

// addPendingChecks binds and adds the pending generated columns and check constraints.
func (d *Builder) addPendingChecks() error {
	if err := d.bindPendingGenerated(); err != nil {
		return err
	}
	for i := range d.pendingChecks {
		if err := d.addCheck(&d.pendingChecks[i].Constraint); err != nil {
			return err
		}
	}
	d.pendingChecks = nil
	return nil
}

func (d *Builder) addCheck(con *ast.Constraint) error {
	t := d.Table
	p := &bind.ClauseContext{Name: "check constraints", KeepsDomains: true, NoSubqueries: pgerror.New(pgerror.FeatureNotSupported, "cannot use subquery in check constraint"), Scope: bind.RowScope(t),
		NoParams: pgerror.New(pgerror.UndefinedParameter, "there is no parameter in a check constraint")}
	x, err := d.Binder.Exprs.Condition(con.Expr, "CHECK", p)
	if err != nil {
		return err
	}
	if x, err = Fold(d.Binder, x); err != nil {
		return err
	}
	if err := CheckDeterministic(x); err != nil {
		return resolve.At(err, con.Expr)
	}
	name := con.Name
	if name == "" {
		name = d.defaultCheckName(x)
	} else if HasConstraint(t, name) {
		if d.newChecks[name] {
			return pgerror.New(pgerror.DuplicateObject, "check constraint %q already exists", name)
		}
		return pgerror.New(pgerror.DuplicateObject, "constraint %q for relation %q already exists", name, t.Name)
	}
	encoded, err := bind.EncodeStoredExpr(x)
	if err != nil {
		return resolve.At(err, con.Expr)
	}
	t.Checks = append(t.Checks, catalog.CheckConstraint{
		Name: name, Text: strings.TrimSpace(con.Text), Expr: encoded, NotValid: con.NotValid && t.ID != 0, NoInherit: con.NoInherit,
	})
	if d.newChecks == nil {
		d.newChecks = map[string]bool{}
	}
	d.newChecks[name] = true
	return nil
}

// CheckDeterministic rejects a check constraint whose result depends on anything but the row. Replicas evaluate
// such a constraint, unless it calls a user-defined function.
func CheckDeterministic(x expr.Expr) error {
	if !expr.HasRoutine(x) && (expr.NeedsSession(x) || expr.VolatilityOf(x) == expr.Volatile) {
		return pgerror.NotSupported("a check constraint that is volatile or depends on the time, the session or the catalog")
	}
	return nil
}

// defaultCheckName generates a name for a check constraint. The name includes the column if the constraint reads
// exactly one.
func (d *Builder) defaultCheckName(x expr.Expr) string {
	used := map[int]bool{}
	expr.Columns(x, used)
	column := ""
	if len(used) == 1 {
		for i := range used {
			column = d.Table.Columns[i].Name
		}
	}
	name := MakeObjectName(d.Table.Name, column, "check")
	names := constraintNames(d.Table)
	for n := 1; names[name]; n++ {
		name = MakeObjectName(d.Table.Name, column, "check"+strconv.Itoa(n))
	}
	return name
}

// HasConstraint reports whether t has a constraint of any kind with that name.
func HasConstraint(t *catalog.Table, name string) bool { return constraintNames(t)[name] }

func constraintNames(t *catalog.Table) map[string]bool {
	names := make(map[string]bool)
	if !t.HiddenKey() {
		names[t.KeyName] = true
	}
	for i := range t.Checks {
		names[t.Checks[i].Name] = true
	}
	for i := range t.Indexes {
		if t.Indexes[i].Constraint {
			names[t.Indexes[i].Name] = true
		}
	}
	for i := range t.ForeignKeys {
		names[t.ForeignKeys[i].Name] = true
	}
	return names
}
