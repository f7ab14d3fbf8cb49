package command

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// ViolationQuery finds existing rows that would violate a table's new descriptor. If any row matches Filter, the
// schema change fails with Err.
type ViolationQuery struct {
	Filter expr.Expr // nil matches every row
	Err    *pgerror.Error
}

// Violations returns the queries that must find no rows before the change c is published. t is the new descriptor.
func Violations(t *catalog.Table, c *catalog.TableChange) ([]ViolationQuery, error) {
	var list []ViolationQuery
	for _, i := range c.Empty {
		list = append(list, ViolationQuery{Err: ContainsNulls(t, t.Columns[i].Name)})
	}
	for _, i := range c.NotNull {
		filter, err := expr.NewIsNull(expr.NewColumn(i, t.Columns[i].Type, t.Columns[i].Name), false)
		if err != nil {
			return nil, err
		}
		list = append(list, ViolationQuery{filter, ContainsNulls(t, t.Columns[i].Name)})
	}
	for _, i := range c.Checks {
		check := &t.Checks[i]
		holds, err := expr.Decode(check.Expr)
		if err != nil {
			return nil, err
		}
		filter, err := expr.NewNot(holds)
		if err != nil {
			return nil, err
		}
		list = append(list, ViolationQuery{filter, CheckViolated(t, check.Name)})
	}
	return list, nil
}

// ContainsNulls returns the error (23502) for a schema change that makes a column NOT NULL although it contains
// NULLs.
func ContainsNulls(t *catalog.Table, column string) *pgerror.Error {
	err := ConstraintError(pgerror.NotNullViolation, t, "", "column \"%s\" of relation \"%s\" contains null values", column, t.Name)
	err.Column = column
	return err
}

// CheckViolated returns the error (23514) for a schema change that adds a CHECK constraint that an existing row
// violates.
func CheckViolated(t *catalog.Table, name string) *pgerror.Error {
	if name == "" { // see catalog.CheckConstraint.IsBound
		if t.HasBound() && t.Subtable.Bound.Default {
			return ConstraintError(pgerror.CheckViolation, t, "", "updated partition constraint for default partition \"%s\" would be violated by some row", t.Name)
		}
		return ConstraintError(pgerror.CheckViolation, t, "", "partition constraint of relation \"%s\" is violated by some row", t.Name)
	}
	return ConstraintError(pgerror.CheckViolation, t, name, "check constraint \"%s\" of relation \"%s\" is violated by some row", name, t.Name)
}
