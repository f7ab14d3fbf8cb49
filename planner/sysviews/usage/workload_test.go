package usage

import (
	"testing"
	"time"
)

func TestWorkload(t *testing.T) {
	var w Workload
	for session, latency := range []time.Duration{0, LatencyBounds[0], LatencyBounds[0] + 1, time.Hour} {
		w.Count(uint32(session), Select, latency)
	}
	w.Count(1, Failed, time.Hour)
	for _, sqlstate := range []string{"40001", "40P01", "P0001", "ZZ999", ""} {
		w.CountError(sqlstate)
	}
	got := w.Totals()
	if b := got.ByKind[Select].Buckets; b[0] != 2 || b[1] != 1 || b[len(LatencyBounds)] != 1 {
		t.Errorf("buckets: %v", b)
	}
	if all := got.All(); all.Count() != 5 || int(all.Seconds) != 7200 {
		t.Errorf("all kinds: %+v", all)
	}
	if len(got.Errors) != len(errorClasses) || got.Errors["40"] != 2 || got.Errors[otherClass] != 3 {
		t.Errorf("errors: %v", got.Errors)
	}
	if e := got.ConcurrencyErrors; len(e) != 3 || e["serialization_failure"] != 1 || e["deadlock_detected"] != 1 {
		t.Errorf("concurrency errors: %v, want one serialization failure and one deadlock", e)
	}
}
