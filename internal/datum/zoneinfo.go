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

// zoneinfo is the time zone database (iana.org/time-zones, public domain) of
// the Go release, lib/time/zoneinfo.zip. It comes with the program, not from the
// machine: replicas that apply the same command must see the same rules.
//
//go:embed zoneinfo.zip
var zoneinfo string

// zone is a time zone of the database, loaded when it is first used.
type zone struct {
	name string
	file *zip.File
	load func() *time.Location
}

// zones maps names in lower case. It is built once and not changed.
var zones = sync.OnceValue(func() map[string]*zone {
	r, err := zip.NewReader(strings.NewReader(zoneinfo), int64(len(zoneinfo)))
	if err != nil {
		return nil
	}
	m := make(map[string]*zone, 2*len(r.File))
	for _, f := range r.File {
		if strings.HasSuffix(f.Name, "/") {
			continue
		}
		for _, name := range []string{f.Name, "posix/" + f.Name} { // without leap seconds, as all are here
			z := &zone{name: name, file: f}
			z.load = sync.OnceValue(z.read)
			m[strings.ToLower(name)] = z
		}
	}
	return m
})

func (z *zone) read() *time.Location {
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

// databaseZone finds a zone of the database by its name in any case; nil if
// there is none.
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

// Zones are the time zones of the database, by name.
func Zones() (list []*time.Location) {
	for _, name := range slices.Sorted(maps.Keys(zones())) {
		if !strings.HasPrefix(name, "posix/") {
			list = append(list, databaseZone(name))
		}
	}
	return list
}
