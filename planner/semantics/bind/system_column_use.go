package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// systemColumnUse rejects the uses of PostgreSQL's system columns that would silently give wrong results: ranges of ctid,
// the order or the age of xmin, and any use of cmin or cmax.
type systemColumnUse struct {
	readsXmin bool
	// fromXmin is true if an operand of the expression that is being bound is computed from xmin. xminValues holds all such
	// expressions.
	fromXmin   bool
	xminValues map[expr.Expr]bool

	// The ctids of rows have a consistent order among themselves, which suffices to remove duplicates. They have no
	// meaningful order relative to any other tid. A statement is therefore rejected if all three flags are set.
	readsCTID, ordersTIDs, hasOtherTID bool

	unsupported string // the name of a referenced column that ssmr cannot compute
}

func (u *systemColumnUse) noteReference(c *ScopeColumn) {
	switch {
	case c.ComputedFrom == nil:
		u.fromXmin = u.fromXmin || c.fromXmin
		u.hasOtherTID = u.hasOtherTID || !c.derived && holdsTIDs(c.Typ)
	case c.Name == "xmin":
		u.readsXmin, u.fromXmin = true, true
	case c.Name == "ctid":
		u.readsCTID = true
	case c.Name == "cmin" || c.Name == "cmax":
		u.unsupported = c.Name
	}
}

func (u *systemColumnUse) noteXminValue(x expr.Expr) {
	if u.xminValues == nil {
		u.xminValues = make(map[expr.Expr]bool)
	}
	u.xminValues[x] = true
}

// enter starts an expression or a query. Pass its result to leave or leaveQuery.
func (u *systemColumnUse) enter() (outer bool) {
	outer = u.fromXmin
	u.fromXmin = false
	return outer
}

// leave checks x, which is the bound form of e.
func (u *systemColumnUse) leave(e ast.Expr, x expr.Expr, outer bool) error {
	if u.unsupported != "" {
		return pgerror.NotSupported("system column %q", u.unsupported)
	}
	if u.fromXmin {
		if dependsOnOrder(e) || x.Type().Is(datum.Bool) && expr.CallsSessionFunction(x, "txid_current", "txid_current_if_assigned", "pg_current_xact_id", "pg_current_xact_id_if_assigned") {
			return errXminAsTransactionID()
		}
		if keepsXmin(e, x.Type()) {
			u.noteXminValue(x)
			outer = true
		}
	}
	u.fromXmin = outer
	if compares := u.readsCTID && dependsOnOrder(e) && x.Type().Is(datum.Bool); compares || holdsTIDs(x.Type()) {
		u.noteTIDs(x, compares)
	}
	if u.readsCTID && u.ordersTIDs && u.hasOtherTID {
		return pgerror.NotSupported("a range of ctid").
			WithDetail("Rows are not stored in blocks, so the range would miss rows.").
			WithHint("Read the table in ranges of its primary key.")
	}
	return nil
}

// leaveQuery checks the ORDER BY clause of a query, and marks the output columns that are computed from xmin.
func (u *systemColumnUse) leaveQuery(sel *SelectBuilder, outer bool) error {
	u.fromXmin = outer
	if !u.readsXmin {
		return nil
	}
	for i := range sel.Items {
		it := &sel.Items[i]
		it.fromXmin = it.fromXmin || u.xminValues[it.X]
		u.fromXmin = u.fromXmin || it.fromXmin
	}
	for _, k := range sel.order {
		if err := u.checkSortKey(k.expr(sel), k.at); err != nil {
			return err
		}
	}
	return nil
}

func (u *systemColumnUse) checkSortKey(x expr.Expr, at ast.Node) error {
	if u.xminValues[x] {
		return resolve.At(errXminAsTransactionID(), at)
	}
	return nil
}

// asksAgeOfRow reports whether a call, whose arguments have just been bound, may ask for the age of a row's xmin or xmax. The
// functions return 0, which is right only for the catalog columns that tools watch for wraparound.
func (u *systemColumnUse) asksAgeOfRow(e *ast.Call, args []expr.Expr) bool {
	if e.Name != "age" && e.Name != "mxid_age" || len(args) != 1 || !args[0].Type().Is(datum.XID) {
		return false
	}
	if column, ok := e.Args[0].(*ast.ColumnRef); ok && !column.Star {
		switch column.Parts[len(column.Parts)-1] {
		case "datfrozenxid", "datminmxid", "relfrozenxid", "relminmxid", "backend_xid", "backend_xmin", "catalog_xmin":
			return u.fromXmin // the name may be an alias
		}
	}
	return true
}

func errXminAsTransactionID() error {
	return pgerror.NotSupported("using xmin as a transaction ID").
		WithDetail("xmin changes with each write of a row, but its values have no order.").
		WithHint("Compare xmin only for equality with an earlier value. Use logical replication to find changed rows.")
}

// keepsXmin reports whether e, which has an operand that is computed from xmin, may have the order of that operand.
func keepsXmin(e ast.Expr, t datum.Type) bool {
	if call, ok := e.(*ast.Call); ok && call.Name == "count" {
		return false
	}
	return slices.ContainsFunc([]datum.Type{datum.XID, datum.Text, datum.Varchar, datum.Int4, datum.Int8, datum.Numeric, datum.Float8, datum.OID}, t.Is)
}

// dependsOnOrder reports whether the result of e depends on which of several values is greater.
func dependsOnOrder(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Between, *ast.MinMax:
		return true
	case *ast.Binary:
		return isOrderOperator(e.Op.Name)
	case *ast.AnyAll:
		return isOrderOperator(e.Op.Name)
	case *ast.Call:
		return e.Name == "min" || e.Name == "max" || isTIDOrderFunction(e.Name)
	}
	return false
}

func isOrderOperator(name string) bool {
	return name == "<" || name == "<=" || name == ">" || name == ">="
}

func isTIDOrderFunction(name string) bool {
	return name == "tidlt" || name == "tidle" || name == "tidgt" || name == "tidge"
}

func holdsTIDs(t datum.Type) bool { return t.Is(datum.TID) || t.Is(datum.TIDArray) }

// noteTIDs examines the values of type tid in x. compares is true if x is a comparison by order.
func (u *systemColumnUse) noteTIDs(x expr.Expr, compares bool) {
	expr.Walk(x, func(x expr.Expr) bool {
		isTID := holdsTIDs(x.Type())
		u.ordersTIDs = u.ordersTIDs || compares && isTID
		switch x := x.(type) {
		case *expr.Const, *expr.RoutineCall:
			u.hasOtherTID = u.hasOtherTID || isTID
		case *expr.Cast: // the text of a ctid is a way to its block number
			u.hasOtherTID = u.hasOtherTID || isTID || compares && holdsTIDs(x.Arg.Type())
		case *expr.Param:
			u.hasOtherTID = u.hasOtherTID || isTID && !x.Outer
		}
		return true
	})
}
