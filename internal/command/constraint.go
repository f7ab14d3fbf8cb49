package command

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// RowConstraints are the constraints of a table that can be tested on one row: NOT NULL and CHECK.
// Nodes test rows that they compute, and partitions those that they change. Immutable.
type RowConstraints struct {
	table   *catalog.Table
	domains []expr.Expr // the columns of domains that have conditions
	notNull []int
	// Checks are in the order in which they are tested, which is PostgreSQL's: by name.
	Checks []Check
}

// Check is a CHECK constraint, decoded.
type Check struct {
	Name string
	Cond expr.Expr // over the table's columns
}

// NewRowConstraints decodes the constraints of a table.
func NewRowConstraints(t *catalog.Table) (RowConstraints, error) {
	c := RowConstraints{table: t}
	for i := range t.Columns {
		col := &t.Columns[i]
		if col.NotNull && !col.Dropped {
			c.notNull = append(c.notNull, i)
		}
		if col.Domain == nil || len(col.Domain.Checks) == 0 || col.Dropped {
			continue
		}
		value, err := col.Domain.Value(expr.NewColumn(i, col.Type, col.Name))
		if err != nil {
			return c, err
		}
		c.domains = append(c.domains, value)
	}
	for _, k := range t.Checks {
		cond, err := expr.Decode(k.Expr)
		if err != nil {
			return c, err
		}
		c.Checks = append(c.Checks, Check{k.Name, cond})
	}
	slices.SortStableFunc(c.Checks, func(a, b Check) int { return strings.Compare(a.Name, b.Name) })
	return c, nil
}

// Test returns the error of the first constraint that the row in env breaks: 23502 or 23514.
func (c *RowConstraints) Test(env *expr.Env) error {
	for _, value := range c.domains {
		if _, err := value.Eval(env); err != nil {
			return err
		}
	}
	for _, i := range c.notNull {
		if env.Row[i].IsNull() {
			column := c.table.Columns[i].Name
			e := ConstraintError(pgerror.NotNullViolation, c.table, "", "null value in column \"%s\" of relation \"%s\" violates not-null constraint", column, c.table.Name)
			e.Column, e.Detail = column, failingRow(c.table, env)
			return e
		}
	}
	for _, k := range c.Checks {
		ok, null, err := expr.EvalBool(k.Cond, env)
		if err != nil {
			return err
		}
		if !ok && !null {
			e := ConstraintError(pgerror.CheckViolation, c.table, k.Name, "new row for relation \"%s\" violates check constraint \"%s\"", c.table.Name, k.Name)
			e.Detail = failingRow(c.table, env)
			return e
		}
	}
	return nil
}

// ConstraintError is the error about a broken constraint; constraint is empty where it has no name. Partitions do not
// know what schemas are called, so it names public: the client's node corrects that.
func ConstraintError(code string, t *catalog.Table, constraint, format string, args ...any) *pgerror.Error {
	e := pgerror.New(code, format, args...)
	e.Schema, e.Table, e.Constraint = "public", t.Name, constraint
	return e
}

// DuplicateKey is the error about a row whose primary key another one has: 23505. row has the table's columns.
func DuplicateKey(t *catalog.Table, row []datum.Datum, f *datum.Format) *pgerror.Error {
	constraint, key := t.NamedKey()
	names, texts := make([]string, len(key)), make([]string, len(key))
	for i, c := range key {
		names[i], texts[i] = expr.QuoteIdent(t.Columns[c].Name), "null"
		if !row[c].IsNull() {
			texts[i] = datum.TextOf(row[c], t.Columns[c].Type, f)
		}
	}
	return DuplicateEntry(t, constraint, KeyText(names, texts))
}

// DuplicateEntry is the error about a key (see KeyText) that a unique constraint has already: 23505.
func DuplicateEntry(t *catalog.Table, constraint, key string) *pgerror.Error {
	e := ConstraintError(pgerror.UniqueViolation, t, constraint, "duplicate key value violates unique constraint \"%s\"", constraint)
	e.Detail = key + " already exists."
	return e
}

// KeyText is a key as errors show it: "Key (a, b)=(1, 2)".
func KeyText(names, values []string) string {
	return "Key (" + strings.Join(names, ", ") + ")=(" + strings.Join(values, ", ") + ")"
}

// UpdatedTwice is the error of ON CONFLICT DO UPDATE about a row that the statement has created or updated: 21000.
func UpdatedTwice() *pgerror.Error {
	return pgerror.New(pgerror.CardinalityViolation, "ON CONFLICT DO UPDATE command cannot affect row a second time").
		WithHint("Ensure that no rows proposed for insertion within the same command have duplicate constrained values.")
}

// maxValueText is how many bytes of a value PostgreSQL shows of a failing row.
const maxValueText = 64

func failingRow(t *catalog.Table, env *expr.Env) string {
	b := []byte("Failing row contains (")
	first := true
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Dropped || c.Hidden {
			continue
		}
		if !first {
			b = append(b, ", "...)
		}
		first = false
		if env.Row[i].IsNull() {
			b = append(b, "null"...)
			continue
		}
		start := len(b)
		b = datum.AppendTextLong(b, &env.Row[i], c.Type, env.Format, env)
		if end := start + maxValueText; len(b) > end {
			for end > start && !utf8.RuneStart(b[end]) {
				end--
			}
			b = append(b[:end], "..."...)
		}
	}
	return string(append(b, ")."...))
}

// Conditions are all that Test evaluates.
func (c *RowConstraints) Conditions() []expr.Expr {
	list := slices.Clone(c.domains)
	for _, k := range c.Checks {
		list = append(list, k.Cond)
	}
	return list
}
