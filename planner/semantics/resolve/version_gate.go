package resolve

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// CheckFunctionVersion rejects a built-in function or aggregate that is newer than the cluster's version.
func (r *Resolver) CheckFunctionVersion(oid uint32, name string) error {
	if err := r.Env.Catalog.Cluster.Require(expr.FunctionFeature(oid), "function %s", name); err != nil {
		return err
	}
	return nil
}

// CheckTypeVersion rejects a built-in type that is newer than the cluster's version.
func (r *Resolver) CheckTypeVersion(t datum.Type) error {
	if err := r.Env.Catalog.Cluster.Require(expr.TypeFeature(t), "type %s", t); err != nil {
		return err
	}
	return nil
}
