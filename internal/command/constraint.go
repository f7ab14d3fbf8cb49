package command

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// RowConstraints holds the constraints of a table that can be checked on a single row: NOT NULL, CHECK and domain
// constraints. The client's node checks the rows that it computes, and partitions check the rows that they update.
// RowConstraints is immutable.
type RowConstraints struct {
	table   *catalog.Table
	domains []expr.Expr // one check per column whose domain has constraints
	notNull []int
	// Checks is sorted by name, which is the order in which PostgreSQL evaluates them.
	Checks []DecodedCheck
}

// DecodedCheck is a CHECK constraint with its expression decoded.
type DecodedCheck struct {
	Name string
	Cond expr.Expr // refers to the table's columns
}

// NewRowConstraints decodes the constraints of a table, whose domains must be resolved. See catalog.Snapshot.ResolveDomains.
func NewRowConstraints(t *catalog.Table) (RowConstraints, error) { return decodeConstraints(t, false) }

// NewPartitionConstraints is like NewRowConstraints, but omits the constraints that only nodes check. See
// catalog.Snapshot.RowsNeedNode. It also omits those that an update brings with it. See DomainChecks.
func NewPartitionConstraints(t *catalog.Table) (RowConstraints, error) {
	c, err := decodeConstraints(t, true)
	c.Omit(expr.HasRoutine)
	return c, err
}

func decodeConstraints(t *catalog.Table, forPartition bool) (RowConstraints, error) {
	c := RowConstraints{table: t}
	for i := range t.Columns {
		col := &t.Columns[i]
		if col.NotNull && !col.Dropped {
			c.notNull = append(c.notNull, i)
		}
		if col.Domain == nil || col.Dropped || forPartition && (col.Domain.IsReference() || col.Domain.CheckedOnce()) {
			continue
		}
		if len(col.Domain.Checks) == 0 && !col.Domain.IsReference() {
			continue
		}
		value, err := col.Domain.WithChecks(expr.NewColumn(i, col.Type, col.Name))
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
		c.Checks = append(c.Checks, DecodedCheck{k.Name, cond})
	}
	slices.SortStableFunc(c.Checks, func(a, b DecodedCheck) int { return strings.Compare(a.Name, b.Name) })
	return c, nil
}

// Test returns the error (23502 or 23514) for the first constraint that the row in env violates, or nil.
func (c *RowConstraints) Test(env *expr.Env) error {
	for _, value := range c.domains {
		if _, err := expr.EvalOfTable(uint32(c.table.OID), value, env); err != nil {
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
		ok, null, err := expr.EvalBoolOfTable(uint32(c.table.OID), k.Cond, env)
		if err != nil {
			return err
		}
		if !ok && !null {
			e := ConstraintError(pgerror.CheckViolation, c.table, k.Name, "new row for relation \"%s\" violates check constraint \"%s\"", c.table.Name, k.Name)
			if k.Name == "" { // see catalog.CheckConstraint.IsBound
				e.Message = "new row for relation \"" + c.table.Name + "\" violates partition constraint"
			}
			e.Detail = failingRow(c.table, env)
			return e
		}
	}
	return nil
}

// ConstraintError returns a constraint violation error. constraint is empty for an unnamed constraint. Partitions
// do not know schema names, so the error always reports schema public, and the client's node corrects it.
func ConstraintError(code string, t *catalog.Table, constraint, format string, args ...any) *pgerror.Error {
	e := pgerror.New(code, format, args...)
	e.Schema, e.Table, e.Constraint = "public", t.Name, constraint
	return e
}

// DuplicateKey returns the unique violation error (23505) for a row with a duplicate primary key. row holds all
// columns of the table.
func DuplicateKey(t *catalog.Table, row []datum.Datum, f *datum.Format) *pgerror.Error {
	constraint, key := t.KeyForErrors()
	names, texts := make([]string, len(key)), make([]string, len(key))
	for i, c := range key {
		names[i], texts[i] = expr.QuoteIdent(t.Columns[c].Name), "null"
		if !row[c].IsNull() {
			texts[i] = datum.TextOf(row[c], t.Columns[c].Type, f)
		}
	}
	return DuplicateEntry(t, constraint, KeyText(names, texts))
}

// DuplicateEntry returns the error (23505) for a violation of the named unique constraint. key is formatted by
// KeyText.
func DuplicateEntry(t *catalog.Table, constraint, key string) *pgerror.Error {
	e := ConstraintError(pgerror.UniqueViolation, t, constraint, "duplicate key value violates unique constraint \"%s\"", constraint)
	e.Detail = key + " already exists."
	return e
}

// KeyText formats a key for an error detail, such as "Key (a, b)=(1, 2)".
func KeyText(names, values []string) string {
	return "Key (" + strings.Join(names, ", ") + ")=(" + strings.Join(values, ", ") + ")"
}

// UpdatedTwice returns the error (21000) for an ON CONFLICT DO UPDATE that affects a row that the same statement
// has already inserted or updated.
func UpdatedTwice() *pgerror.Error {
	return pgerror.New(pgerror.CardinalityViolation, "ON CONFLICT DO UPDATE command cannot affect row a second time").
		WithHint("Ensure that no rows proposed for insertion within the same command have duplicate constrained values.")
}

// maxValueText is the number of bytes of each value that PostgreSQL shows in a "Failing row contains" detail.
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
		b = datum.AppendTextMetered(b, &env.Row[i], c.Type, env.Format, env)
		if end := start + maxValueText; len(b) > end {
			for end > start && !utf8.RuneStart(b[end]) {
				end--
			}
			b = append(b[:end], "..."...)
		}
	}
	return string(append(b, ")."...))
}

// Conditions returns all expressions that Test evaluates.
func (c *RowConstraints) Conditions() []expr.Expr {
	list := slices.Clone(c.domains)
	for _, k := range c.Checks {
		list = append(list, k.Cond)
	}
	return list
}

// Omit removes the check constraints and domain constraints whose expressions match.
func (c *RowConstraints) Omit(matches func(expr.Expr) bool) {
	c.domains = slices.DeleteFunc(c.domains, matches)
	c.Checks = slices.DeleteFunc(c.Checks, func(k DecodedCheck) bool { return matches(k.Cond) })
}
