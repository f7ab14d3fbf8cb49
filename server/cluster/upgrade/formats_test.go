package upgrade

import (
	"testing"

	"github.com/ssmr/ssmr/internal/format/formattest"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "upgrade")
	g.Constants("upgrade methods", formattest.Names{"version": methodVersion})
	formattest.JSON[request](g, "version request")
	formattest.JSON[reply](g, "version reply")
}
