package partitionstest

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

const (
	TestPartition object.PartitionID = 1
	TestTable     object.TableID     = 1
	SchemaVersion                    = 1
)

// Table returns the descriptor of t (id int PRIMARY KEY, n int).
func Table() *catalog.Table {
	return &catalog.Table{
		ID: TestTable, Version: SchemaVersion, Name: "t",
		Columns:    []catalog.Column{{Name: "id", Type: datum.Int4, NotNull: true}, {Name: "n", Type: datum.Int4}},
		PrimaryKey: []int{0}, KeyName: "t_pkey",
	}
}

// IDOf returns the object ID of a row.
func IDOf(i int) object.ID {
	key, err := datum.AppendKey(nil, datum.NewInt(int64(i)), datum.Int4)
	if err != nil {
		panic(err)
	}
	return object.NewID(TestTable, key)
}

// CreateOf inserts rows in which n is 0.
func CreateOf(version object.LocationVersion, ids ...int) *command.Write {
	w := &command.Write{Kind: command.Create, Table: TestTable, Schema: SchemaVersion}
	for _, i := range ids {
		row := datum.AppendRow(nil, []datum.Datum{datum.NewInt(int64(i)), datum.NewInt(0)})
		w.Targets = append(w.Targets, command.Target{ID: IDOf(i), Version: version, Row: row})
	}
	return w
}

var (
	ColumnID = expr.NewColumn(0, datum.Int4, "id")
	ColumnN  = expr.NewColumn(1, datum.Int4, "n")
)

// IncrementOf adds 1 to n, and returns the sum.
func IncrementOf(id int) *command.Write {
	sum, err := expr.NewOperator("+", ColumnN, expr.NewConst(datum.NewInt(1), datum.Int4))
	if err != nil {
		panic(err)
	}
	return &command.Write{
		Kind: command.Update, Table: TestTable, Schema: SchemaVersion,
		Targets: []command.Target{{ID: IDOf(id), Version: 10}},
		PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{
			Set: []command.Assignment{{Column: 1, Value: sum}}, Project: []expr.Expr{ColumnN},
		}),
	}
}

// AddTo returns an update that adds amount to one object and returns the new value.
func AddTo(id int, amount int64) *command.Write {
	w := IncrementOf(id)
	w.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{
		Set: []command.Assignment{{Column: 1, Value: Must(expr.NewOperator("+", ColumnN, expr.NewConst(datum.NewInt(amount), datum.Int4)))}},
		// Balances may become negative, so the test's writes never fail.
		Project: []expr.Expr{ColumnN},
	})
	return w
}

// TransactionOf returns a transaction with one Write in each of the partitions 1, 2, and so on. A nil Write skips
// its partition.
func TransactionOf(writes ...*command.Write) *command.Transaction {
	x := &command.Transaction{}
	for i, w := range writes {
		if w != nil {
			x.Parts = append(x.Parts, command.ParticipantPart{Partition: object.PartitionID(i + 1), Part: command.TransactionPart{Writes: []*command.Write{w}}})
		}
	}
	return x
}

// LockOf requests a row FOR UPDATE.
func LockOf(owner object.TransactionID, id int) *command.LockRequest {
	return &command.LockRequest{Owner: owner, Mode: command.ForUpdate, IDs: []object.ID{IDOf(id)}}
}

// PointRead reads column n of a row.
func PointRead(id int) *command.Read {
	return &command.Read{
		Table: TestTable, Schema: SchemaVersion, Targets: []command.Target{{ID: IDOf(id), Version: 10}},
		PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{ColumnN}}), Limit: -1,
	}
}

// ScanRead reads all IDs in order, in small chunks.
func ScanRead() *command.Read {
	return &command.Read{
		Table: TestTable, Schema: SchemaVersion,
		Spans:        []command.Span{{Start: object.NewID(TestTable, nil), End: object.NewID(TestTable+1, nil)}},
		PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{ColumnID}, KeyOrder: true}), Limit: -1,
		ChunkBytes: 64,
	}
}

// RangeOf returns the numbers from 0 to n-1.
func RangeOf(n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = i
	}
	return list
}
