package workload

import (
	"context"
	"errors"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// pointRead returns the sample of a read of one row in partition 1.
func pointRead(text string, id []byte, weight float64) *Sample {
	return &Sample{
		Weight: weight, Statements: []Statement{{Text: text}}, Partitions: []object.PartitionID{1},
		Accesses: []Access{{Table: 1, ID: id, Partition: 1}},
	}
}

// offer runs n transactions, and returns how many were selected.
func offer(s *Sampler, n int) (selected int) {
	for range n {
		if weight := s.Select(); weight > 0 {
			s.Add(pointRead("q", nil, weight))
			selected++
		}
	}
	return selected
}

func samplesOf(t *testing.T, limit int, nodes ...Node) (samples []Sample, weight float64) {
	t.Helper()
	samples, err := Collect(t.Context(), nodes, Query{MaxSamples: limit})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range samples {
		weight += s.Weight
	}
	return samples, weight
}

func TestSampleSurvivesEncoding(t *testing.T) {
	s := NewSampler(Config{Node: "n1", Now: func() time.Time { return time.UnixMicro(1e15) }})
	s.Add(pointRead("second", nil, 1))
	want := Sample{
		Weight: 3, Truncated: true, Partitions: []object.PartitionID{2, 300},
		Statements: []Statement{{Text: "first", Role: 4, Database: 5}, {Text: "second"}},
		Accesses: []Access{{Statement: 1, Table: 6, Search: true}, {
			Table: 7, Storage: 8, Version: 9, Kind: Delete, Index: 10, ForeignKey: 11, ID: []byte("id"), Partition: 300,
			Keys: []ColumnValue{{12, []byte("a")}, {0, []byte("b")}}, Joined: []object.OID{13, 14},
		}},
	}
	s.Add(&want)
	if got, _ := samplesOf(t, 10, s); len(got) != 2 || !reflect.DeepEqual(got[1], want) || want.Node != "n1" {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

func TestRateFollowsTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSampler(Config{})
		go s.Run(t.Context())
		time.Sleep(time.Second / 2)
		second := func(transactions int) int {
			defer time.Sleep(time.Second)
			return offer(s, transactions)
		}
		for range 3 {
			if got := second(1000); got != 1000 {
				t.Errorf("selected %d of 1000 transactions in light traffic", got)
			}
		}
		if got := second(200_000); got > 10_000 {
			t.Errorf("selected %d transactions of a burst", got)
		}
		for range 4 {
			if got := second(200_000); got < 700 || got > 1300 {
				t.Errorf("selected %d transactions in a second of heavy traffic", got)
			}
		}
		if got := float64(s.Committed(PartitionScope)); math.Abs(got/1_003_000-1) > 0.1 {
			t.Errorf("estimated %v of 1003000 transactions", got)
		}
		second(0)
		if got := second(10); got != 10 {
			t.Errorf("selected %d of 10 transactions after the traffic had ended", got)
		}
		time.Sleep(s.cfg.MaxAge + time.Second)
		synctest.Wait()
		if len(s.segments) > 0 {
			t.Errorf("%d segments have not expired", len(s.segments))
		}
	})
}

func TestMemoryIsBounded(t *testing.T) {
	const maxSamples, maxBytes = 1600, 160 << 10
	for name, sample := range map[string]func(i int) *Sample{
		"small samples": func(i int) *Sample { return pointRead("q", []byte(strconv.Itoa(i)), 1) },
		"long keys":     func(i int) *Sample { return pointRead("q", []byte(strings.Repeat("k", 3000)+strconv.Itoa(i)), 1) },
		"distinct texts": func(i int) *Sample {
			return pointRead(strings.Repeat("q", 3000)+strconv.Itoa(i), []byte(strconv.Itoa(i)), 1)
		},
	} {
		s := NewSampler(Config{MaxSamples: maxSamples, MaxBytes: maxBytes})
		for i := range 5000 {
			s.Add(sample(i))
		}
		bytes := 0
		for _, g := range s.segments {
			bytes += g.bytes()
		}
		got, _ := samplesOf(t, math.MaxInt, s)
		if len(got) > maxSamples || bytes > maxBytes+4000 || len(got) < maxSamples*3/4 && bytes < maxBytes*3/4 {
			t.Errorf("%s: kept %d samples in %d bytes", name, len(got), bytes)
		}
		if last := string(got[len(got)-1].Accesses[0].ID); !strings.HasSuffix(last, "4999") {
			t.Errorf("%s: the newest sample is missing", name)
		}
	}
}

func TestSinceAndReset(t *testing.T) {
	now := time.Unix(1e9, 0)
	s := NewSampler(Config{Now: func() time.Time { return now }})
	offer(s, 3)
	now = now.Add(time.Minute)
	offer(s, 2)
	if got, err := s.Samples(t.Context(), Query{Filter: Filter{Since: now}}); err != nil || len(got) != 2 {
		t.Errorf("got %d recent samples, error %v", len(got), err)
	}
	now = now.Add(s.cfg.MaxAge - time.Second)
	if got, _ := samplesOf(t, 10, s); len(got) != 2 {
		t.Errorf("got %d samples after 3 had expired", len(got))
	}
	s.Reset()
	if got, _ := samplesOf(t, 10, s); len(got) != 0 || s.Committed(PartitionScope) != 5 {
		t.Errorf("after a reset, got %d samples and %d transactions", len(got), s.Committed(PartitionScope))
	}
}

func TestBusyDatabaseDoesNotHideQuietOne(t *testing.T) {
	s := NewSampler(Config{})
	for i := range 10_000 {
		sample := pointRead("busy", nil, 1)
		if sample.Statements[0].Database = 1; i%100 == 0 {
			sample.Statements[0] = Statement{Text: "quiet", Database: 2}
		}
		s.Add(sample)
	}
	quiet := Filter{Database: 2}
	got, err := s.Samples(t.Context(), Query{Filter: quiet, MaxSamples: 100})
	if err != nil || len(got) != 100 || got[0].Weight != 1 || got[0].Statements[0].Text != "quiet" {
		t.Errorf("got %d samples, error %v", len(got), err)
	}
	page, err := s.Page(t.Context(), PageRequest{Filter: quiet, Fraction: 1})
	if err != nil || slices.ContainsFunc(page.Statements, func(st Statement) bool { return st.Text == "busy" }) {
		t.Errorf("the page has the statements %v, error %v", page.Statements, err)
	}
}

func TestCollectReservesMemoryFirst(t *testing.T) {
	s := NewSampler(Config{})
	for i := range 1000 {
		s.Add(pointRead(strings.Repeat("q", 1000)+strconv.Itoa(i), nil, 1))
	}
	const maxBytes = 100_000
	var reserved int64
	got, err := s.Samples(t.Context(), Query{MaxBytes: maxBytes, Reserve: func(bytes int64) error { reserved += bytes; return nil }})
	if err != nil || len(got) < 30 || len(got) > 200 || reserved < int64(1000*len(got)) || reserved > decodedBytesPerByte*maxBytes {
		t.Errorf("reserved %d bytes for %d samples, error %v", reserved, len(got), err)
	}
	exhausted := errors.New("out of memory")
	if _, err := s.Samples(t.Context(), Query{Reserve: func(int64) error { return exhausted }}); !errors.Is(err, exhausted) {
		t.Errorf("the error is %v", err)
	}
}

// failingNode fails after its first page.
type failingNode struct{ *Sampler }

func (n failingNode) Page(ctx context.Context, req PageRequest) (Page, error) {
	if req.From > 0 {
		return Page{}, errors.New("connection lost")
	}
	return n.Sampler.Page(ctx, req)
}

func TestCollectKeepsProportions(t *testing.T) {
	filled := func(name object.NodeID, samples int, weight float64) *Sampler {
		s := NewSampler(Config{Node: name})
		for range samples {
			s.Add(pointRead("q", nil, weight))
		}
		return s
	}
	got, total := samplesOf(t, 4000, filled("busy", 10_000, 9), filled("quiet", 10_000, 1), failingNode{filled("lost", 5000, 1)})
	weights := make(map[object.NodeID]float64)
	for i, s := range got {
		if weights[s.Node] += s.Weight; i > 0 && s.At.Before(got[i-1].At) {
			t.Fatal("the samples are not sorted")
		}
	}
	if len(got) > 4000 || math.Abs(total/100_000-1) > 0.15 || math.Abs(weights["quiet"]/10_000-1) > 0.15 || weights["lost"] > 0 {
		t.Errorf("got %d samples with the weights %v", len(got), weights)
	}
}

func FuzzPage(f *testing.F) {
	f.Add(AppendSample(nil, pointRead("q", []byte("id"), 1), []int{0}))
	f.Fuzz(func(t *testing.T, data []byte) {
		page := Page{Statements: []Statement{{Text: "q"}}, Data: data}
		if samples, err := page.decode(nil); err == nil {
			Summarize(samples, twoRaftGroups)
		}
	})
}

func TestLongTransactionsAreSampledLessOften(t *testing.T) {
	for _, c := range []struct{ statements, accesses, want int }{{1, 1, 1}, {8, 6, 5}, {1, 58, 20}} {
		synctest.Test(t, func(t *testing.T) {
			s := NewSampler(Config{})
			go s.Run(t.Context())
			for range 1000 {
				sample := pointRead("q", nil, s.Select())
				sample.Statements, sample.Accesses = make([]Statement, c.statements), slices.Repeat(sample.Accesses, c.accesses)
				s.Add(sample)
			}
			time.Sleep(3 * time.Second / 2)
			if got := s.weight.Load(); got != int64(c.want) {
				t.Errorf("%d statements, %d accesses: one in %d transactions is selected, want one in %d", c.statements, c.accesses, got, c.want)
			}
		})
	}
}

func TestBudgetFollowsCPUQuota(t *testing.T) {
	for cores, want := range map[float64]int64{0.01: 187, 0.5: 750, 2: 3000, 64: 3000} {
		if got := NewSampler(Config{Cores: func() float64 { return cores }}).budget(1 << 20); got != want {
			t.Errorf("with %g cores, the budget is %d, want %d", cores, got, want)
		}
	}
}
