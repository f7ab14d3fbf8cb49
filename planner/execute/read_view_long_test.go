//go:build long

package execute_test

import (
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

func TestManyReadsMatchOneCommittedState(t *testing.T) {
	bubble.Test(t, func(t *testing.T) { checkReadsMatchOneState(t, 150) })
}
