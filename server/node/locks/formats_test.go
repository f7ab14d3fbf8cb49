package locks

import (
	"testing"

	"github.com/ssmr/ssmr/internal/format/formattest"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "lock-leases")
	formattest.JSON[leaseRequest](g, "request")
	formattest.JSON[leaseResponse](g, "response")
}
