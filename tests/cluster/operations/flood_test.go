//go:build cluster

package operations

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// flood describes abusive traffic that many clients send concurrently until they are stopped.
type flood struct {
	name    string
	clients int
	begin   []byte             // startup bytes; nil means a normal startup message
	first   []byte             // sent once per connection
	next    func(i int) []byte // returns the next bytes to send; if nil, the client stalls
	pause   time.Duration      // delay between calls of next
	reads   reading
}

// reading specifies how a client reads the server's responses.
type reading int

const (
	readsNothing reading = iota
	readsAll
	readsSlowly // a byte at a time
)

// floodTime is how long each flood lasts.
const floodTime = 1 * time.Second

func floods() []flood {
	again := func(messages ...[]byte) func(int) []byte {
		all := bytes.Repeat(bytes.Join(messages, nil), 1000)
		return func(int) []byte { return all }
	}
	nothing := []byte{}
	query := func(sql string) []byte { return frame('Q', sql) }
	parse := func(sql string) []byte { return frame('P', "", sql, int16(0)) }
	bound, execute := frame('B', "", "", int16(0), int16(0), int16(0)), frame('E', "", int32(0))
	return []flood{
		{name: "connections", clients: 1500, begin: nothing},
		{name: "connections that come and go", clients: 50, begin: nothing, next: func(int) []byte { return nil }},
		{name: "half a startup message", clients: 500, begin: startup("user", "m")[:9]},
		{name: "TLS that stalls", clients: 500, begin: []byte{0, 0, 0, 8, 4, 0xd2, 0x16, 0x2f}, first: []byte{0x16, 3, 1, 0x3f, 0xff, 1, 0, 0x3f, 0xf0}},
		{name: "SASL that stalls", clients: 500, begin: startup("user", "eve")},
		{name: "wrong proofs", clients: 50, begin: startup("user", "eve"), first: frame('p', "SCRAM-SHA-256", int32(20), []byte("n,,n=,r=abcdefghijkl")), next: func(int) []byte {
			return frame('p', []byte("c=biws,r=abcdefghijkl,p=AAAA"))
		}, reads: readsAll},
		{name: "many settings", clients: 50, begin: startup(append([]string{"user", "postgres", "options", strings.Repeat("-c a.b=c ", 900)}, slices.Repeat([]string{"x", ""}, 300)...)...), reads: readsAll},
		{name: "cancel requests", clients: 50, begin: frame(0, int32(80877102), int32(1), int32(2))[1:], reads: readsAll, next: func(int) []byte { return []byte{0} }},
		{name: "COPY that stalls", clients: 200, first: query("COPY victim FROM STDIN"), reads: readsAll},
		{name: "COPY with a false length", clients: 100, first: append(query("COPY victim FROM STDIN"), 'd', 3, 0xff, 0xff, 0xff), next: func(int) []byte { return []byte{'1'} }, pause: 100 * time.Millisecond, reads: readsAll},
		{name: "COPY of a line without an end", clients: 4, first: query("COPY victim FROM STDIN"), next: again(frame('d', bytes.Repeat([]byte{'1'}, 1<<16))), reads: readsAll},
		{name: "COPY in small pieces", clients: 20, first: query("COPY victim FROM STDIN"), next: again(frame('d', []byte{'1'})), reads: readsAll},
		{name: "no Sync", clients: 20, next: again(parse("SELECT 1"), bound, execute), reads: readsAll},
		{name: "writes without a Sync", clients: 20, next: again(parse("UPDATE victim SET v = 'y' WHERE id = 7"), bound, execute), reads: readsAll},
		{name: "unread responses", clients: 50, next: again(query("SELECT 1"))},
		{name: "unread errors", clients: 50, next: again(query("SELECT 1 / 0"))},
		{name: "unread large results", clients: 50, next: again(query("SELECT * FROM victim ORDER BY v, id"))},
		{name: "a byte at a time", clients: 50, first: query("BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY; SELECT * FROM victim, generate_series(1, 1000)"), pause: 100 * time.Millisecond, reads: readsSlowly},
		{name: "many parameters", clients: 10, next: func(int) []byte {
			return slices.Concat(frame('P', "", "SELECT 1 WHERE 1 IN ("+manyParameters+")", int16(0)),
				frame('B', "", "", int16(0), int16(-1), bytes.Repeat([]byte{0, 0, 0, 1, '1'}, 65535), int16(0)), execute, syncMessage)
		}, reads: readsAll},
		{name: "a Bind with false counts", clients: 50, next: again(parse("SELECT $1::text"), frame('B', "", "", int16(0), int16(1), int32(0x7fffffff), int16(0)), execute, syncMessage), reads: readsAll},
		{name: "named statements", clients: 20, next: func(i int) []byte {
			return append(frame('P', fmt.Sprint(i), "SELECT * FROM victim WHERE id = $1", int16(0)), syncMessage...)
		}, reads: readsAll},
		{name: "portals", clients: 8, first: slices.Concat(query("BEGIN"), frame('P', "s", "SELECT * FROM victim", int16(0))), next: func(i int) []byte {
			return slices.Concat(frame('B', fmt.Sprint(i), "s", int16(0), int16(0), int16(0)), frame('E', fmt.Sprint(i), int32(1)))
		}, reads: readsAll},
		{name: "LISTEN", clients: 20, next: func(i int) []byte { return query(fmt.Sprintf("LISTEN c%d", i)) }, reads: readsAll},
		{name: "NOTIFY", clients: 20, first: query("LISTEN c"), next: again(query("NOTIFY c, '" + strings.Repeat("x", 7000) + "'"))},
		{name: "nothing but Sync", clients: 50, next: again(syncMessage), reads: readsAll},
		{name: "nothing but Flush", clients: 10, next: again(frame('H')), reads: readsAll},
		{name: "messages of a megabyte that stall", clients: 200, first: append([]byte{'Q', 3, 0xff, 0xff, 0xff}, make([]byte, 1<<20)...)},
	}
}

var manyParameters = func() string {
	var list []string
	for i := range 65535 {
		list = append(list, fmt.Sprintf("$%d", i+1))
	}
	return strings.Join(list, ",")
}()

// TestFloods checks that the server withstands many clients that send abusive traffic or do not read responses. It
// must keep serving a well-behaved client, stay within its memory limit, and release all resources after the
// clients disconnect.
func TestFloods(t *testing.T) {
	t.Parallel()
	var names []string
	for i := range *nodes {
		names = append(names, fmt.Sprintf("n%d", i+1))
	}
	cluster := harness.Prepare(t, *nodes, "--tls-dir", harness.Certificates(t, names, nil),
		"--access", "host all eve all scram-sha-256; host all all all trust",
		"--limits-memory", fmt.Sprint(hostileMemory>>20)+"MiB", "--storage-cache", "32MiB")
	node, debug := cluster.Nodes[0], harness.FreePorts(t, 1)[0]
	node.Configure("--debug-listen", debug)
	cluster.Start()
	conn := harness.Connect(t, node)
	harness.MustExec(t, conn, "CREATE TABLE victim (id int PRIMARY KEY, v text)")
	harness.MustExec(t, conn, "INSERT INTO victim SELECT g, repeat('x', 1000) FROM generate_series(1, 5000) g")
	harness.MustExec(t, conn, "CREATE USER eve PASSWORD 'apple'")
	for _, f := range floods() {
		t.Run(f.name, func(t *testing.T) {
			wellBehavedClient := startWellBehavedClient(t, node) // connect first, because a flood can use up all connections
			before := goroutines(t, debug)
			ctx, stop := context.WithTimeout(context.Background(), floodTime)
			defer stop()
			var all sync.WaitGroup
			for range f.clients {
				all.Go(func() { f.client(ctx, node.SQL) })
			}
			<-ctx.Done()
			judge(t, wellBehavedClient.stop())
			all.Wait()
			left := time.Now()
			poll.NoError(t, "the resources of the clients that left are released", func() error {
				var taken int64
				if err := conn.QueryRow(harness.StepContext(t), "SELECT value FROM ssmr.counters WHERE name = 'memory_taken'").Scan(&taken); err != nil {
					t.Fatal(err)
				}
				if now := goroutines(t, debug); now > before+10 || taken > 256<<10 {
					return fmt.Errorf("%d goroutines run (%d before), and %d KiB are reserved", now, before, taken>>10)
				}
				return nil
			})
			t.Logf("all resources were released after %s; the process used %d MiB", time.Since(left).Round(time.Millisecond), node.PeakMemory()>>20)
			if peak := node.PeakMemory(); peak > hostilePeak {
				t.Errorf("the process used %d MiB", peak>>20)
			}
		})
	}
	checkHealth(t, node)
}

// goroutines returns the number of goroutines in the node with the given debug address.
func goroutines(t *testing.T, debug string) (n int) {
	t.Helper()
	answer, err := http.Get("http://" + debug + "/debug/pprof/goroutine?debug=1")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if _, err := fmt.Fscanf(answer.Body, "goroutine profile: total %d", &n); err != nil {
		t.Fatal(err)
	}
	return n
}

// client runs one client of the flood, reconnecting until ctx is done.
func (f *flood) client(ctx context.Context, address string) {
	for ctx.Err() == nil {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			time.Sleep(10 * time.Millisecond)
			continue
		}
		stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
		f.flow(ctx, conn)
		stop()
		_ = conn.Close()
	}
}

func (f *flood) flow(ctx context.Context, conn net.Conn) {
	begin := f.begin
	if begin == nil {
		begin = startup("user", "postgres")
	}
	read := make(chan struct{})
	go func() {
		defer close(read)
		switch f.reads {
		case readsAll:
			_, _ = io.Copy(io.Discard, conn)
		case readsSlowly:
			for one := make([]byte, 1); ; time.Sleep(f.pause) {
				if _, err := conn.Read(one); err != nil {
					return
				}
			}
		}
	}()
	if _, err := conn.Write(begin); err != nil {
		return
	}
	if _, err := conn.Write(f.first); err != nil {
		return
	}
	for i := 0; f.next != nil; i++ {
		if message := f.next(i); message == nil {
			return
		} else if _, err := conn.Write(message); err != nil {
			return
		}
		time.Sleep(f.pause)
	}
	if f.reads == readsNothing {
		<-ctx.Done()
	}
	<-read
}
