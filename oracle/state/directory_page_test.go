package state

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/oracle/codec"
)

func decodePage(b []byte) (*directoryPage, error) {
	p := new(directoryPage)
	return p, p.decode(b)
}

// somePage returns a random directory page whose entries share versions and origins to a varying degree.
func somePage(random *rand.Rand) *directoryPage {
	p := new(directoryPage)
	versions, reasons := 1+random.IntN(4), []string{"", "a", "b", "country is not listed, hash of the key"}
	for at := range p.entries {
		if random.IntN(3) == 0 {
			continue
		}
		r := &p.entries[at]
		r.Location = object.Location{Partition: object.PartitionID(1 + random.IntN(300)), Version: object.LocationVersion(1 + random.IntN(versions))}
		if random.IntN(4) == 0 {
			continue
		}
		r.hasPlacement, r.hasHistory = true, random.IntN(5) == 0
		r.newest = catalog.PlacementEvent{At: codec.FromMicro(int64(random.IntN(versions)) * 1e6), To: r.Partition, Pinned: random.IntN(5) == 0}
		if random.IntN(3) > 0 {
			r.newest.PlacementOrigin = catalog.PlacementOrigin{User: "ann", Policy: "geo", Version: "1", Reason: reasons[random.IntN(len(reasons))]}
		}
		if random.IntN(4) == 0 {
			r.newest.From, r.newest.To = object.PartitionID(random.IntN(3)), object.PartitionID(1+random.IntN(3))
		}
	}
	return p
}

// checkPlaces checks that locationInPage, which reads the encoded page, returns the location of each entry in p.
func checkPlaces(t *testing.T, p *directoryPage, encoded []byte) {
	t.Helper()
	for at := range p.entries {
		if l, err := locationInPage(encoded, at); err != nil || l != p.entries[at].Location {
			t.Errorf("entry %d is at %v, %v; want %v", at, l, err, p.entries[at].Location)
		}
	}
}

func TestDirectoryPage(t *testing.T) {
	for seed := range uint64(2000) {
		p := somePage(newRand(seed))
		b := p.append(nil)
		again, err := decodePage(b)
		if err != nil || !reflect.DeepEqual(again, p) {
			t.Fatalf("seed %d: %v\n%+v\n%+v", seed, err, again, p)
		}
		checkPlaces(t, p, b)
		for n := 1; n < len(b); n++ {
			if _, err := decodePage(b[:n]); err == nil {
				t.Fatalf("seed %d: the first %d of %d bytes decode as a page", seed, n, len(b))
			}
		}
	}
}

// A page stores the data that the rows of one statement have in common only once.
func TestDirectoryPageStoresCommonDataOnce(t *testing.T) {
	p, now := new(directoryPage), time.Now().Truncate(time.Microsecond).UTC()
	for at := range p.entries {
		p.entries[at] = directoryEntry{Location: object.Location{Partition: object.PartitionID(at%4 + 1), Version: 1 << 30}, hasPlacement: true}
		p.entries[at].newest = catalog.PlacementEvent{At: now, To: object.PartitionID(at%4 + 1), PlacementOrigin: someone("the country is de")}
	}
	if n, one := len(p.append(nil)), len((&directoryPage{entries: [idsPerPage]directoryEntry{p.entries[0]}}).append(nil)); n != one+2*(idsPerPage-1) {
		t.Errorf("%d entries take %d bytes, one takes %d", idsPerPage, n, one)
	}
}

// someKey returns a random row key made of integers and strings of varying length.
func someKey(t *testing.T, random *rand.Rand) []byte {
	t.Helper()
	var key []byte
	add := func(d datum.Datum, of datum.Type) {
		var err error
		if key, err = datum.AppendKey(key, d, of); err != nil {
			t.Fatal(err)
		}
	}
	for range 1 + random.IntN(2) {
		add(datum.NewInt(random.Int64N(400)-200), datum.Int8)
	}
	if random.IntN(2) == 0 {
		add(datum.NewInt(int64(random.Uint64())>>random.IntN(64)), datum.Int8)
	}
	return key
}

// Each ID has its own slot in a directory page, even if keys differ in length.
func TestDirectoryPageSlots(t *testing.T) {
	for seed := range uint64(effort.Pick(10, 60)) {
		w, random := newWorld(t), newRand(seed)
		table := w.directoryID().Table()
		columns := 1 + random.IntN(2)
		places := make(map[object.ID]object.PartitionID)
		for n := range 1 + random.IntN(200) {
			key := someKey(t, random)
			if seed%2 == 0 { // all keys have the same columns, as in a real table
				key = nil
				for range columns {
					var err error
					if key, err = datum.AppendKey(key, datum.NewInt(random.Int64N(1200)-600), datum.Int8); err != nil {
						t.Fatal(err)
					}
				}
			}
			id := object.NewID(table, key)
			if _, twice := places[id]; !twice {
				places[id] = object.PartitionID(n%4 + 1)
				w.assign(id, places[id])
			}
			page, at := pageOf(nil, id)
			if got := idAt(page[1:], at); got != id {
				t.Fatalf("%x is entry %d of page %x, which is %x", id, at, page, got)
			}
		}
		for id, want := range places {
			if l, _, err := w.group.machine.Locate([]object.ID{id}); err != nil || l[0].Partition != want {
				t.Fatalf("seed %d: %x is at %v, %v; want %d", seed, id, l, err, want)
			}
		}
		var all []object.ID
		for from, done := object.ID(""), false; !done; {
			list, next, err := w.group.machine.ScanDirectory(from, 10)
			if err != nil || len(list) > 10+idsPerPage {
				t.Fatal(len(list), err)
			}
			for _, e := range list {
				if e.Location.Partition != places[e.ID] {
					t.Errorf("the directory has %x at %v", e.ID, e.Location)
				}
				all = append(all, e.ID)
			}
			from, done = next, next == ""
		}
		slices.Sort(all)
		if n := len(slices.Compact(all)); n != len(places) {
			t.Errorf("seed %d: the directory has %d entries, %d ids", seed, len(places), n)
		}
	}
}
