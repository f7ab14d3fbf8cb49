package main

import (
	"embed"
	"strconv"
	"strings"
)

// The kinds of requests.
const (
	page  = "page"
	write = "write"
)

// application serves the requests of tenants, which are numbered from 0. It is safe for concurrent use.
type application interface {
	// serve runs one request through the cluster's gateway with the given index.
	serve(request string, tenant, gateway int) error
}

// workload is an application with its data.
type workload struct {
	tenantTable string
	// tenantOrder sorts the rows of tenantTable by the tenants' numbers.
	tenantOrder string
	// install creates the tables and the tenants. connections limits the connections to each gateway.
	install func(c *cluster, tenants, connections int) application
}

var workloads = map[string]workload{
	"serial":   {"tenant", "id", installScripts("serial")},
	"uuid":     {"tenant", "name::int", installScripts("uuid")},
	"keyed":    {"tenant", "id", installScripts("keyed")},
	"routines": {"tenant", "id", installScripts("serial", "routines")},
	"miniflux": {"users", "is_admin, id", installMiniflux},
}

//go:embed workloads/*.sql
var scriptFiles embed.FS

// readScripts returns the statements of each section of the files. A line "-- [NAME]" begins a section, and a semicolon at the end
// of a line ends a statement. A later file adds to the section "schema", and replaces the others.
func readScripts(tenants int, files []string) (map[string][]string, error) {
	sections := make(map[string][]string)
	for _, file := range files {
		text, err := scriptFiles.ReadFile("workloads/" + file + ".sql")
		if err != nil {
			return nil, err
		}
		for _, section := range strings.Split(strings.ReplaceAll(string(text), "@tenants", strconv.Itoa(tenants)), "-- [")[1:] {
			name, body, _ := strings.Cut(section, "]\n")
			if name != "schema" {
				sections[name] = nil
			}
			for statement := range strings.SplitSeq(body, ";\n") {
				if statement = strings.TrimSpace(statement); statement != "" {
					sections[name] = append(sections[name], statement)
				}
			}
		}
	}
	return sections, nil
}
