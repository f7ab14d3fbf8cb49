package tables

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
)

// The oracle and every partition apply a schema change in a few log entries, each of which decodes the definition at about 15 ns
// per byte. The size of one definition is therefore limited. The oracle limits the size of all definitions together.
const (
	MaxDefinitionBytes = 128 << 10
	// maxEncodedBytes limits a definition as encoded in the log. The encoding adds overhead to small fields, and
	// some characters take six bytes.
	maxEncodedBytes = 3 * MaxDefinitionBytes
)

// CheckTableSize fails if t's definition is too large, including the constraints that its domains have in snap.
func CheckTableSize(snap *catalog.Snapshot, t *catalog.Table) error {
	if size := snap.ResolveDomains(t).Size(); size > MaxDefinitionBytes {
		return ErrTooLarge(t, size)
	}
	if size := len(command.AppendTable(nil, t)); size > maxEncodedBytes {
		return ErrTooLarge(t, size*MaxDefinitionBytes/maxEncodedBytes+1)
	}
	return nil
}

// ErrTooLarge returns the error for a descriptor of size bytes, which exceeds the limit.
func ErrTooLarge(t *catalog.Table, size int) error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "the definition of table %q is too large", t.Name).
		WithDetail("Its defaults, constraints, policies and names total %d bytes, but the maximum is %d.", size, MaxDefinitionBytes)
}

// Fold performs constant folding on an expression of a definition and checks the size of the result.
func Fold(b *core.Binder, x expr.Expr) (expr.Expr, error) {
	x, err := (&expr.ConstantFolder{Interrupt: b.Context, KeepsNames: true}).Fold(x)
	if err != nil {
		return nil, err
	}
	return x, checkExprSize(x)
}

// checkExprSize rejects an expression that is too large for any definition, before time is spent analyzing and
// encoding it.
func checkExprSize(x expr.Expr) error {
	if expr.Size(x) > MaxDefinitionBytes/2 { // each node encodes to at least two bytes
		return ErrLargeExpr()
	}
	return nil
}

// ErrLargeExpr returns the error for an expression that is too large to store.
func ErrLargeExpr() error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "the expression is too large").WithDetail("A definition can have at most %d bytes.", MaxDefinitionBytes)
}
