package advisory

import (
	"testing"

	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/object"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "advisory")
	g.Constants("advisory lock methods", formattest.Names{
		"ask": methodAsk, "report": methodReport, "recall": methodCollect, "list": methodList, "waits": methodWaits,
	})
	g.Constants("advisory lock modes", formattest.Names{"shared": Shared, "exclusive": Exclusive})
	g.Constants("advisory lock actions", formattest.Names{
		"waits": actionLock, "tries": actionTryLock, "releases": actionRelease, "ends": actionEndSession,
	})
	formattest.JSON[lockRequest](g, "advisory lock request")
	formattest.JSON[lockResponse](g, "advisory lock reply")
	formattest.JSON[nodeReport](g, "advisory lock report")
	formattest.JSON[[]object.TransactionID](g, "sessions that lost advisory locks")
	formattest.JSON[[]LockInfo](g, "advisory lock list")
	formattest.JSON[[]deadlock.Wait](g, "advisory lock waits")
}
