package systemfn

import "github.com/ssmr/ssmr/internal/sql/expr/sqlfn"

// SubtableFunctions returns the functions that compute the columns of pg_partition_ancestors and pg_partition_tree, as arrays.
func SubtableFunctions() []sqlfn.Def {
	column := func(id uint32, name, result string) sqlfn.Def {
		return sqlfn.Define(id, name, "regclass", result, "sh", CatalogFunction(name))
	}
	return []sqlfn.Def{
		column(97900, "pg_partition_ancestors.relid", "_regclass"),
		column(97901, "pg_partition_tree.relid", "_regclass"),
		column(97902, "pg_partition_tree.parentrelid", "_regclass"),
		column(97903, "pg_partition_tree.isleaf", "_bool"),
		column(97904, "pg_partition_tree.level", "_int4"),
	}
}
