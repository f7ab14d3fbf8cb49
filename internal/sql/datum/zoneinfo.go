package datum

import (
	"archive/zip"
	_ "embed" // for the time zones
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// zoneinfo is the IANA time zone database (iana.org/time-zones, public domain), copied from lib/time/zoneinfo.zip
// of the Go release. It is embedded instead of read from the host, because replicas that apply the same command
// must use the same rules.
//
//go:embed zoneinfo.zip
var zoneinfo string

// tzdataZone is an entry of the time zone database. It is loaded on first use.
type tzdataZone struct {
	name string
	file *zip.File
	load func() *time.Location
}

// zones returns the time zone database, keyed by lowercase name. The map is built once and never modified.
var zones = sync.OnceValue(func() map[string]*tzdataZone {
	r, err := zip.NewReader(strings.NewReader(zoneinfo), int64(len(zoneinfo)))
	if err != nil {
		return nil
	}
	m := make(map[string]*tzdataZone, 2*len(r.File))
	for _, f := range r.File {
		if strings.HasSuffix(f.Name, "/") {
			continue
		}
		for _, name := range []string{f.Name, "posix/" + f.Name} { // posix/ means no leap seconds, which is true of all zones here
			z := &tzdataZone{name: name, file: f}
			z.load = sync.OnceValue(z.read)
			m[strings.ToLower(name)] = z
		}
	}
	return m
})

func (z *tzdataZone) read() *time.Location {
	f, err := z.file.Open()
	if err != nil {
		return nil
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, 1<<20))
	if err != nil {
		return nil
	}
	loc, err := time.LoadLocationFromTZData(z.name, data)
	if err != nil {
		return nil
	}
	return loc
}

// databaseZone looks up a zone in the time zone database, ignoring case. It returns nil if there is none.
func databaseZone(name string) *time.Location {
	lower := strings.ToLower(name)
	if lower == "utc" {
		return time.UTC
	}
	if z := zones()[lower]; z != nil {
		return z.load()
	}
	return nil
}

// Zones returns all zones in the time zone database, sorted by name.
func Zones() (list []*time.Location) {
	for _, name := range slices.Sorted(maps.Keys(zones())) {
		if !strings.HasPrefix(name, "posix/") {
			list = append(list, databaseZone(name))
		}
	}
	return list
}
