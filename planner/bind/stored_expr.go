package bind

import (
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// EncodeStoredExpr encodes an expression for storage in the catalog. It rejects an expression that cannot be
// decoded again, because partitions do not serve a table whose descriptor they cannot read.
func EncodeStoredExpr(x expr.Expr) ([]byte, error) {
	encoded := expr.Append(nil, x)
	if _, err := expr.Decode(encoded); err != nil {
		return nil, pgerror.NotSupported("this expression in a definition").WithDetail("%v", err)
	}
	return encoded, nil
}
