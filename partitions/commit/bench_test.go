package commit_test

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/partitions"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/service"
)

// BenchmarkClient measures point reads and point updates, sent from the leader's node and from another node.
func BenchmarkClient(b *testing.B) {
	const objects = 1000
	nodes := NewCluster(b, service.New, 3, nil)
	MustWrite(b, nodes[0].Client, CreateOf(10, RangeOf(objects)...))
	leader := LeaderOf(b, nodes)
	other := nodes[0]
	if other == leader {
		other = nodes[1]
	}
	for _, at := range []struct {
		name string
		c    *partitions.Client
	}{{"leader", leader.Client}, {"other", other.Client}} {
		b.Run("read/"+at.name, func(b *testing.B) {
			b.ReportAllocs()
			b.SetParallelism(32)
			var next atomic.Int64
			b.RunParallel(func(pb *testing.PB) {
				r := PointRead(1)
				for pb.Next() {
					r.Targets[0].ID = IDOf(int(next.Add(1) % objects))
					chunk, err := at.c.Read(context.Background(), TestPartition, r)
					if err != nil || len(chunk.Rows) != 1 {
						b.Fatal(err, chunk)
					}
				}
			})
		})
		for _, spread := range []struct {
			name string
			n    int64
		}{{"spread", objects}, {"hot", 1}} {
			b.Run("update/"+at.name+"/"+spread.name, func(b *testing.B) {
				b.ReportAllocs()
				b.SetParallelism(32)
				var next atomic.Int64
				b.RunParallel(func(pb *testing.PB) {
					for pb.Next() {
						w := IncrementOf(int(next.Add(1) % spread.n))
						r, err := at.c.Write(context.Background(), TestPartition, w)
						if err != nil || r.Affected != 1 {
							b.Fatal(err, r)
						}
					}
				})
			})
		}
	}
}

// BenchmarkTransact compares plain writes, single-partition transactions and two-partition transactions, on many
// objects and on a few contended ones.
func BenchmarkTransact(b *testing.B) {
	const objects = 1000
	nodes := NewClusterOf(b, service.New, 3, 2, nil)
	Fill(b, nodes[0].Client, 2, objects)
	c := nodes[0].Client
	for _, spread := range []struct {
		name string
		n    int
	}{{"spread", objects}, {"few", 10}} {
		for _, one := range []struct {
			name string
			f    func(x, y int) *command.Transaction
		}{
			{"write", nil},
			{"one", func(x, _ int) *command.Transaction { return TransactionOf(AddTo(1000+x, 1)) }},
			{"two", func(x, y int) *command.Transaction { return TransactionOf(AddTo(1000+x, 1), AddTo(2000+y, -1)) }},
		} {
			b.Run(spread.name+"/"+one.name, func(b *testing.B) {
				b.ReportAllocs()
				b.SetParallelism(32)
				b.RunParallel(func(pb *testing.PB) {
					for pb.Next() {
						x, y := rand.IntN(spread.n), rand.IntN(spread.n)
						if one.f == nil {
							if r, err := c.Write(context.Background(), 1, AddTo(1000+x, 1)); err != nil || r.Affected != 1 {
								b.Fatal(err, r)
							}
							continue
						}
						if votes, err := c.Transact(context.Background(), one.f(x, y)); err != nil || !votes[0].Yes() {
							b.Fatal(err, votes)
						}
					}
				})
			})
		}
	}
	b.Logf("%v", c.Counters())
}
