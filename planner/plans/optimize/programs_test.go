package optimize_test

import (
	"reflect"
	"testing"

	"github.com/ssmr/ssmr/planner/plans/plan"
)

// checkScansEncoded finds the scans of a plan by reflection, so that it also reaches a field that plan.EachStage has forgotten. The
// partitions would not evaluate the conditions of such a scan.
func checkScansEncoded(t *testing.T, sql string, p *plan.Plan) {
	t.Helper()
	planPackage, seen := reflect.TypeFor[plan.Plan]().PkgPath(), map[any]bool{}
	var visit func(reflect.Value)
	visit = func(v reflect.Value) {
		switch v.Kind() {
		case reflect.Interface:
			visit(v.Elem())
		case reflect.Slice:
			for i := range v.Len() {
				visit(v.Index(i))
			}
		case reflect.Pointer:
			if v.IsNil() || seen[v.Interface()] {
				return
			}
			seen[v.Interface()] = true
			if s, ok := v.Interface().(*plan.Scan); ok && s.Program.Encoded == nil && (s.Program.Filter != nil || len(s.Program.Project) > 0) {
				t.Errorf("%s: the pushed-down expression of a scan of %s is not encoded", sql, s.Table.Name)
			}
			visit(v.Elem())
		case reflect.Struct:
			for i := 0; i < v.NumField() && v.Type().PkgPath() == planPackage; i++ {
				if v.Type().Field(i).IsExported() {
					visit(v.Field(i))
				}
			}
		}
	}
	visit(reflect.ValueOf(p))
}
