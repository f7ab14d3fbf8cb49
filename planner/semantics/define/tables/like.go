package tables

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// applyLike handles a LIKE clause. It copies the columns of the source table, and the properties that INCLUDING
// selects, into the new table.
func (d *Builder) applyLike(l *ast.LikeTable) error {
	from, err := likeSource(d.Binder, l)
	if err != nil {
		return err
	}
	to := make(map[int]int, len(from.Columns))
	width := len(d.Table.Columns)
	for i := range from.Columns {
		if c := &from.Columns[i]; c.Dropped || c.Hidden {
			continue
		}
		if to[i] = d.inheritedColumn(from.Columns[i].Name); to[i] < 0 {
			to[i] = width
			width++
		}
	}
	if width > MaxColumns {
		return pgerror.New(pgerror.TooManyColumns, "tables can have at most %d columns", MaxColumns)
	}
	for i := range from.Columns {
		if _, ok := to[i]; !ok {
			continue
		}
		c, err := d.likeColumn(l, &from.Columns[i], to)
		if err != nil {
			return err
		}
		d.Binder.RequireTypeUsage(core.NewTypeRef(c.Type, c.Domain))
		if to[i] >= d.inherited {
			d.Table.Columns = append(d.Table.Columns, c)
		} else if err := d.mergeColumn(to[i], c); err != nil {
			return err
		}
		d.likeComment(l, from, catalog.Comment{Target: catalog.ColumnComment, Column: i + 1}, catalog.Comment{Column: to[i] + 1})
	}
	if l.Constraints {
		for _, c := range from.DeclaredChecks() {
			if HasConstraint(d.Table, c.Name) {
				return pgerror.New(pgerror.DuplicateObject, "check constraint %q already exists", c.Name)
			}
			if c.Expr, err = remapColumns(c.Expr, to); err != nil {
				return err
			}
			c.NotValid, c.Redeclared = false, false
			d.Table.Checks = append(d.Table.Checks, c)
			d.likeComment(l, from, catalog.Comment{Target: catalog.ConstraintComment, Name: c.Name}, catalog.Comment{Name: c.Name})
		}
	}
	if l.Indexes && from.OID != 0 {
		return d.likeIndexes(l, from, to)
	}
	return nil
}

// likeSource returns the table that a LIKE clause names, or a table with OID 0 that has the attributes of a
// composite type.
func likeSource(b *core.Binder, l *ast.LikeTable) (*catalog.Table, error) {
	found, err := b.Names.LookupForDDL(l.Name)
	switch {
	case err != nil:
		t, domain, missing := b.Names.TypeOrDomain(ast.TypeName{Pos: l.Name.Pos, Schema: l.Name.Schema, Name: l.Name.Name})
		fields, ok := b.Config.Catalog.Fields(t)
		if missing != nil || domain != nil || !ok {
			return nil, err
		}
		return &catalog.Table{Name: l.Name.Name, Columns: fields}, nil
	case found.Table == nil:
		return nil, pgerror.NotSupported("LIKE with a system relation").At(l.Position())
	}
	b.Privileges.RequireTable(found.Table.OID, privilege.Select, catalog.WholeTable)
	return found.Table, nil
}

// likeComment copies the comment on a column, constraint or index if INCLUDING COMMENTS is set. The last two
// arguments identify the original and its copy in the new table, each by column number or by name.
func (d *Builder) likeComment(l *ast.LikeTable, from *catalog.Table, part, to catalog.Comment) {
	if !l.Comments || from.OID == 0 {
		return
	}
	for _, c := range d.Binder.Config.Catalog.Entry(from.OID, catalog.TableClass).Comments {
		if c.Target == part.Target && c.Column == part.Column && c.Name == part.Name {
			to.Target, to.Text = c.Target, c.Text
			d.comments = append(d.comments, to)
		}
	}
}

// likeColumn returns the new table's copy of column c. A serial column shares the original's sequence, and an
// identity column gets its own.
func (d *Builder) likeColumn(l *ast.LikeTable, c *catalog.Column, to map[int]int) (catalog.Column, error) {
	out := catalog.Column{Name: c.Name, Type: c.Type, NotNull: c.NotNull, Collation: c.Collation, UserCollation: c.UserCollation, UsesCType: c.UsesCType}
	out.Domain = d.Binder.Config.Catalog.StoredDomain(c.Domain)
	if err := CheckNewColumnName(d.Table, c.Name); err != nil && d.inheritedColumn(c.Name) < 0 {
		return out, err
	}
	var err error
	switch {
	case c.Identity:
		if !l.Identity {
			break
		}
		out.Serial, out.Identity, out.Always = true, true, c.Always
		if out.NewSequence, err = d.serialSequence(&out, nil); err != nil {
			return out, err
		}
		if seq := d.Binder.Config.Catalog.SequenceOf(c); seq != nil {
			same := *seq.Sequence
			same.Owner, same.State, same.First = catalog.ColumnRef{}, 0, same.Start // the new sequence starts unused
			out.NewSequence.Sequence = &same
		}
	case c.Generated != nil:
		if l.Generated {
			out.Generated = &catalog.DefaultExpr{Text: c.Generated.Text}
			out.Generated.Expr, err = remapColumns(c.Generated.Expr, to)
		}
	case l.Defaults:
		out.Serial, out.Sequence = c.Serial, c.Sequence
		if v := c.Default; v != nil { // recompute the dependencies: some may have been dropped with a column
			out.Default = &catalog.DefaultExpr{Text: v.Text, Expr: v.Expr, Dependencies: depend.DependencyOIDs(d.Binder, depend.UsedByExprs(d.Binder, v.Expr))}
		}
	}
	return out, err
}

// likeIndexes copies the primary key, UNIQUE constraints and indexes, and generates new names for them.
func (d *Builder) likeIndexes(l *ast.LikeTable, from *catalog.Table, to map[int]int) error {
	for _, x := range subtable.Indexes(from) {
		if err := d.likeIndex(l, from, x, to); err != nil {
			return err
		}
	}
	return nil
}

// likeIndex copies one result of subtable.Indexes. A constraint may be left in d.pendingUniques.
func (d *Builder) likeIndex(l *ast.LikeTable, from *catalog.Table, x catalog.Index, to map[int]int) error {
	moveAll := func(columns []int) []int {
		out := make([]int, len(columns))
		for i, c := range columns {
			out[i] = to[c]
		}
		return out
	}
	if x.Constraint && !x.IsExclusion() {
		con := &ast.Constraint{Pos: l.Pos, Kind: ast.UniqueConstraint, Deferrable: x.Deferrable, Deferred: x.Deferred, NullsNotDistinct: x.NullsNotDistinct}
		con.Options = parsedOptions(x.Options)
		if x.Primary && !from.HiddenKey() {
			con.Options = parsedOptions(from.KeyOptions)
		}
		for _, c := range x.Include {
			con.Include = append(con.Include, ast.Ident{Name: from.Columns[c].Name})
		}
		if !x.Primary {
			d.pendingUniques = append(d.pendingUniques, pendingKey{con, moveAll(x.Columns())})
			return nil
		}
		con.Kind = ast.PrimaryKeyConstraint
		return d.setPrimaryKey(con, moveAll(x.Columns()))
	}
	copied := catalog.Index{Method: x.Method, Unique: x.Unique, NullsNotDistinct: x.NullsNotDistinct, Scope: x.Scope, Include: moveAll(x.Include)}
	copied.TooCostly = x.TooCostly
	copied.Options = x.Options
	var names []string
	for _, k := range x.Keys {
		name := "expr"
		k.ValueColumn = 0
		if k.Column >= 0 {
			k.Column = to[k.Column]
			name = d.Table.Columns[k.Column].Name
		} else {
			var err error
			if k.Value, err = remapCondition(k.Value, to); err != nil {
				return err
			}
			if stmt, err := d.Binder.Config.Parse(d.Binder.Context, "SELECT ("+k.Value.Text+"\n)"); err == nil {
				name = exprKeyName(stmt.(*ast.Select).Items[0].Expr)
			}
		}
		copied.Keys, names = append(copied.Keys, k), append(names, name)
	}
	var err error
	if copied.Where, err = remapCondition(x.Where, to); err != nil {
		return err
	}
	label := "idx"
	if x.IsExclusion() {
		label = "excl"
		copied.Constraint, copied.Deferrable, copied.Deferred = true, x.Deferrable, x.Deferred
	}
	copied.Name = d.chooseIndexName(d.indexNameParts(names, copied.Include), label)
	if err := d.addIndex(copied); err != nil {
		return err
	}
	d.likeComment(l, from, catalog.Comment{Target: catalog.IndexComment, Name: x.Name}, catalog.Comment{Name: copied.Name})
	return nil
}

// remapColumns renumbers the columns of an encoded expression. The map translates each old column number to the new
// one.
func remapColumns(encoded []byte, to map[int]int) ([]byte, error) {
	x, err := expr.Decode(encoded)
	if err != nil {
		return nil, err
	}
	if x, err = expr.MapColumns(x, func(i int) int { return to[i] }); err != nil {
		return nil, err
	}
	return bind.EncodeStoredExpr(x)
}

func remapCondition(c *catalog.StoredExpr, to map[int]int) (*catalog.StoredExpr, error) {
	if c == nil {
		return nil, nil
	}
	encoded, err := remapColumns(c.Expr, to)
	return &catalog.StoredExpr{Text: c.Text, Expr: encoded}, err
}
