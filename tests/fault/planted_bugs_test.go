package main

import (
	"bytes"
	"slices"
	"testing"
)

// TestEveryPlantedBugParses checks that the command-line parser accepts every entry of plantedBugs.
func TestEveryPlantedBugParses(t *testing.T) {
	var out bytes.Buffer
	for _, p := range plantedBugs {
		if _, err := parse(append([]string{"-traffic", p.traffic, "-failure", p.failure, "-plant", string(p.bug)}, p.flags...), &out); err != nil {
			t.Errorf("%s: %v", p.bug, err)
		}
	}
	if !slices.ContainsFunc(trafficKinds, func(k trafficKind) bool { return k.transactions }) {
		t.Error("no traffic has transactions")
	}
}
