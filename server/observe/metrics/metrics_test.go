package metrics

import (
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

var rewrite = flag.Bool("rewrite", false, "regenerate docs/reference/metrics.md")

func scrape(t *testing.T, s *Snapshot) string {
	t.Helper()
	var problems strings.Builder
	w := httptest.NewRecorder()
	Handler(func() *Snapshot { return s }, slog.New(slog.NewTextHandler(&problems, nil))).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if w.Code != http.StatusOK || problems.Len() > 0 {
		t.Fatalf("status %d: %s", w.Code, &problems)
	}
	return w.Body.String()
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile("../../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestStartingNodeOmitsMissingParts(t *testing.T) {
	if got := scrape(t, &Snapshot{}); !strings.Contains(got, "\nssmr_ready 0\n") || strings.Contains(got, "ssmr_statements_total") {
		t.Errorf("got:\n%s", got)
	}
}

func TestHistogramIsCumulative(t *testing.T) {
	var w usage.Workload
	for _, latency := range []time.Duration{time.Millisecond, time.Second, time.Hour} {
		w.Count(0, usage.Update, latency)
	}
	got := scrape(t, &Snapshot{Serving: &Serving{Workload: w.Totals()}})
	for _, want := range []string{
		`_bucket{kind="update",le="0.0005"} 0`, `_bucket{kind="update",le="0.001"} 1`, `_bucket{kind="update",le="60"} 2`,
		`_bucket{kind="update",le="+Inf"} 3`, `_sum{kind="update"} 3601.001`, `_count{kind="select"} 0`,
	} {
		if !strings.Contains(got, "ssmr_statement_duration_seconds"+want+"\n") {
			t.Errorf("no line ends with %s", want)
		}
	}
}

func TestClusterMetrics(t *testing.T) {
	snap := &catalog.Snapshot{Partitions: make([]catalog.Partition, 2), Cluster: catalog.Cluster{
		Settings: catalog.DefaultClusterSettings(8),
		Nodes:    []catalog.Node{{Name: "a", State: catalog.NodeDraining}, {Name: "b", State: catalog.NodeActive}, {Name: "c", State: catalog.NodeRemoved}},
	}}
	got := scrape(t, &Snapshot{Cluster: NewCluster(snap, "a")})
	for _, want := range []string{
		"node_active 0", `cluster_nodes{state="draining"} 1`, `cluster_nodes{state="decommissioning"} 0`, "cluster_target_replicas 1",
		"cluster_partitions 2", "cluster_requested_partitions 8",
	} {
		if !strings.Contains(got, "\nssmr_"+want+"\n") {
			t.Errorf("no line is ssmr_%s", want)
		}
	}
}

func TestConsumerMetrics(t *testing.T) {
	now := hlc.At(time.Unix(1000, 0))
	behind := func(seconds time.Duration) hlc.Timestamp { return now.Add(-seconds * time.Second) }
	got := scrape(t, &Snapshot{ChangeLog: &changelog.Status{Now: now, Consumers: []changelog.Consumer{
		{Kind: changelog.Slot, Name: "search", Start: 8, Position: behind(2), Holder: changelog.Holder{Token: 1}, Renewed: now},
		{Kind: changelog.Slot, Name: "tmp1", Start: 8, Position: behind(9), Temporary: true},
		{Kind: changelog.Slot, Name: "tmp2", Start: 8, Position: behind(3), Temporary: true},
		{Kind: changelog.Slot, Name: "starting"},
		{Kind: changelog.Slot, Name: "gone", Start: 8, Position: behind(500), Lost: "reason"},
	}}})
	for _, want := range []string{
		`consumer_lag_seconds{kind="replication slot",name="search"} 2`, `consumer_lag_seconds{kind="replication slot",name="(temporary)"} 9`,
		`consumers{state="active"} 1`, `consumers{state="inactive"} 3`, `consumers{state="lost"} 1`,
	} {
		if !strings.Contains(got, "\nssmr_change_log_"+want+"\n") {
			t.Errorf("no line is ssmr_change_log_%s", want)
		}
	}
	if n := strings.Count(got, "consumer_lag_seconds{"); n != 2 {
		t.Errorf("got %d series of lag, want 2", n)
	}
}

// TestAlertsAndDashboardNameExistingMetrics also checks the labels that they select. The tests of package server check
// that a running node exports every family.
func TestAlertsAndDashboardNameExistingMetrics(t *testing.T) {
	labels := map[string]string{"process_resident_memory_bytes": "", "process_cpu_seconds_total": ""}
	for _, f := range newCollector(nil).families {
		if labels[f.name] = f.labels; f.typ == histogram {
			labels[f.name+"_bucket"] = f.labels + " le"
		}
	}
	const dashboard = "configs/monitoring/grafana-dashboard.json"
	if !json.Valid([]byte(read(t, dashboard))) {
		t.Errorf("%s is not valid JSON", dashboard)
	}
	selector, matcher := regexp.MustCompile(`\b((?:ssmr|process|go)_\w+)(\{[^}]*\})?`), regexp.MustCompile(`(\w+)[=!]`)
	for _, path := range []string{"configs/monitoring/alerts.yaml", dashboard, "docs/guides/monitoring.md"} {
		selectors := selector.FindAllStringSubmatch(read(t, path), -1)
		if len(selectors) == 0 {
			t.Errorf("%s names no metric", path)
		}
		for _, s := range selectors {
			known, exists := labels[s[1]]
			if !exists {
				t.Errorf("%s: metric %s does not exist", path, s[1])
			}
			for _, m := range matcher.FindAllStringSubmatch(s[2], -1) {
				if !slices.Contains(strings.Fields(known+" job instance"), m[1]) {
					t.Errorf("%s: metric %s has no label %s", path, s[1], m[1])
				}
			}
		}
	}
}

func TestEveryAlertHasRunbookEntry(t *testing.T) {
	names := func(pattern, path string) (list []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(read(t, path), -1) {
			list = append(list, strings.ToLower(m[1]))
		}
		return list
	}
	alerts := names(`- alert: (\w+)`, "configs/monitoring/alerts.yaml")
	links := names(`runbook: docs/guides/monitoring.md#(\w+)`, "configs/monitoring/alerts.yaml")
	entries := names(`(?m)^### (\w+)$`, "docs/guides/monitoring.md")
	if len(alerts) == 0 || !slices.Equal(alerts, entries) || !slices.Equal(alerts, links) {
		t.Errorf("these must be equal:\nalerts  %s\nlinks   %s\nentries %s", alerts, links, entries)
	}
}

const introduction = `# Metrics

<!-- Generated by "go test ./server/observe/metrics -run Reference -rewrite". Do not edit. -->

Each node serves these metrics at '/metrics' on its [HTTP port](../guides/monitoring.md), together with the standard 'go_' and 'process_' metrics. They describe only that node, and counters start at zero when it starts. A node that is still starting omits the metrics of the components that do not run yet.
`

// TestMetricsReference checks that the reference page matches the definitions in families.go.
func TestMetricsReference(t *testing.T) {
	const path = "docs/reference/metrics.md"
	var page strings.Builder
	page.WriteString(strings.ReplaceAll(introduction, "'", "`"))
	for _, s := range sections {
		fmt.Fprintf(&page, "\n## %s\n\n| Metric | Type | Labels | Description |\n|---|---|---|---|\n", s.title)
		for _, f := range s.families {
			labels := ""
			if f.labels != "" {
				labels = "`" + strings.ReplaceAll(f.labels, " ", "`, `") + "`"
			}
			fmt.Fprintf(&page, "| `%s` | %s | %s | %s |\n", f.name, f.typ, labels, f.help)
		}
	}
	if *rewrite {
		if err := os.WriteFile("../../../"+path, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if read(t, path) != page.String() {
		t.Errorf("%s is out of date; run: go test ./server/observe/metrics -run Reference -rewrite", path)
	}
}
