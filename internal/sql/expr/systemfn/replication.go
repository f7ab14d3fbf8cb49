package systemfn

import (
	"strconv"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// ReplicationFunctions returns the functions of the type pg_lsn, of replication slots and of publications. A name with a dot
// computes one output column of a function that returns rows.
func ReplicationFunctions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(3231, "pg_lsn_lt", "pg_lsn,pg_lsn", "bool", "", sqlfn.OpLt),
		sqlfn.Define(3232, "pg_lsn_le", "pg_lsn,pg_lsn", "bool", "", sqlfn.OpLe),
		sqlfn.Define(3233, "pg_lsn_eq", "pg_lsn,pg_lsn", "bool", "", sqlfn.OpEq),
		sqlfn.Define(3234, "pg_lsn_ge", "pg_lsn,pg_lsn", "bool", "", sqlfn.OpGe),
		sqlfn.Define(3235, "pg_lsn_gt", "pg_lsn,pg_lsn", "bool", "", sqlfn.OpGt),
		sqlfn.Define(3236, "pg_lsn_ne", "pg_lsn,pg_lsn", "bool", "", sqlfn.OpNe),
		sqlfn.Define(3251, "pg_lsn_cmp", "pg_lsn,pg_lsn", "int4", "", sqlfn.CompareValues),
		sqlfn.Define(3237, "pg_lsn_mi", "pg_lsn,pg_lsn", "numeric", "", lsnDistance),
		sqlfn.Define(3165, "pg_wal_lsn_diff", "pg_lsn,pg_lsn", "numeric", "", lsnDistance),
		sqlfn.Define(5022, "pg_lsn_pli", "pg_lsn,numeric", "pg_lsn", "", addToLSN),
		sqlfn.Define(5023, "numeric_pl_pg_lsn", "numeric,pg_lsn", "pg_lsn", "", func(a, b datum.Datum) (datum.Datum, error) { return addToLSN(b, a) }),
		sqlfn.Define(5024, "pg_lsn_mii", "pg_lsn,numeric", "pg_lsn", "", subtractFromLSN),

		inSession(2849, "pg_current_wal_lsn", "", "pg_lsn", "vh"),
		inSession(2852, "pg_current_wal_insert_lsn", "", "pg_lsn", "vh"),
		inSession(3330, "pg_current_wal_flush_lsn", "", "pg_lsn", "vh"),
		inSession(3780, "pg_drop_replication_slot", "name", "void", "vh"),
		inSession(90800, "pg_create_logical_replication_slot.lsn", "name,name", "pg_lsn", "vh"),
		inSession(90801, "pg_create_logical_replication_slot.lsn", "name,name,bool", "pg_lsn", "vh"),
		inSession(90802, "pg_create_logical_replication_slot.lsn", "name,name,bool,bool", "pg_lsn", "vh"),
		inSession(90803, "pg_replication_slot_advance.end_lsn", "name,pg_lsn", "pg_lsn", "vh"),
		inSession(90804, "pg_get_publication_tables.relid", "text", "_oid", "sh"),
		inSession(90805, "pg_get_publication_tables.attrs", "text", "_text", "sh"), // the elements are int2vectors
	}
}

func lsnDecimal(d datum.Datum) *apd.Decimal {
	return apd.NewWithBigInt(new(apd.BigInt).SetUint64(d.LSN()), 0)
}

func lsnDistance(a, b datum.Datum) (datum.Datum, error) {
	var distance apd.Decimal
	_, err := apd.BaseContext.Sub(&distance, lsnDecimal(a), lsnDecimal(b))
	return datum.NewNumeric(&distance), err
}

func addToLSN(lsn, n datum.Datum) (datum.Datum, error) {
	if n.Numeric().Form == apd.NaN {
		return datum.Null, pgerror.New(pgerror.FeatureNotSupported, "cannot add NaN to pg_lsn")
	}
	return offsetLSN(lsn, n.Numeric())
}

func subtractFromLSN(lsn, n datum.Datum) (datum.Datum, error) {
	if n.Numeric().Form == apd.NaN {
		return datum.Null, pgerror.New(pgerror.FeatureNotSupported, "cannot subtract NaN from pg_lsn")
	}
	return offsetLSN(lsn, new(apd.Decimal).Neg(n.Numeric()))
}

// offsetLSN adds a number to a pg_lsn, and rounds the sum to an integer.
func offsetLSN(lsn datum.Datum, offset *apd.Decimal) (datum.Datum, error) {
	if offset.Form == apd.Infinite {
		return datum.Null, pgerror.New(pgerror.FeatureNotSupported, "cannot convert infinity to pg_lsn")
	}
	var sum apd.Decimal
	if _, err := apd.BaseContext.Add(&sum, lsnDecimal(lsn), offset); err == nil {
		if n, err := strconv.ParseUint(datum.RoundNumeric(&sum, 0).Text('f'), 10, 64); err == nil {
			return datum.NewLSN(n), nil
		}
	}
	return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "pg_lsn out of range")
}

// TransactionIDFunctions returns the functions for xid8, and those that describe a standby.
func TransactionIDFunctions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(5084, "xid8eq", "xid8,xid8", "bool", "", sqlfn.OpEq),
		sqlfn.Define(5085, "xid8ne", "xid8,xid8", "bool", "", sqlfn.OpNe),
		sqlfn.Define(5034, "xid8lt", "xid8,xid8", "bool", "", sqlfn.OpLt),
		sqlfn.Define(5035, "xid8gt", "xid8,xid8", "bool", "", sqlfn.OpGt),
		sqlfn.Define(5036, "xid8le", "xid8,xid8", "bool", "", sqlfn.OpLe),
		sqlfn.Define(5037, "xid8ge", "xid8,xid8", "bool", "", sqlfn.OpGe),
		sqlfn.Define(5096, "xid8cmp", "xid8,xid8", "int4", "", sqlfn.CompareValues),

		inSession(5059, "pg_current_xact_id", "", "xid8", "sh"),
		inSession(5060, "pg_current_xact_id_if_assigned", "", "xid8", "sh"),
		inSession(3820, "pg_last_wal_receive_lsn", "", "pg_lsn", "vh"),
		inSession(3821, "pg_last_wal_replay_lsn", "", "pg_lsn", "vh"),
		inSession(3830, "pg_last_xact_replay_timestamp", "", "timestamptz", "vh"),
		inSession(90806, "pg_control_system.system_identifier", "", "int8", "vh"),
	}
}

// MessageFunctions returns the variants of pg_logical_emit_message.
func MessageFunctions() []sqlfn.Def {
	return []sqlfn.Def{
		inSession(3577, "pg_logical_emit_message", "bool,text,text", "pg_lsn", "vh"),
		inSession(3578, "pg_logical_emit_message", "bool,text,bytea", "pg_lsn", "vh"),
	}
}

// inSession defines a function that sqlfn.Session.Catalog implements.
func inSession(id uint32, name, args, result, flags string) sqlfn.Def {
	return sqlfn.Define(id, name, args, result, flags, CatalogFunction(name))
}
