package imports

import (
	"slices"
	"strings"
	"testing"
)

// layers lists the subdirectories of each root from the bottom up; "" is the root package itself. The packages of a
// subdirectory may import each other and the packages of lower layers.
var layers = map[string][][]string{
	"partitions": {
		{"state", "twophase", "locality", "rpc"},
		{"client", "service"},
		{"commit", "snapshot"},
		{""},
	},
	"planner": {
		{"ast", "checked", "counters", "rule", "statistics", "subtable", "usage"},
		{"dialect", "copydata"},
		{"plan", "routine"},
		{"logical", "pgcatalog", "plpgsql", "sqlroutine", "validate"},
		{"optimize", "activity", "privileges", "settings", "status"},
		{"resolve"},
		{"bind", "plancache", "execute", "advisor"},
		{"dml"},
		{"deparse"},
		{"define", "backups", "rewrite"},
		{"jobs"},
		// The parts of a session.
		{"prepared"},
		{"txnblock"},
		{"sessionenv"},
		{"sessionobj", "portals", "copyio", "publication"},
		{"planning", "sqllog"},
		{"calls", "admin"},
		{""},
	},
	"planner/execute": {
		{"interrupt", "grouphints", "traffic", "queue", "spilled", "delegation", "changelist"},
		{"globalindex", "projection", "tablelocks", "operator", "recording", "trigger"},
		{"rwset", "program"},
		{"routing"},
		{"txn", "move"},
		{"stmt"},
		{"scans"},
		{"constraint"},
		{"dml", "checktable"},
		{"ddl"},
		{""},
	},
	"planner/plans/optimize":   {{"core"}, {"normalize"}, {"estimate"}, {"access"}, {"transform"}, {"search"}, {"finish"}, {""}},
	"planner/semantics/define": {{"core"}, {"depend"}, {"tables"}, {"drop"}, {"routines", "attached"}, {"types"}, {"roles"}, {""}},
	"planner/execute/txn":      {{"txnstate", "keyhistory"}, {"snapshots", "locking", "deferred"}, {""}},
}

// parents lists the directories that group packages by their role. They are not layers.
var parents = []string{
	"planner/syntax", "planner/semantics", "planner/plans", "planner/routines", "planner/session", "planner/sysviews", "planner/operations",
}

// subdirectory returns the first element of path below root and its parents.
func subdirectory(root, path string) string {
	name, rest, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(path, root), "/"), "/")
	if slices.Contains(parents, root+"/"+name) {
		name, _, _ = strings.Cut(rest, "/")
	}
	return name
}

// layerOf returns the index of the layer that contains path, or -1.
func layerOf(root, path string) int {
	return slices.IndexFunc(layers[root], func(layer []string) bool { return slices.Contains(layer, subdirectory(root, path)) })
}

func TestPackagesImportOnlyLowerLayers(t *testing.T) {
	for _, p := range packages(t) {
		self := strings.TrimPrefix(p.ImportPath, module)
		if len(p.Imports) == 0 && slices.Contains(parents, self) {
			continue // A parent has only its doc.go.
		}
		if strings.HasSuffix(self, "test") {
			continue // Test support, such as bindtest, may use any layer.
		}
		for root := range layers {
			if within(self, root) {
				checkLayer(t, root, self, p.Imports)
			}
		}
	}
}

func checkLayer(t *testing.T, root, self string, imports []string) {
	t.Helper()
	layer := layerOf(root, self)
	if layer < 0 {
		t.Errorf("%s is in no layer; add it to layers[%q]", self, root)
		return
	}
	for _, imported := range imports {
		other := strings.TrimPrefix(imported, module)
		isSibling := within(other, root) && subdirectory(root, other) != subdirectory(root, self)
		if isSibling && layerOf(root, other) >= layer {
			t.Errorf("%s imports %s, which is not in a lower layer of %s", self, other, root)
		}
	}
}

func TestPartitionClientReachesServiceThroughInterfaces(t *testing.T) {
	for _, p := range packages(t) {
		if within(p.ImportPath, module+"partitions") && slices.Contains(p.Imports, module+"partitions/service") {
			t.Errorf("%s imports partitions/service; use rpc.Service", p.ImportPath)
		}
	}
}
