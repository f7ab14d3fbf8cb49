package settings

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// TestReadSetting checks how parameter values are parsed, stored and displayed.
func TestReadSetting(t *testing.T) {
	for _, c := range []struct{ name, value, kept, shown string }{
		{"statement_timeout", "1min", "60000", "1min"},
		{"statement_timeout", "1.5s", "1500", "1500ms"},
		{"statement_timeout", "100", "100", "100ms"},
		{"statement_timeout", "2d", "172800000", "2d"},
		{"statement_timeout", "1 fortnight", "!22023", ""},
		{"statement_timeout", "99999999999", "!22023", ""},
		{"tcp_keepalives_idle", "60s", "60", "1min"},
		{"tcp_keepalives_interval", "10000ms", "10", "10s"},
		{"work_mem", "64MB", "65536", "64MB"},
		{"work_mem", "1GB", "1048576", "1GB"},
		{"work_mem", "1", "!22023", ""},
		{"extra_float_digits", "-15", "-15", "-15"},
		{"extra_float_digits", "4", "!22023", ""},
		{"row_security", "T", "on", "on"},
		{"row_security", "of", "off", "off"},
		{"row_security", "o", "!22023", ""},
		{"row_security", "", "!22023", ""},
		{"bytea_output", "ESCAPE", "escape", "escape"},
		{"client_encoding", "unicode", "UTF8", "UTF8"},
		{"client_encoding", "klingon", "!22023", ""},
		{"datestyle", "german", "German, DMY", "German, DMY"},
		{"datestyle", "sql, iso", "!22023", ""},
		{"timezone", "europe/berlin", "Europe/Berlin", "Europe/Berlin"},
		{"timezone", "-3", "<-03>+03", "<-03>+03"},
		{"timezone", "5.5", "<+05:30>-05:30", "<+05:30>-05:30"},
		{"standard_conforming_strings", "1", "on", "on"},
		{"transform_null_equals", "on", "!0A000", ""},
	} {
		s, _ := Find(c.name)
		kept, err := s.Normalize(c.value)
		if err != nil {
			kept = "!" + pgerror.As(err).Code
		}
		if kept != c.kept || err == nil && s.Show(kept) != c.shown {
			t.Errorf("%s = %q: stored as %q, shown as %q", c.name, c.value, kept, s.Show(kept))
		}
	}
	for name, custom := range map[string]bool{"a.b": true, "a.b.c": true, "a": false, "a.": false, ".b": false, "a.1": false, "ssmr.x": false, "a.b-c": false} {
		if IsCustom(name) != custom {
			t.Errorf("customName(%q) = %v", name, !custom)
		}
	}
	for _, s := range All {
		if s.Description == "" {
			t.Errorf("%s has no description", s.Name)
		}
		if s.context == internalContext {
			continue
		}
		if kept, err := s.Normalize(s.Boot); (err != nil || kept != s.Boot) && s.Boot != "" {
			t.Errorf("%s defaults to %q, which is parsed as %q, %v", s.Name, s.Boot, kept, err)
		}
	}
}
