package monitor

import "github.com/ssmr/ssmr/planner/sysviews/status"

// Archive returns the archiver's last report, or nil if changes are not being archived.
func (m *Monitor) Archive() *status.Archive {
	s := m.deps.Oracle.BackupStatus().Archive
	if !s.IsOn() {
		return nil
	}
	a := &status.Archive{Node: s.Runner, Lag: max(m.deps.Peers.Transport.Clock().Now().Sub(s.CaughtUp), 0), Failures: s.Failures, Error: s.Error}
	if s.From != 0 && s.From < s.Until {
		a.From, a.Until = s.From, s.Until
	}
	return a
}
