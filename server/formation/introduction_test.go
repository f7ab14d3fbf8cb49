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
