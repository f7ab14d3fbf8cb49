package expr

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Implemented functions and types must not be listed as unsupported. Names that are not on the list are still
// reported as undefined.
func TestUnsupportedNames(t *testing.T) {
	types, functions := unsupportedNames()
	for name := range functions {
		if len(builtins().byName[name]) > 0 {
			t.Errorf("function %s is listed as unsupported but exists", name)
		}
		if _, err := ResolveFunction(name, nil); pgerror.As(err).Code != pgerror.FeatureNotSupported {
			t.Errorf("%s(): %v", name, err)
		}
	}
	for name := range types {
		if _, err := datum.ByName(name, nil); err == nil {
			t.Errorf("type %s is listed as unsupported but exists", name)
		}
	}
	if UnsupportedFunctionError("pg_stat_get_db_numbackends") == nil || UnsupportedFunctionError("pg_stat_get_numscans") != nil {
		t.Error("only the unimplemented statistics functions should be reported as unsupported")
	}
	if _, err := ResolveFunction("to_tsvectorr", nil); pgerror.As(err).Code != pgerror.UndefinedFunction {
		t.Errorf("to_tsvectorr(): %v", err)
	}
}
