package metrics

import (
	"time"

	"github.com/ssmr/ssmr/internal/changelog"
)

var changeLogFamilies = []family{
	{"ssmr_change_log_bytes", gauge, "", "Size of one copy of the retained changes. Only the oracle's leader reports the metrics of the change log.",
		changeLog(func(l *changelog.Status, out series) { out.add(float64(l.Bytes)) })},
	{"ssmr_change_log_limit_bytes", gauge, "", "Size at which a consumer is invalidated. It is below limits.change-log if a node is short of disk space.",
		changeLog(func(l *changelog.Status, out series) { out.add(float64(l.Limits.Bytes)) })},
	{"ssmr_change_log_consumers", gauge, "state", "Consumers that are active, inactive or lost.", changeLog(consumerStates)},
	{"ssmr_change_log_consumer_lag_seconds", gauge, "kind name", "Age of a valid consumer's confirmed position. Temporary replication slots and online rewrites share the name (temporary), with their highest lag.",
		changeLog(consumerLags)},
	{"ssmr_clock_offset_seconds", gauge, "", "How far this node's wall clock is ahead of the median of all nodes. It is measured every 30 seconds.",
		clock(func(c *Clock) time.Duration { return c.Offset })},
	{"ssmr_clock_lead_seconds", gauge, "", "How far this node's commit timestamps are ahead of that median. It is near 0 unless most wall clocks were set back.",
		clock(func(c *Clock) time.Duration { return c.Lead })},
}

func changeLog(collect func(*changelog.Status, series)) func(*Snapshot, series) {
	return func(s *Snapshot, out series) {
		if s.ChangeLog != nil {
			collect(s.ChangeLog, out)
		}
	}
}

func clock(value func(*Clock) time.Duration) func(*Snapshot, series) {
	return func(s *Snapshot, out series) {
		if s.Clock != nil {
			out.add(value(s.Clock).Seconds())
		}
	}
}

func consumerStates(l *changelog.Status, out series) {
	counts := map[string]int{"active": 0, "inactive": 0, "lost": 0}
	for _, c := range l.Consumers {
		switch {
		case c.Lost != "":
			counts["lost"]++
		case c.Active(l.Now):
			counts["active"]++
		default:
			counts["inactive"]++
		}
	}
	for state, n := range counts {
		out.add(float64(n), state)
	}
}

// consumerLags has at most changelog.MaxConsumers series. Temporary consumers share one, because their names keep changing.
func consumerLags(l *changelog.Status, out series) {
	lags := make(map[[2]string]time.Duration)
	for _, c := range l.Consumers {
		labels := [2]string{string(c.Kind), c.Name}
		if c.Temporary || c.Kind == changelog.Rewrite {
			labels[1] = "(temporary)"
		}
		if lag, ok := c.Lag(l.Now); ok {
			lags[labels] = max(lags[labels], lag)
		}
	}
	for labels, lag := range lags {
		out.add(lag.Seconds(), labels[:]...)
	}
}
