package imports

import (
	"slices"
	"strings"
	"testing"
)

const executor = "planner/execute"

// executorLayers lists the packages under planner/execute from the bottom up. A package may import only the packages of
// lower layers.
var executorLayers = [][]string{
	{"interrupt", "grouphints", "traffic", "queue", "spilled", "delegation"},
	{"globalindex", "projection", "tablelocks", "operator", "recording", "trigger"},
	{"rwset"},
	{"routing"},
	{"txn", "move"},
	{"stmt"},
	{"scans"},
	{"constraint"},
	{"dml", "checktable"},
	{"ddl"},
	{""}, // planner/execute itself
}

func executorLayer(path string) int {
	name := strings.TrimPrefix(strings.TrimPrefix(path, executor), "/")
	return slices.IndexFunc(executorLayers, func(layer []string) bool { return slices.Contains(layer, name) })
}

func TestExecutorHasLayers(t *testing.T) {
	for _, p := range packages(t) {
		self := strings.TrimPrefix(p.ImportPath, module)
		if !within(self, executor) {
			continue
		}
		if executorLayer(self) < 0 {
			t.Errorf("%s is in no layer; add it to executorLayers", self)
			continue
		}
		for _, imported := range p.Imports {
			if other := strings.TrimPrefix(imported, module); within(other, executor) && executorLayer(other) >= executorLayer(self) {
				t.Errorf("%s imports %s, which is not in a lower layer", self, other)
			}
		}
	}
}
