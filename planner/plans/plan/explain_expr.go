package plan

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return strconv.Itoa(n) + " " + what + "s"
}

// maxShown is the expr.Size above which a constant is abbreviated by expr.Excerpt.
const maxShown = 1 << 10

// formatExpr formats an expression for EXPLAIN. A bare constant is shown without its type.
func formatExpr(x expr.Expr) string {
	c, ok := x.(*expr.Const)
	if !ok || expr.Size(c) > maxShown {
		return expr.Excerpt(x)
	}
	if c.Value.IsNull() {
		return "NULL"
	}
	text := datum.TextOf(c.Shown(), c.Typ, nil)
	switch c.Value.Kind() {
	case datum.KindInt, datum.KindFloat, datum.KindNumeric:
		return text
	case datum.KindBool:
		return strconv.FormatBool(c.Value.Bool())
	}
	return sqlquote.Literal(text)
}

// maxListed limits how many expressions of a list are shown.
const maxListed = 20

func exprList(list []expr.Expr) string { return strings.Join(formatExprs(list), ", ") }

func formatExprs(list []expr.Expr) []string {
	parts := make([]string, 0, min(len(list), maxListed+1))
	for i, x := range list {
		if i == maxListed {
			parts = append(parts, fmt.Sprintf("... (%d more)", len(list)-maxListed))
			break
		}
		if x == nil {
			parts = append(parts, "DEFAULT")
			continue
		}
		parts = append(parts, formatExpr(x))
	}
	return parts
}

func orderList(order []command.SortKey, input Stage) string {
	parts := make([]string, len(order))
	for i, o := range order {
		parts[i] = columnLabel(input, o.Column)
		if o.Descending {
			parts[i] += " DESC"
		}
		if o.NullsFirst != o.Descending {
			parts[i] += map[bool]string{true: " NULLS FIRST", false: " NULLS LAST"}[o.NullsFirst]
		}
	}
	return strings.Join(parts, ", ")
}

// columnLabel returns the text that EXPLAIN shows for an output column of a stage.
func columnLabel(s Stage, column int) string {
	switch s := s.(type) {
	case *Scan:
		if column < len(s.Program.Project) {
			return expr.Excerpt(s.Program.Project[column])
		}
	case *Project:
		return expr.Excerpt(s.Exprs[column])
	case *Filter:
		return columnLabel(s.Input, column)
	case *ReadAhead:
		return columnLabel(s.Input, column)
	case *Materialize:
		return columnLabel(s.Input, column)
	case *WithScope:
		return columnLabel(s.Input, column)
	case *Distinct:
		return columnLabel(s.Input, column)
	case *Colocated:
		return columnLabel(s.Joined, column)
	case *Sort:
		return columnLabel(s.Input, column)
	case *Limit:
		return columnLabel(s.Input, column)
	case *LockRows:
		return columnLabel(s.Input, column)
	case *TrimColumns:
		return columnLabel(s.Input, column)
	case *Window:
		if n := column - s.Input.Width(); n >= 0 {
			return s.Functions[n].text()
		}
		return columnLabel(s.Input, column)
	case *Join:
		if n := column - s.Left.Width(); n >= 0 {
			return columnLabel(s.Right, n)
		}
		return columnLabel(s.Left, column)
	case *Apply:
		if n := column - s.Left.Width(); n >= 0 {
			return columnLabel(s.Right, n)
		}
		return columnLabel(s.Left, column)
	case *SetOperation:
		return columnLabel(s.Left, column)
	case *VirtualScan:
		return s.Table.Columns[column].Name
	case *Aggregate:
		if column == s.GroupCount+len(s.Aggregates) {
			return "grouping set"
		}
		if column >= s.GroupCount {
			return expr.FormatAggregate(s.Aggregates[column-s.GroupCount])
		}
		if column < len(s.Groups) {
			return expr.Excerpt(s.Groups[column])
		}
		if scan, ok := s.Input.(*Scan); ok {
			return expr.Excerpt(scan.Program.GroupBy[column])
		}
	}
	return "column " + strconv.Itoa(column+1)
}
