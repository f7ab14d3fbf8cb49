package rule

import (
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// TestBuild reports whether the program is a test, or was built with the tag fault.
func TestBuild() bool { return inject.Enabled || testing.Testing() }

// firings belongs to the process, so that a test sees the rules that fire on any of its nodes.
var firings [count]atomic.Int64

// Record notes that the rule has fired. It does nothing outside a test build.
func (r Rule) Record() {
	if TestBuild() {
		firings[r].Add(1)
	}
}

// RecordIf calls Record if fired is true.
func (r Rule) RecordIf(fired bool) {
	if fired {
		r.Record()
	}
}

// Firings returns how often the rule has fired in this process. That includes plans that were built only to be estimated.
func (r Rule) Firings() int64 { return firings[r].Load() }
