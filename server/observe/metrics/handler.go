package metrics

import (
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// A scrape that exceeds one of these limits gets status 503.
const (
	maxScrapes    = 4
	scrapeTimeout = 10 * time.Second
)

// Handler serves the metrics of a node, the Go runtime and the process. It calls snapshot once per scrape, possibly
// concurrently.
func Handler(snapshot func() *Snapshot, log *slog.Logger) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(newCollector(snapshot), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		MaxRequestsInFlight: maxScrapes, Timeout: scrapeTimeout,
		ErrorHandling: promhttp.ContinueOnError, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	})
}

type metricType string

const (
	counter   metricType = "counter"
	gauge     metricType = "gauge"
	histogram metricType = "histogram"
)

// family defines a metric.
type family struct {
	name    string
	typ     metricType
	labels  string // separated by spaces
	help    string
	collect func(*Snapshot, series)
}

// collector implements prometheus.Collector for all families.
type collector struct {
	snapshot     func() *Snapshot
	families     []family
	descriptions []*prometheus.Desc // one for each family
}

func newCollector(snapshot func() *Snapshot) *collector {
	c := &collector{snapshot: snapshot}
	for _, s := range sections {
		for _, f := range s.families {
			c.families = append(c.families, f)
			c.descriptions = append(c.descriptions, prometheus.NewDesc(f.name, f.help, strings.Fields(f.labels), nil))
		}
	}
	return c
}

// Describe sends the description of every family.
func (c *collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range c.descriptions {
		out <- d
	}
}

// Collect takes a snapshot and sends its values.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	s := c.snapshot()
	for i, f := range c.families {
		f.collect(s, series{out, c.descriptions[i], f.typ})
	}
}

// series receives the values of one family.
type series struct {
	out         chan<- prometheus.Metric
	description *prometheus.Desc
	typ         metricType
}

// add sends the value of a counter or a gauge.
func (s series) add(value float64, labels ...string) {
	typ := prometheus.GaugeValue
	if s.typ == counter {
		typ = prometheus.CounterValue
	}
	s.send(prometheus.NewConstMetric(s.description, typ, value, labels...))
}

func (s series) addHistogram(h usage.Histogram, labels ...string) {
	cumulative, count := make(map[float64]uint64), uint64(0)
	for i, bound := range usage.LatencyBounds {
		count += h.Buckets[i]
		cumulative[bound.Seconds()] = count
	}
	s.send(prometheus.NewConstHistogram(s.description, h.Count(), h.Seconds, cumulative, labels...))
}

func (s series) send(m prometheus.Metric, err error) {
	if err != nil {
		m = prometheus.NewInvalidMetric(s.description, err)
	}
	s.out <- m
}
