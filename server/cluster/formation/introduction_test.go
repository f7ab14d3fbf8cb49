package formation

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/format"
)

func TestIntroductionFromAnotherVersion(t *testing.T) {
	for _, version := range []int{1, format.Version + 1} {
		_, err := decodeIntroduction("n2", fmt.Appendf(nil, `{"unknown": true, "version": %d}`, version))
		var mismatch *format.VersionError
		if !errors.As(err, &mismatch) || mismatch.Version != version || mismatch.Subject != `node "n2"` {
			t.Errorf("version %d: got %v", version, err)
		}
	}
	_, err := decodeIntroduction("n2", fmt.Appendf(nil, `{"unknown": true, "version": %d}`, format.Version))
	if err == nil || !strings.Contains(err.Error(), `unknown field "unknown"`) {
		t.Errorf("an unknown field gave %v", err)
	}
}

// Release 0.1.0 gives a new data directory version 7, even if the node joins a cluster of version 12.
func TestIntroductionFromBaselineRelease(t *testing.T) {
	for text, accepted := range map[string]bool{
		`{"version": 7, "node": {"max_version": 12}}`:                             true,
		`{"version": 7, "node": {"max_version": 12}, "record": {"version": 12}}`:  true,
		`{"version": 7, "node": {"max_version": 11}}`:                             false,
		`{"version": 11, "node": {"max_version": 12}, "record": {"version": 11}}`: false,
		`{"version": 12, "node": {"max_version": 12}, "record": {"version": 11}}`: false,
	} {
		if _, err := decodeIntroduction("n2", []byte(text)); (err == nil) != accepted {
			t.Errorf("%s: got %v, want accepted = %t", text, err, accepted)
		}
	}
}
