package pgerror

import (
	"testing"

	"github.com/ssmr/ssmr/internal/format/formattest"
)

func TestFormats(t *testing.T) {
	formattest.JSON[Error](formattest.Open(t, "error"), "error")
}
