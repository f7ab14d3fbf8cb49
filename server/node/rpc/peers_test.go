package rpc

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/transport/transporttest"
	"github.com/ssmr/ssmr/server/cluster/membership"
)

// connect returns the Peers of a cluster's nodes, in the order of their names.
func connect(t *testing.T, names ...object.NodeID) (all []*Peers) {
	record := new(catalog.Cluster)
	for _, tr := range transporttest.Connect(t, names...) {
		record.Nodes = append(record.Nodes, catalog.Node{Name: tr.Node(), Address: tr.Addr().String(), State: catalog.NodeActive})
		all = append(all, &Peers{Transport: tr})
	}
	for _, p := range all {
		p.Members = membership.NewList(p.Self(), record)
		p.Transport.SetPeers(p.Members.Addresses())
	}
	return all
}

func TestGatherOmitsNodesThatFail(t *testing.T) { bubble.Test(t, testGatherOmitsNodesThatFail) }

func testGatherOmitsNodesThatFail(t *testing.T) {
	nodes := connect(t, "a", "b", "c", "d", "e")
	Provide(nodes[0], MethodCounters, func() []string { return []string{"1", "2"} })
	Provide(nodes[1], MethodCounters, func() []string { return []string{"\xff"} }) // JSON would replace this byte
	Provide(nodes[2], MethodCounters, func() []any { return []any{"valid", 0} })
	// Node d is starting, and does not serve the method yet.
	Provide(nodes[4], MethodCounters, func() []string { return []string{"3"} })

	got, err := Gather(t.Context(), nodes[1], MethodCounters, func(row *string, node object.NodeID) { *row = fmt.Sprint(node, ":", *row) })
	if want := []string{"a:1", "a:2", "b:\xff", "e:3"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q and error %v, want %q", got, err, want)
	}
}
