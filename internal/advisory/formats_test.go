package advisory

import (
	"testing"

	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/object"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "advisory")
	g.Constants("advisory lock methods", formattest.Names{
		"ask": methodAsk, "report": methodReport, "recall": methodRecall, "list": methodList, "waits": methodWaits,
	})
	g.Constants("advisory lock modes", formattest.Names{"shared": Shared, "exclusive": Exclusive})
	g.Constants("advisory lock actions", formattest.Names{
		"waits": waits, "tries": tries, "releases": releases, "ends": ends,
	})
	formattest.JSON[question](g, "advisory lock request")
	formattest.JSON[answer](g, "advisory lock reply")
	formattest.JSON[report](g, "advisory lock report")
	formattest.JSON[[]object.TransactionID](g, "sessions that lost advisory locks")
	formattest.JSON[[]Entry](g, "advisory lock list")
	formattest.JSON[[]Wait](g, "advisory lock waits")
}
