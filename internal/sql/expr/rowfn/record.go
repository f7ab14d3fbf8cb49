package rowfn

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// compareRows returns a record comparison that is decided by the first field that differs. NULL fields are compared
// like other values.
func compareRows(op sqlfn.Opcode) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		lt, l := a[0].Record()
		rt, r := a[1].Record()
		for i := range min(len(l), len(r)) {
			if lt.Types[i].OID != rt.Types[i].OID {
				return datum.Datum{}, pgerror.New(pgerror.DatatypeMismatch, "cannot compare dissimilar column types %s and %s at record column %d",
					datum.Type{OID: lt.Types[i].OID, Mod: -1}, datum.Type{OID: rt.Types[i].OID, Mod: -1}, i+1)
			}
			if err := sqlfn.CheckOrderable(lt.Types[i]); err != nil {
				return datum.Datum{}, err
			}
			if c := env.Compare(l[i], r[i]); c != 0 {
				return datum.NewBool(sqlfn.CompareInt(op, int64(c), 0)), nil
			}
		}
		if len(l) != len(r) {
			return datum.Datum{}, pgerror.New(pgerror.DatatypeMismatch, "cannot compare record types with different numbers of columns")
		}
		return datum.NewBool(sqlfn.CompareInt(op, 0, 0)), nil
	}
}

// Functions returns the definitions of the functions of records and of system columns.
func Functions() []sqlfn.Def {
	return slices.Concat(recordFunctions(), rowFunctions(), CompositeFunctions())
}

// CompositeFunctions returns current_fields(value, template), which is specific to ssmr. It applies datum.ExtendRecord to a stored
// value. The template is a value of the current composite type, which partitions do not know.
func CompositeFunctions() []sqlfn.Def {
	return []sqlfn.Def{sqlfn.Define(90282, "current_fields", "anyelement,anyelement", "anyelement", "", currentFields)}
}

func currentFields(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	row, _ := a[1].Record()
	if row == nil {
		return a[0], nil
	}
	if err := env.Spend(sqlfn.ElementWork * int64(len(row.Types))); err != nil {
		return datum.Null, err
	}
	return datum.ExtendRecord(a[0], row)
}

// recordFunctions returns the functions of records, with their PostgreSQL OIDs.
func recordFunctions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(2981, "record_eq", "record,record", "bool", "", compareRows(sqlfn.OpIntEq)),
		sqlfn.Define(2986, "record_ge", "record,record", "bool", "", compareRows(sqlfn.OpIntGe)),
		sqlfn.Define(2984, "record_gt", "record,record", "bool", "", compareRows(sqlfn.OpIntGt)),
		sqlfn.Define(2985, "record_le", "record,record", "bool", "", compareRows(sqlfn.OpIntLe)),
		sqlfn.Define(2983, "record_lt", "record,record", "bool", "", compareRows(sqlfn.OpIntLt)),
		sqlfn.Define(2982, "record_ne", "record,record", "bool", "", compareRows(sqlfn.OpIntNe)),
	}
}
