package notify

import (
	"testing"

	"github.com/ssmr/ssmr/internal/format/formattest"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "notify")
	g.Constants("notification methods", formattest.Names{"deliver": methodDeliver})
	formattest.JSON[delivery](g, "notification delivery")
}
