package main

import (
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// enableProfiles prepares nodes that have not started yet for startProfiles.
func enableProfiles(r *reporter, o options, nodes []*harness.Node) {
	for _, n := range nodes {
		if o.profileDir != "" {
			n.Configure("--debug-listen", harness.FreePorts(r, 1)[0])
		}
	}
}

// startProfiles takes a CPU profile of each node for the duration of one measurement, if the options ask for profiles.
func startProfiles(o options, nodes []*harness.Node, prefix string) (await func() error) {
	return harness.StartProfiles(nodes, o.profileDir, prefix, o.time)
}
