package command

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Violation is what no object of a table may be once its descriptor is changed.
type Violation struct {
	Filter expr.Expr // nil: any object
	Err    *pgerror.Error
}

// Violations lists what has to be looked for before a change of a table may become public. t is the
// new descriptor.
func Violations(t *catalog.Table, c *catalog.Change) ([]Violation, error) {
	var list []Violation
	for _, i := range c.Empty {
		list = append(list, Violation{Err: ContainsNulls(t, t.Columns[i].Name)})
	}
	for _, i := range c.NotNull {
		filter, err := expr.NewIsNull(expr.NewColumn(i, t.Columns[i].Type, t.Columns[i].Name), false)
		if err != nil {
			return nil, err
		}
		list = append(list, Violation{filter, ContainsNulls(t, t.Columns[i].Name)})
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
		list = append(list, Violation{filter, CheckBroken(t, check.Name)})
	}
	return list, nil
}

// ContainsNulls is the error of a change of a table whose rows have NULL in a column that is to be NOT NULL: 23502.
func ContainsNulls(t *catalog.Table, column string) *pgerror.Error {
	err := ConstraintError(pgerror.NotNullViolation, t, "", "column \"%s\" of relation \"%s\" contains null values", column, t.Name)
	err.Column = column
	return err
}

// CheckBroken is the error of a change of a table that has a row which breaks a CHECK constraint: 23514.
func CheckBroken(t *catalog.Table, name string) *pgerror.Error {
	return ConstraintError(pgerror.CheckViolation, t, name, "check constraint \"%s\" of relation \"%s\" is violated by some row", name, t.Name)
}
