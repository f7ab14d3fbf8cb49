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

func TestMissingFunctionsCannotBeCaptured(t *testing.T) {
	for _, c := range []struct {
		name       string
		args, user []datum.Type
		rank, want int // the rank of the built-in functions; the user's candidate has 1
	}{
		{"xmlcomment", []datum.Type{datum.Unknown}, []datum.Type{datum.Text}, 0, BuiltinCandidate},
		{"lo_create", []datum.Type{datum.OID}, []datum.Type{datum.OID}, 0, BuiltinCandidate},
		{"pg_switch_wal", nil, nil, 0, BuiltinCandidate},
		{"pg_backup_start", []datum.Type{datum.Text}, []datum.Type{datum.Text}, 0, BuiltinCandidate}, // with a default argument
		{"hashint4", []datum.Type{datum.Int4}, []datum.Type{datum.Numeric}, 0, BuiltinCandidate},
		{"pg_switch_wal", nil, nil, 2, 0},
		{"pg_switch_wal", nil, nil, NoBuiltins, 0},
		{"width", []datum.Type{datum.Int4}, []datum.Type{datum.Int8}, 0, 0},
	} {
		if got := ChooseFunction(c.name, c.args, []UserCandidate{{Args: c.user, Rank: 1}}, c.rank); got != c.want {
			t.Errorf("%s with the built-in rank %d: chose %d, want %d", signature(c.name, c.args), c.rank, got, c.want)
		}
	}
	if _, err := ResolveFunction("pg_rotate_logfile", nil); !pgerror.HasCode(err, pgerror.FeatureNotSupported) {
		t.Errorf("pg_rotate_logfile() returned %v, want 0A000", err)
	}
}
