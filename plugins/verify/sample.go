package verify

import (
	"fmt"
	"strings"

	"github.com/ssmr/ssmr/plugins/placement"
)

// samplePartitions returns the four partitions that the checks use, two in each of two regions. Each has its own
// Raft group.
func samplePartitions() []placement.Partition {
	list := make([]placement.Partition, 4)
	for i := range list {
		region := "eu"
		if i >= 2 {
			region = "us"
		}
		list[i] = placement.Partition{
			ID: uint32(i + 1), Objects: int64(1000 * (i + 1)), Bytes: int64(100_000 * (i + 1)), CommandsPerSecond: float64(10 * i),
			Labels: map[string]string{"region": region}, RaftGroup: uint32(i),
		}
	}
	return list
}

// sampleBatch returns a batch with the given number of generated objects.
func sampleBatch(table placement.Table, objects int) *placement.Batch {
	b := &placement.Batch{Table: &table, Partitions: samplePartitions()}
	for i := range objects {
		o := placement.Object{Home: uint32(i%4 + 1)}
		for _, c := range table.Columns {
			o.Values = append(o.Values, placement.Value{Text: sampleValue(c, i)})
		}
		b.Objects = append(b.Objects, o)
	}
	return b
}

// sampleValue generates the i-th value for a column, in PostgreSQL's text format.
func sampleValue(c placement.Column, i int) string {
	base, _, _ := strings.Cut(c.Type, "(")
	switch base {
	case "smallint", "integer", "bigint", "numeric", "real", "double precision":
		return fmt.Sprint(i + 1)
	case "boolean":
		return []string{"t", "f"}[i%2]
	case "uuid":
		return fmt.Sprintf("00000000-0000-4000-8000-%012x", i)
	case "date":
		return fmt.Sprintf("2026-01-%02d", i%28+1)
	case "timestamp without time zone":
		return fmt.Sprintf("2026-01-%02d 12:00:00", i%28+1)
	case "timestamp with time zone":
		return fmt.Sprintf("2026-01-%02d 12:00:00+00", i%28+1)
	case "json", "jsonb":
		return fmt.Sprintf(`{"n": %d}`, i)
	}
	switch strings.ToLower(c.Name) {
	case "region": // matches the sample partitions' labels
		return []string{"eu", "us"}[i%2]
	case "country":
		return []string{"de", "fr", "us", "br", "jp"}[i%5]
	}
	return fmt.Sprintf("%s-%d", c.Name, i%17)
}

// edgeCase is a named, unusual batch that a plugin must survive.
type edgeCase struct {
	name  string
	batch *placement.Batch
}

// unusualInputs returns batches that are each unusual in one way.
func unusualInputs(table placement.Table) []edgeCase {
	each := func(objects int, change func(*placement.Batch)) *placement.Batch {
		b := sampleBatch(table, objects)
		change(b)
		return b
	}
	all := func(v placement.Value) func(*placement.Batch) {
		return func(b *placement.Batch) {
			for i := range b.Objects {
				for c := range b.Objects[i].Values {
					b.Objects[i].Values[c] = v
				}
			}
		}
	}
	return []edgeCase{
		{"all values NULL", each(3, all(placement.Value{Null: true}))},
		{"empty strings", each(3, all(placement.Value{}))},
		{"1 MB strings", each(1, all(placement.Value{Text: strings.Repeat("x", 1<<20)}))},
		{"unusual characters", each(2, all(placement.Value{Text: "\u202e\u0000'\";--\n日本語"}))},
		{"no objects", each(0, func(*placement.Batch) {})},
		{"objects without values", each(3, func(b *placement.Batch) {
			for i := range b.Objects {
				b.Objects[i].Values = nil
			}
		})},
		{"one partition", each(3, func(b *placement.Batch) {
			b.Partitions = b.Partitions[:1]
			for i := range b.Objects {
				b.Objects[i].Home = b.Partitions[0].ID
			}
		})},
		{"partitions without statistics or labels", each(3, func(b *placement.Batch) {
			for i := range b.Partitions {
				b.Partitions[i] = placement.Partition{ID: b.Partitions[i].ID}
			}
		})},
		{"all partitions closed", each(3, func(b *placement.Batch) {
			for i := range b.Partitions {
				b.Partitions[i].Closed = true
			}
		})},
		{"a long hint", each(1, func(b *placement.Batch) { b.Hint = strings.Repeat("hint ", 10_000) })},
	}
}
