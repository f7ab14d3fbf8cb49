package allocator

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
)

// counted returns a phrase such as "1 node" or "3 nodes".
func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// listed returns a phrase such as "node n1" or "nodes n1, n2".
func listed[T any](noun string, items []T) string {
	if len(items) != 1 {
		noun += "s"
	}
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = fmt.Sprint(item)
	}
	return noun + " " + strings.Join(texts, ", ")
}

func listedNodes(nodes []*node) string {
	names := make([]object.NodeID, len(nodes))
	for i, n := range nodes {
		names[i] = n.Name
	}
	return listed("node", names)
}

// labelText returns labels in the form "region=eu,zone=a".
func labelText(labels map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, name+"="+labels[name])
	}
	return strings.Join(pairs, ",")
}

// withLabels returns a phrase such as " with region=eu", or "" if there are no labels.
func withLabels(labels map[string]string) string {
	if len(labels) == 0 {
		return ""
	}
	return " with " + labelText(labels)
}
