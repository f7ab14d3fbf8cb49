package bubble

import (
	"sync/atomic"
	"testing"
	"time"
)

func TestGoroutinesMayOutliveTheTest(t *testing.T) {
	var finished atomic.Bool
	Run(t, "leaks", func(*testing.T) {
		go func() { select {} }()
		time.AfterFunc(time.Second, func() { finished.Store(true) })
	})
	if !finished.Load() {
		t.Error("a timer did not fire after the test")
	}
}
