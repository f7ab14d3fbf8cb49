package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/ssmr/ssmr/plugins/placement"
)

var messages = placement.Table{
	Name: "message", Key: []string{"room", "id"}, Columns: []placement.Column{{Name: "room", Type: "text"}, {Name: "id", Type: "bigint"}},
	Group: []string{"room"}, GroupName: "rooms",
}

func configured(t *testing.T) placement.Policy {
	t.Helper()
	p, err := rooms{}.Configure(nil, messages)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// partitions returns one partition for each rate, in commands per second.
func partitions(rates ...float64) []placement.Partition {
	list := make([]placement.Partition, len(rates))
	for i := range list {
		list[i] = placement.Partition{ID: uint32(i + 1), CommandsPerSecond: rates[i]}
	}
	return list
}

func TestNewRoomsSpread(t *testing.T) {
	b := &placement.Batch{Table: &messages, Partitions: partitions(10, 10, 1000, 10, 0)}
	b.Partitions[4].Closed = true
	for i := range 1000 {
		b.Objects = append(b.Objects, placement.Object{Home: 5, Values: []placement.Value{{Text: fmt.Sprint("room-", i)}, {Null: true}}})
	}
	placed, err := configured(t).Place(context.Background(), b)
	if err != nil {
		t.Fatal(err)
	}
	count := make(map[uint32]int)
	for _, p := range placed {
		count[p.Partition]++
	}
	if count[5] > 0 || count[3] > 100 || count[1] < 200 || count[2] < 200 || count[4] < 200 {
		t.Errorf("rooms by partition: %v, with 3 busy and 5 closed", count)
	}
}

// apply applies moves to b and returns the resulting load of each partition.
func apply(b *placement.Balance, moves []placement.Move) map[uint32]float64 {
	load := make(map[uint32]float64)
	for _, m := range moves {
		b.Groups[m.Group].Partition = m.Partition
	}
	for _, g := range b.Groups {
		load[g.Partition] += g.CommandsPerSecond
	}
	return load
}

func TestRebalance(t *testing.T) {
	for name, c := range map[string]struct {
		rates   []float64 // load of each room; all start in partition 1 of 4
		maximum float64   // maximum partition load after rebalancing
	}{
		"equally busy rooms":        {[]float64{10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10}, 40},
		"one as busy as all others": {[]float64{90, 10, 10, 10, 10, 10, 10, 10, 10, 10}, 90},
		"nothing to do":             {[]float64{100}, 100},
		"idle rooms":                {[]float64{0, 0}, 0},
	} {
		b := &placement.Balance{Table: &messages, Partitions: partitions(0, 0, 0, 0)}
		for _, rate := range c.rates {
			b.Groups = append(b.Groups, placement.Group{Partition: 1, CommandsPerSecond: rate})
			b.Partitions[0].CommandsPerSecond += rate
		}
		where := make([]uint32, len(b.Groups))
		for i := range where {
			where[i] = 1
		}
		moves, err := configured(t).(placement.Rebalancer).Rebalance(context.Background(), b)
		if err != nil {
			t.Fatal(err)
		}
		maximum := 0.0
		for _, load := range apply(b, moves) {
			maximum = math.Max(maximum, load)
		}
		if maximum > c.maximum {
			t.Errorf("%s: the busiest partition has %.0f commands a second after %+v", name, maximum, moves)
		}
	}
}

func TestPinnedRoomsStay(t *testing.T) {
	b := &placement.Balance{Table: &messages, Partitions: partitions(20, 0), Groups: []placement.Group{
		{Partition: 1, CommandsPerSecond: 10, Pinned: true}, {Partition: 1, CommandsPerSecond: 10},
	}}
	moves, err := configured(t).(placement.Rebalancer).Rebalance(context.Background(), b)
	if err != nil || len(moves) != 1 || moves[0].Group != 1 || moves[0].Partition != 2 {
		t.Errorf("%+v, %v", moves, err)
	}
}

func TestTablesWithoutGroups(t *testing.T) {
	single := messages
	single.Group, single.GroupName = nil, ""
	var wrong *placement.OptionError
	if _, err := (rooms{}).Configure(nil, single); !errors.As(err, &wrong) || wrong.Option != "placement.group" {
		t.Errorf("error %v", err)
	}
}
