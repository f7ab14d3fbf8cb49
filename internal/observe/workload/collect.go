package workload

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/object"
)

// Node gives access to the samples of one node.
type Node interface {
	// Size measures the samples that match a filter.
	Size(ctx context.Context, f Filter) (Size, error)
	// Page returns the next page of samples, which has about 1 MiB at most.
	Page(ctx context.Context, req PageRequest) (Page, error)
}

// Size is a number of samples, and their size in encoded form, including the texts of their statements.
type Size struct {
	Samples int `json:"samples"`
	Bytes   int `json:"bytes"`
}

// PageRequest selects a page of samples.
type PageRequest struct {
	Filter
	// Fraction is the probability with which each sample is included. It does not change the weights.
	Fraction float64 `json:"fraction"`
	// From is Page.Next of the previous page, or 0 for the first page.
	From uint64 `json:"from"`
}

// Page holds consecutive samples of one node.
type Page struct {
	Node       object.NodeID `json:"node"`
	Statements []Statement   `json:"statements"` // those that Data does not use are blank
	Data       []byte        `json:"data"`       // encoded by AppendSample
	Next       uint64        `json:"next"`       // 0 on the last page
}

// decodedBytesPerByte is the approximate ratio of a sample's memory to the length of its encoding.
const decodedBytesPerByte = 8

// Collect implements Source.Samples for a list of nodes. It omits the nodes that fail.
func Collect(ctx context.Context, nodes []Node, q Query) ([]Sample, error) {
	limit, maxBytes := cmp.Or(q.MaxSamples, defaultSamples), cmp.Or(q.MaxBytes, defaultBytes)
	var all sync.WaitGroup
	sizes := make([]Size, len(nodes))
	for i, node := range nodes {
		all.Go(func() {
			if size, err := node.Size(ctx, q.Filter); err == nil {
				sizes[i] = size
			}
		})
	}
	all.Wait()
	var total Size
	for _, size := range sizes {
		total.Samples, total.Bytes = total.Samples+size.Samples, total.Bytes+size.Bytes
	}
	fraction := min(1, float64(limit)/float64(max(total.Samples, 1)), float64(maxBytes)/float64(max(total.Bytes, 1)))
	if q.Reserve != nil {
		if err := q.Reserve(int64(fraction * float64(total.Bytes) * decodedBytesPerByte)); err != nil {
			return nil, err
		}
	}
	lists := make([][]Sample, len(nodes))
	for i, node := range nodes {
		if sizes[i].Samples > 0 {
			all.Go(func() { lists[i] = readPages(ctx, node, PageRequest{Filter: q.Filter, Fraction: fraction}) })
		}
	}
	all.Wait()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	samples := slices.Concat(lists...)
	if n := len(samples); n > limit {
		rand.Shuffle(n, func(i, j int) { samples[i], samples[j] = samples[j], samples[i] })
		samples, fraction = samples[:limit], fraction*float64(limit)/float64(n)
	}
	for i := range samples {
		samples[i].Weight /= fraction
	}
	slices.SortStableFunc(samples, func(a, b Sample) int { return a.At.Compare(b.At) })
	return samples, nil
}

// readPages returns the samples of one node, or nil if it fails. The number of pages is limited, because the node
// keeps taking samples.
func readPages(ctx context.Context, node Node, req PageRequest) (samples []Sample) {
	for range maxSegments + 1 {
		page, err := node.Page(ctx, req)
		if err == nil {
			samples, err = page.decode(samples)
		}
		if err != nil || ctx.Err() != nil {
			return nil
		}
		if req.From = page.Next; page.Next == 0 {
			break
		}
	}
	return samples
}
