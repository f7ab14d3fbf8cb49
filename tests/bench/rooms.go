package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

// Sizes for the chat benchmark, in which a few rooms receive most of the traffic. A client reads the latest
// messages of a room and then posts one.
const (
	roomCount    = 10_000
	roomMessages = 20 // initial messages per room
	lastMessages = 50 // messages fetched by each read
)

var roomPlacements = []struct{ table, with string }{
	{"room_hash", "placement = 'hash'"},
	{"room_object", "placement = 'tenant', 'tenant.column' = 'room'"}, // a plugin that places each message individually
	{"room_group", "placement = 'rooms', 'placement.group' = 'room'"},
}

// rooms prints the performance of the chat workload under each placement.
func (p *placementBench) rooms() {
	var tables []string
	var directory []int64
	for _, r := range roomPlacements {
		before := p.directoryBytes()
		p.exec("CREATE TABLE " + r.table + " (room integer, id bigserial, body text NOT NULL, PRIMARY KEY (room, id)) WITH (" + r.with + ")")
		p.Logf("loading %s", r.table)
		var loading sync.WaitGroup
		for first, node := range p.nodes { // load through all nodes concurrently, so that leadership does not move
			loading.Go(func() {
				for i := first; i < roomMessages; i += len(p.nodes) {
					p.execAt(node, fmt.Sprintf("INSERT INTO %s (room, body) SELECT g, '%s' FROM generate_series(1, %d) AS s(g)", r.table, strings.Repeat("x", 80), roomCount))
				}
			})
		}
		loading.Wait()
		tables = append(tables, r.table)
		directory = append(directory, p.directoryBytes()-before)
	}
	for _, clients := range []struct {
		where string
		sites func() []clientSite
	}{ // the order matters: once leadership is on one node, it stays there
		{"clients spread over all nodes, as with a connection pool", p.everyNode},
		{"the clients of each room at the node that leads it", p.nearRooms},
		{"all clients at one node, which then leads all partitions", func() []clientSite { return []clientSite{{p.system, allRooms()}} }},
	} {
		fmt.Printf("\n# read the latest %d messages of a room and post one; %d rooms (Zipf), %s; %d Raft groups, one cluster of %d nodes, %s per measurement, mean of %d\n",
			lastMessages, roomCount, clients.where, p.options.groups, p.options.nodes, p.options.time, p.options.rounds)
		fmt.Printf("%8s %-14s %10s %8s %10s %14s %14s %14s %18s\n", "clients", "table", "tps", "vs hash", "ms", "CPU ms", "1-part reads %", "1-part posts %", "directory bytes")
		for _, n := range p.options.clients {
			p.roomsAt(clients.sites(), n, tables, directory)
		}
		fmt.Printf("# leaders of the partitions: %s\n", p.leaders())
	}
}

// roomsAt measures the chat workload on each table with the clients at the given sites, and prints one line per
// table. A warm-up run first lets the nodes cache the locations of the placement groups that their clients use.
func (p *placementBench) roomsAt(sites []clientSite, clients int, tables []string, directory []int64) {
	for _, table := range tables {
		if _, err := p.runAtSites(sites, clients, func(rooms []int) script { return roomScript(table, rooms) }, leaderMigrationTime); err != nil {
			p.Fatalf("%s: %v", table, err)
		}
	}
	touched, used, done := make([]partitionTouchCounts, len(tables)), make([]time.Duration, len(tables)), make([]float64, len(tables))
	means := p.compare(tables, func(i int) (result, error) {
		got, err := p.runAtSites(sites, clients, func(rooms []int) script { return roomScript(tables[i], rooms) }, p.options.time)
		done[i] += got.tps * p.options.time.Seconds()
		return got, err
	}, func(i int) func() {
		before, began := p.touchCounts(), p.processorTime()
		return func() {
			used[i] += p.processorTime() - began
			touched[i] = touched[i].plus(p.touchCounts().minus(before))
		}
	})
	for i, b := range means {
		fmt.Printf("%8d %-14s %10.0f %8.2f %10.2f %14.2f %14.1f %14.1f %18d\n", clients, tables[i], b.tps, b.tps/means[0].tps, b.latency,
			milliseconds(used[i])/max(done[i], 1), p.singlePartitionReadPercent(tables[i]), touched[i].singlePartitionPercent(), directory[i])
	}
}

// execAt executes a statement on a new connection to the node.
func (p *placementBench) execAt(node system, sql string) {
	conn, err := pgx.Connect(context.Background(), node.dsn())
	if err == nil {
		defer conn.Close(context.Background())
		_, err = conn.Exec(context.Background(), sql)
	}
	if err != nil {
		p.Fatalf("%s: %v", sql, err)
	}
}

// leaders returns the names of the nodes that lead the partitions, in partition order.
func (p *placementBench) leaders() (list string) {
	if err := p.conn.QueryRow(context.Background(), "SELECT coalesce(string_agg(leader, ' ' ORDER BY partition), '') FROM ssmr.partitions").Scan(&list); err != nil {
		p.Fatal(err)
	}
	return list
}

// everyNode returns a client layout in which every node serves all rooms.
func (p *placementBench) everyNode() (sites []clientSite) {
	for _, s := range p.nodes {
		sites = append(sites, clientSite{s, allRooms()})
	}
	return sites
}

func allRooms() []int {
	rooms := make([]int, roomCount)
	for i := range rooms {
		rooms[i] = i + 1
	}
	return rooms
}

// nearRooms returns a client layout in which one node serves all rooms of a partition. The partition's leadership
// then moves to that node.
func (p *placementBench) nearRooms() (sites []clientSite) {
	for i, partition := range p.partitions() {
		var rooms []int
		err := p.conn.QueryRow(context.Background(), "SELECT array_agg(DISTINCT room ORDER BY room) FROM room_group WHERE _partition = $1", partition).Scan(&rooms)
		if err != nil {
			p.Fatal(err)
		}
		if len(rooms) > 0 {
			sites = append(sites, clientSite{p.nodes[i%len(p.nodes)], rooms})
		}
	}
	return sites
}

// roomScript returns the chat script for the given rooms. The first rooms receive most of the traffic.
func roomScript(table string, rooms []int) script {
	return script{name: table, text: fmt.Sprintf("\\set i random_zipfian(1, %d, 1.05)\n\\set room %s\n"+
		"SELECT id, body FROM %s WHERE room = :room ORDER BY id DESC LIMIT %d;\n"+
		"INSERT INTO %[3]s (room, body) VALUES (:room, '%[5]s');\n", len(rooms), pick(rooms, 1), table, lastMessages, strings.Repeat("y", 80))}
}

// singlePartitionReadPercent returns the percentage of rooms whose latest messages are read from a single
// partition.
func (p *placementBench) singlePartitionReadPercent(table string) float64 {
	const tried = 200
	one := 0
	for room := 1; room <= tried; room++ {
		rows, err := p.conn.Query(context.Background(), fmt.Sprintf("EXPLAIN ANALYZE SELECT id, body FROM %s WHERE room = %d ORDER BY id DESC LIMIT %d", table, room, lastMessages))
		if err != nil {
			p.Fatal(err)
		}
		lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
		if err != nil {
			p.Fatal(err)
		}
		for _, line := range lines {
			if asked, found := strings.CutPrefix(line, "Partition IDs: "); found && !strings.Contains(asked, ",") {
				one++
			}
		}
	}
	return 100 * float64(one) / tried
}

// directoryBytes returns the size of the oracle's state.
func (p *placementBench) directoryBytes() (n int64) {
	if err := p.conn.QueryRow(context.Background(), "SELECT bytes FROM ssmr.replicas WHERE partition = 0 AND leads").Scan(&n); err != nil {
		p.Fatal(err)
	}
	return n
}
