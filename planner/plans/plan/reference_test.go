package plan

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "regenerate docs/reference/system-views.md")

const viewsIntroduction = `# System views

<!-- Generated from the comments in virtual.go by TestSystemViewsReference with -rewrite. Do not edit. -->

The views in schema 'ssmr' show the state of the cluster. Except for 'ssmr.jobs', they list only the tables and placement groups of the current database. Values that [would reveal keys](../guides/security.md#keys-are-data) are NULL unless the role may read them.

'''sql
SELECT node, alive, leads FROM ssmr.nodes;
SELECT partition, leader, raft_group, objects FROM ssmr.partitions ORDER BY partition;
'''

'ssmr.cluster', 'ssmr.nodes', 'ssmr.raft_groups', 'ssmr.partitions' and 'ssmr.replicas' can be read [without a majority](../guides/operations.md#a-majority-is-down). Views that need a leader then fail with '57P03'. '\dv ssmr.*' lists the views in 'psql', but 'information_schema' and 'pg_views' omit them.
`

// TestSystemViewsReference checks that the reference page matches virtualTables and its comments.
func TestSystemViewsReference(t *testing.T) {
	descriptions := readDescriptions(t)
	describe := func(name string) string {
		if descriptions[name] == "" {
			t.Fatalf("ssmr.%s has no comment in virtual.go", name)
		}
		return descriptions[name]
	}
	var page strings.Builder
	page.WriteString(strings.ReplaceAll(viewsIntroduction, "'", "`"))
	for _, name := range VirtualTables() {
		view := LookupVirtual(name)
		fmt.Fprintf(&page, "\n## ssmr.%s\n\n%s\n\n", name, describe(name))
		if view.MonitorOnly {
			page.WriteString("It needs the role `pg_monitor`.\n\n")
		}
		page.WriteString("| Column | Type | Meaning |\n|---|---|---|\n")
		for _, c := range view.Columns {
			meaning := describe(name + "." + c.Name)
			typeName := c.Type.Name()
			if element, ok := c.Type.Elem(); ok {
				typeName = element.Name() + "[]"
			}
			fmt.Fprintf(&page, "| `%s` | %s | %s%s |\n", c.Name, typeName, strings.ToUpper(meaning[:1]), meaning[1:])
		}
	}

	goMod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(filepath.Dir(string(goMod)), "docs/reference/system-views.md")
	if *rewrite {
		if err := os.WriteFile(path, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil {
		t.Fatal(err)
	} else if string(got) != page.String() {
		t.Errorf("%s is out of date; run this test with -rewrite", path)
	}
}

var (
	viewLine   = regexp.MustCompile(`^"(\w+)": \{Kind:`)
	columnLine = regexp.MustCompile(`^\{Name: "(\w+)",[^/]*(?://(.*))?`)
)

// readDescriptions returns the comments of virtualTables, by "view" and "view.column". A comment is above its entry,
// or at the end of a column's line. Each of its paragraphs becomes one line.
func readDescriptions(t *testing.T) map[string]string {
	source, err := os.ReadFile("virtual.go")
	if err != nil {
		t.Fatal(err)
	}
	descriptions := make(map[string]string)
	var view, above string
	for line := range strings.Lines(string(source)) {
		line = strings.TrimSpace(line)
		if line == "//" {
			above += "\n\n"
			continue
		}
		if text, ok := strings.CutPrefix(line, "//"); ok {
			above += text
			continue
		}
		if match := viewLine.FindStringSubmatch(line); match != nil {
			view = match[1]
			descriptions[view] = strings.TrimSpace(strings.ReplaceAll(above, "\n ", "\n"))
		} else if match := columnLine.FindStringSubmatch(line); match != nil {
			descriptions[view+"."+match[1]] = strings.TrimSpace(above + match[2])
		}
		above = ""
	}
	return descriptions
}
