package extsort

import (
	"bytes"
	"context"
	"slices"
)

// Input is a sequence of records in key order.
type Input interface {
	// Next advances to the next record and returns its key, or false at the end. The key must stay valid until Merge
	// visits the record.
	Next() (key []byte, ok bool, err error)
}

// pollRecords is the number of records between two checks of the context.
const pollRecords = 4096

// head is the key of an input's current record.
type head struct {
	key   []byte
	input int
}

// Merge calls visit for each record of the inputs in key order, with the input that is positioned on the record.
func Merge[I Input](ctx context.Context, inputs []I, visit func(I) error) error {
	var heap []head
	for i, in := range inputs {
		if key, ok, err := in.Next(); err != nil {
			return err
		} else if ok {
			heap = append(heap, head{key, i})
		}
	}
	slices.SortFunc(heap, func(a, b head) int { return bytes.Compare(a.key, b.key) }) // a sorted slice is a heap
	for n := 0; len(heap) > 0; n++ {
		if n%pollRecords == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		in := inputs[heap[0].input]
		if err := visit(in); err != nil {
			return err
		}
		key, ok, err := in.Next()
		if err != nil {
			return err
		}
		if heap[0].key = key; !ok {
			heap[0], heap = heap[len(heap)-1], heap[:len(heap)-1]
		}
		siftDown(heap)
	}
	return nil
}

// siftDown restores the order of a min-heap whose first element has changed.
func siftDown(heap []head) {
	for at := 0; 2*at+1 < len(heap); {
		child := 2*at + 1
		if child+1 < len(heap) && bytes.Compare(heap[child+1].key, heap[child].key) < 0 {
			child++
		}
		if bytes.Compare(heap[at].key, heap[child].key) <= 0 {
			return
		}
		heap[at], heap[child], at = heap[child], heap[at], child
	}
}
