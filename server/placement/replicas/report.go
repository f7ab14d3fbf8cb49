package replicas

import "github.com/ssmr/ssmr/server/placement/allocator"

// Report returns this node's answer to the allocator's probe.
func (m *Manager) Report() (r allocator.Report) {
	blocked := m.Blocked()
	for _, g := range m.cfg.Host.RaftGroups() {
		if g.Err() != nil {
			r.Failed = append(r.Failed, g.ID())
		} else if g.IsLeader() {
			r.Leads = append(r.Leads, allocator.Leader{RaftGroup: g.ID(), Node: m.cfg.Node, Term: g.Role().Term, Progress: blocked[g.ID()]})
		}
	}
	return r
}
