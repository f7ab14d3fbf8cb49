package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

const (
	// warmUp is the time in which connections, plans and caches are prepared, without a quota.
	warmUp = 3 * time.Second
	// settling is the time in which the queues adapt to the quota.
	settling = 2 * time.Second
	// idleTime is the length of the measurement without requests.
	idleTime = 4 * time.Second
	// spreadingLimit is how long a database gets to spread by itself.
	spreadingLimit = 15 * time.Minute
)

// experiment measures one workload on one cluster.
type experiment struct {
	options
	*cluster
	name     string
	workload workload
	app      application
}

// measureSystem starts a cluster, adds its results to the report, and stops it.
func measureSystem(r *harness.StandaloneReporter, o options, name, system string, size int, out *report) (hasCitus bool) {
	defer r.Finish()
	e := experiment{options: o, cluster: startCluster(r, o, system, size), name: name, workload: workloads[name]}
	e.app = e.workload.install(e.cluster, o.tenants, 2*slices.Max(o.clients))
	e.exec("ANALYZE")
	if system == ssmr {
		e.place()
	}
	e.awaitQuiet()
	routings, clients := o.routings, o.clients
	if system == postgres {
		routings, clients = []string{"random"}, clients[:1]
	}
	for _, request := range o.requests { // pages come first by default, because writes make them longer
		for _, routing := range routings {
			for _, n := range clients {
				out.add(e.measure(point{name, request, system, routing, size, n}))
			}
		}
	}
	if o.idle {
		time.Sleep(idleTime)
		stop := e.startClocks()
		time.Sleep(idleTime)
		fmt.Printf("# %s, %d servers: an idle server uses %.2f %% of a core\n", system, size, 100*sum(stop())/float64(size))
	}
	return system == postgres && e.hasCitus()
}

func (e experiment) load(clientsPerServer int, requests ...string) load {
	return load{app: e.app, requests: requests, clients: clientsPerServer * len(e.machines), tenants: e.tenants, skew: e.skew, gateways: len(e.gateways)}
}

// place spreads the tenants as the options say.
func (e experiment) place() {
	switch e.placement {
	case "advice":
		e.exec("APPLY PLACEMENT ADVICE FOR "+e.workload.tenantTable, "ANALYZE")
	case "automatic":
		e.exec("ALTER CLUSTER SET (auto_split_delay = '20 seconds')") // the default would only lengthen the wait
		e.setQuota(e.quota)
		running := e.load(e.clients[0], page, page, page, page, write).start()
		began, spread := time.Now(), false
		for !spread && time.Since(began) < spreadingLimit {
			time.Sleep(5 * time.Second)
			e.scan("SELECT EXISTS (SELECT FROM ssmr.tables WHERE options ? 'spread_at') AND NOT EXISTS (SELECT FROM ssmr.jobs)", &spread)
		}
		e.setQuota(0)
		fmt.Printf("# %d nodes after %.0f s: spread %t, first error %v\n", len(e.machines), time.Since(began).Seconds(), spread, running.stop())
	}
}

// awaitQuiet waits for the background work that a load or a rewrite leaves, such as compactions, but not for ever.
func (e experiment) awaitQuiet() {
	const window, maxWindows = time.Second, 20
	for range maxWindows {
		stop := e.startClocks()
		time.Sleep(window)
		if slices.Max(stop()) < e.quota/2 {
			return
		}
	}
}

func (e experiment) measure(p point) result {
	l := e.load(p.clients, p.request)
	if p.routing == "leader" {
		l.leaders = e.leaders(e.workload)
	}
	running := l.start()
	time.Sleep(warmUp)
	e.setQuota(e.quota)
	time.Sleep(settling)

	awaitProfiles := harness.StartProfiles(e.nodes, e.profileDir, fmt.Sprint(p.workload, ".", p.request, ".", p.servers, ".", p.clients), e.time)
	stopClocks := e.startClocks()
	began, before := time.Now(), running.served.Load()
	time.Sleep(e.time)
	rate := float64(running.served.Load()-before) / time.Since(began).Seconds()
	cores := stopClocks()

	e.setQuota(0)
	if err := awaitProfiles(); err != nil {
		e.r.Fatal(err)
	}
	if err := running.stop(); err != nil {
		e.r.Logf("first error: %v", err)
	}
	return result{point: p, rate: rate, cpuTime: sum(cores) / rate, idlest: slices.Min(cores) / e.quota, busiest: slices.Max(cores) / e.quota,
		failed: running.failed.Load()}
}

func sum(values []float64) (total float64) {
	for _, v := range values {
		total += v
	}
	return total
}
