package server

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A node whose store has failed must stop even if an operation in that store hangs.
func TestStopsDespiteHungStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := errors.New("the stop's own")
		failed := make(chan struct{})
		after := func(d time.Duration) func() error {
			return func() error { time.Sleep(d); return own }
		}
		if err := runWithHangTimeout(after(time.Hour), failed, nil); err != own {
			t.Errorf("without a failure the result is %v", err)
		}
		time.AfterFunc(time.Minute, func() { close(failed) })
		if err := runWithHangTimeout(after(time.Minute+failedStoreTimeout/2), nil, failed); err != own {
			t.Errorf("without a hang the result is %v", err)
		}
		began := time.Now()
		if err := runWithHangTimeout(after(time.Hour), failed, nil); err == nil || err == own || time.Since(began) != failedStoreTimeout {
			t.Errorf("with a hung operation the result is %v, after %s", err, time.Since(began))
		}
		time.Sleep(time.Hour)
	})
}
